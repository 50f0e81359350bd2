/** Shared formatting of tables, warnings and untrusted text. */
import { stripVTControlCharacters } from 'node:util';

/**
 * Removes escape sequences and replaces control characters, so that untrusted text cannot forge lines, reverse the text
 * direction or control the terminal.
 */
export function printable(text: string): string {
  return stripVTControlCharacters(text).replace(/[\p{Cc}\p{Bidi_Control}]/gu, ' ');
}

/** Formats rows as the lines of a table with aligned columns. */
export function aligned(rows: readonly (readonly string[])[]): string[] {
  const cells = rows.map((row) => row.map(printable));
  const widths: number[] = [];
  for (const row of cells)
    for (const [column, { length }] of row.entries()) widths[column] = Math.max(widths[column] ?? 0, length);
  return cells.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('   ')
      .trimEnd(),
  );
}

/** Formats an indented table, for use below a heading. */
export const columns = (rows: readonly (readonly string[])[]): string[] =>
  aligned(rows).map((line) => `  ${line}`);

export const warningLine = (message: string): string => `Warning: ${printable(message)}`;

export function warn(message: string): void {
  console.error(warningLine(message));
}
