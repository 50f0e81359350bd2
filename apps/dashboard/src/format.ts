/** Numbers, times and names as the screens show them. Pure. */
import { formatNumber as number, formatShortSpan as duration } from '#libs/model/units';

export { formatBinaryBytes as bytes } from '#libs/model/units';
export { duration, number };

export function counted(count: number, noun: string): string {
  return `${number(Math.round(count))} ${noun}${count === 1 ? '' : 's'}`;
}

export const percent = (share: number): string => `${number(share * 100)}%`;
export const latency = (ms: number): string => (ms >= 1_000 ? `${number(ms / 1_000)} s` : `${number(ms)} ms`);

export function relativeTime(atMs: number, nowMs: number): string {
  if (Math.abs(atMs - nowMs) < 5_000) return 'now';
  return atMs > nowMs ? `in ${duration(atMs - nowMs)}` : `${duration(nowMs - atMs)} ago`;
}

/** Strips the digest that the docker CLI adds to a tag. */
export const shortImage = (image = ''): string => image.replace(/(:[^/@]+)@sha256:\w+$/, '$1');

/** `web.2` for the task `web.2.TASKID`. A global service's task has its node's ID in place of the slot. */
export const shortTaskName = (name: string): string => name.replace(/(\.[a-z0-9]{25})?\.[^.]+$/, '');

/** Capitalizes the first word, unless it looks like a name, such as `shop_web` or `node-2`. */
export const sentence = (text: string): string =>
  /^\S*[_\d]/.test(text) ? text : text.charAt(0).toUpperCase() + text.slice(1);

export const withWarnings = (text: string, warnings: string[] = []): string =>
  [text, ...warnings].join('. Warning: ');

const collator = new Intl.Collator('en', { numeric: true });
export const byName = (a: { name: string }, b: { name: string }): number => collator.compare(a.name, b.name);

/** Whether any of the texts contains the search text, ignoring case. */
export function matches(search: string, ...texts: (string | undefined)[]): boolean {
  const wanted = search.trim().toLowerCase();
  return texts.some((text) => text?.toLowerCase().includes(wanted));
}

/** Moves the results whose title is the search text to the front. */
export function exactFirst<T extends { title: string }>(search: string, results: readonly T[]): T[] {
  const rank = ({ title }: T): number => (title.toLowerCase() === search.toLowerCase() ? 0 : 1);
  return results.toSorted((a, b) => rank(a) - rank(b));
}

export const labelPairs = (labels: Record<string, string>): string[] =>
  Object.entries(labels).map((pair) => pair.join('='));

/** One `KEY=VALUE` per line. Throws for a line without a usable key. */
export function parseLabels(text: string): Record<string, string> {
  const entries = text.split('\n').flatMap((line, index) => {
    if (line.trim() === '') return [];
    const [key = '', ...value] = line.split('=');
    if (key.trim() === '') throw new Error(`line ${index + 1} has no key: write KEY=VALUE`);
    if (/\s|^__proto__$/.test(key.trim()))
      throw new Error(`line ${index + 1} has the invalid key "${key.trim()}": write KEY=VALUE`);
    return [[key.trim(), value.join('=').trim()]];
  });
  return Object.fromEntries(entries) as Record<string, string>;
}
