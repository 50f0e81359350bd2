/** A table that scrolls with the page and renders only the rows near the window, so its length does not matter. */
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';

/** Must match tables.css. */
const rowHeight = 52;
/** The rendered range moves in steps of this many rows, and reaches at least one step beyond the window. */
const step = 10;

export interface Column<Row> {
  title: string;
  cell(row: Row): ComponentChildren;
  /** In pixels. If undefined, the column shares the remaining width. */
  width?: number;
  /** As the window narrows, `wide` columns are hidden first, then `minor` columns, and on a phone `roomy` columns. */
  class?: string;
}

/** A row that names the group below it. */
export class Heading {
  constructor(
    readonly title: string,
    readonly note: string,
  ) {}
}

interface TableProps<Row> {
  label: string;
  columns: Column<Row>[];
  /** An array, or a list of which only a part is loaded. */
  rows: { length: number; at(index: number): Row | Heading | undefined };
  keyOf(row: Row): string;
  onRange?(first: number, end: number): void;
}

export function Table<Row>({ label, columns, rows, keyOf, onRange }: TableProps<Row>) {
  const body = useRef<HTMLTableSectionElement>(null);
  const [from, setFrom] = useState(0);
  const span = (Math.ceil(innerHeight / rowHeight / step) + 3) * step;
  const first = Math.max(0, Math.min(from, rows.length - span));
  const end = Math.min(rows.length, first + span);
  useLayoutEffect(() => {
    const follow = (): void => {
      const above = -(body.current?.getBoundingClientRect().top ?? 0) / rowHeight;
      setFrom(Math.max(0, (Math.floor(above / step) - 1) * step));
    };
    follow();
    addEventListener('scroll', follow, { passive: true });
    return () => removeEventListener('scroll', follow);
  }, [rows.length]);
  useLayoutEffect(() => onRange?.(first, end), [first, end]);

  const rowAt = (index: number) => {
    const row = rows.at(index);
    const isData = row !== undefined && !(row instanceof Heading);
    return (
      <tr
        key={isData ? keyOf(row) : index}
        aria-rowindex={index + 2}
        class={row instanceof Heading ? 'heading' : ''}
      >
        {columns.map((column, place) => (
          <td key={place} class={column.class}>
            {isData && column.cell(row)}
            {row instanceof Heading && place === 0 && (
              <>
                <strong>{row.title}</strong> <span>{row.note}</span>
              </>
            )}
          </td>
        ))}
      </tr>
    );
  };
  const gap = (key: string, count: number) =>
    count > 0 && <tr key={key} class="gap" aria-hidden="true" style={{ height: `${count * rowHeight}px` }} />;
  return (
    <div class="card table">
      <table aria-label={label} aria-rowcount={rows.length + 1}>
        <thead>
          <tr aria-rowindex={1}>
            {columns.map(({ title, width, class: name }) => (
              <th key={title} scope="col" class={name} style={{ width: width && `${width}px` }}>
                <span>{title}</span>
              </th>
            ))}
          </tr>
        </thead>
        <tbody ref={body}>
          {gap('above', first)}
          {Array.from({ length: end - first }, (_, offset) => rowAt(first + offset))}
          {gap('below', rows.length - end)}
        </tbody>
      </table>
    </div>
  );
}

/** A cell's main text with a smaller line below it. Long lines are cut, and shown in full on hover. */
export function TwoLines({
  note,
  warning,
  isBad,
  children,
}: {
  note?: string;
  /** Goes in front of the note. */
  warning?: string | false;
  isBad?: boolean;
  children: ComponentChildren;
}) {
  return (
    <>
      <div class="line">{children}</div>
      {note && (
        <div class={`line note ${isBad ? 'bad' : ''}`} title={note}>
          {warning && <span class="bad-text">{warning} · </span>}
          {note}
        </div>
      )}
    </>
  );
}
