/** `.env` files and those of `env_file` (Compose specification, chapter 5). Messages never quote a value. */
import { ComposeError, type Position } from '../contract.js';
import { interpolate, type Variables } from './interpolation.js';

const escapes: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  '"': '"',
  '\\': '\\',
  $: '$$',
};

export interface EnvFile {
  file: string;
  text: string;
  /** In raw format, quotes, trailing comments and variables are not interpreted. */
  isRaw?: boolean;
}

/**
 * Adds the file's variables to `into`. Values may refer to variables in `outer` and, with lower priority, to those
 * already in `into`.
 */
export function readEnvFile(source: EnvFile, outer: Variables, into: Map<string, string>): void {
  const variables: Variables = { ...outer, get: (name) => outer.get(name) ?? into.get(name) };
  const lines = source.text.split(/\r?\n/);
  for (let index = 0; index < lines.length; index++) {
    const at = { file: source.file, line: index + 1 };
    const line = (lines[index] as string).trimStart();
    if (line === '' || line.startsWith('#')) continue;
    const [, name, rest] = /^(?:export\s+)?([\p{L}\d_.[\]/-]+)\s*(?:[=:](.*))?$/su.exec(line) ?? [];
    if (name === undefined)
      throw new ComposeError(at, 'expected NAME=value, with no spaces or quotes in NAME');
    let value: string | undefined;
    if (rest === undefined) value = outer.get(name);
    else if (source.isRaw) value = rest;
    else if (/^\s*["']/.test(rest)) {
      const { quote, inner, lastLine } = readQuoted(rest.trimStart(), lines, index, at);
      index = lastLine;
      value = quote === "'" ? inner.replaceAll("\\'", "'") : interpolate(unescaped(inner), variables, at);
    } else value = interpolate((rest.trimStart().split(' #')[0] as string).trimEnd(), variables, at);
    if (value === undefined) continue;
    into.set(name, value);
    outer.onDefine?.(name, at);
  }
}

/** A quoted value may span lines. */
function readQuoted(
  start: string,
  lines: readonly string[],
  firstLine: number,
  at: Position,
): { quote: string; inner: string; lastLine: number } {
  const quote = start.charAt(0);
  let inner = '';
  for (let index = firstLine; index < lines.length; index++) {
    const line = index === firstLine ? start.slice(1) : (lines[index] as string);
    let end = 0;
    while (end < line.length && line[end] !== quote) end += line[end] === '\\' ? 2 : 1;
    if (end < line.length) {
      if (!/^\s*(#|$)/.test(line.slice(end + 1)))
        throw new ComposeError(
          { ...at, line: index + 1 },
          `unexpected text after the closing quote (${quote})`,
        );
      return { quote, inner: inner + line.slice(0, end), lastLine: index };
    }
    inner += `${line}\n`;
  }
  throw new ComposeError(at, `the value has no closing quote (${quote})`);
}

function unescaped(text: string): string {
  return text.replace(/\\(.)/g, (whole, character: string) => escapes[character] ?? whole);
}
