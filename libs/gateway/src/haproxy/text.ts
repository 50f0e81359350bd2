/**
 * Escaping that keeps users' text from being read as HAProxy syntax. Control characters are rejected when labels are
 * read.
 */
import { createHash } from 'node:crypto';

function escapeBytes(text: string, special: RegExp): string {
  return text.replace(special, (found) => hex(found).replace(/../g, '\\x$&'));
}

/**
 * Escapes text as one word of the configuration. The text must not be empty, because HAProxy treats an empty word as
 * the end of the line.
 */
export function word(text: string): string {
  return escapeBytes(text, /[^\w./:,=()*+?^|@%[\]-]+/gu);
}

/** Escapes literal text for a place where HAProxy expects a log format, such as a header's value. */
export function formatWord(text: string): string {
  return word(text.replaceAll('%', '%%'));
}

/** Escapes literal text for a regular expression or its replacement. */
export function literalPattern(text: string): string {
  return escapeBytes(text, /[^A-Za-z0-9/]+/gu);
}

/** The converter that replaces all matches. Patterns never contain a quote: see `compilePattern`. */
export function regsub(pattern: string, ...parts: (string | number)[]): string {
  const replacement = parts.map((part) => (typeof part === 'number' ? `\\${part}` : literalPattern(part)));
  return `regsub('${pattern}','${replacement.join('')}',g)`;
}

/** Encodes text as HAProxy's `hex` converter does. */
export function hex(text: string): string {
  return Buffer.from(text).toString('hex').toUpperCase();
}

/** A short hash of the value, for use in names. */
export function digest(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 24);
}

export function section(title: string, lines: readonly (string | false | undefined)[]): string {
  return `${title}\n${lines.flatMap((line) => (line ? `  ${line}\n` : [])).join('')}`;
}

/**
 * Returns the action that responds with a short text. Where Traefik has the same response, callers use its status and
 * body, because monitors match them.
 */
export function answer(status: number, body: string, ...headers: [name: string, format: string][]): string {
  const fields = headers.map(([name, format]) => ` hdr ${name} ${format}`).join('');
  const type = word('text/plain; charset=utf-8');
  return `return status ${status} content-type ${type} string ${word(body)}${fields}`;
}

/** Redirects a GET with 301 or 302, and other methods with the statuses that keep the method and body. */
export function redirectRules(location: string, isPermanent: boolean, condition: string): string[] {
  const to: [string, string] = ['location', location];
  const [get, other] = isPermanent
    ? [answer(301, 'Moved Permanently', to), answer(308, 'Permanent Redirect', to)]
    : [answer(302, 'Found', to), answer(307, 'Temporary Redirect', to)];
  return [`http-request ${get} if ${condition} { method GET }`, `http-request ${other} if ${condition}`];
}
