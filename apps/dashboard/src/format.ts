/** Numbers, times and names as the screens show them. Pure. */
const whole = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 });

/** Whole from 100 up, and with three digits at most below. */
export function number(value: number): string {
  return Math.abs(value) >= 100 ? whole.format(value) : String(Number(value.toFixed(value >= 1 ? 1 : 2)));
}

export function counted(count: number, noun: string): string {
  return `${whole.format(count)} ${noun}${count === 1 ? '' : 's'}`;
}

export function bytes(value: number): string {
  const power = Math.min(4, Math.max(0, Math.floor(Math.log2(value || 1) / 10)));
  return `${number(value / 1024 ** power)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`;
}

export const percent = (share: number): string => `${number(share * 100)}%`;
export const latency = (ms: number): string => (ms >= 1_000 ? `${number(ms / 1_000)} s` : `${number(ms)} ms`);

const units = [
  [86_400_000, 'd'],
  [3_600_000, 'h'],
  [60_000, 'min'],
  [1_000, 's'],
] as const;

export function duration(ms: number): string {
  const [unitMs, name] = units.find(([unit]) => ms >= unit) ?? units[3];
  return `${Math.floor(ms / unitMs)} ${name}`;
}

export function relativeTime(atMs: number, nowMs: number): string {
  if (Math.abs(atMs - nowMs) < 5_000) return 'now';
  return atMs > nowMs ? `in ${duration(atMs - nowMs)}` : `${duration(nowMs - atMs)} ago`;
}

/** Without the digest that the docker CLI adds to a tag. */
export const shortImage = (image = ''): string => image.replace(/(:[^/@]+)@sha256:\w+$/, '$1');

/** `web.2` for the task `web.2.TASKID`. A global service's task has its node's ID in place of the slot. */
export const shortTaskName = (name: string): string => name.replace(/(\.[a-z0-9]{25})?\.[^.]+$/, '');

export const sentence = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

export const withWarnings = (text: string, warnings: string[] = []): string =>
  [text, ...warnings].join('. Warning: ');

const collator = new Intl.Collator('en', { numeric: true });
export const byName = (a: { name: string }, b: { name: string }): number => collator.compare(a.name, b.name);

/** True if any of the texts contains what the user typed, in any case. */
export function matches(search: string, ...texts: (string | undefined)[]): boolean {
  const wanted = search.trim().toLowerCase();
  return texts.some((text) => text?.toLowerCase().includes(wanted));
}

/** One `KEY=VALUE` per line. Throws for a line without a key. */
export function parseLabels(text: string): Record<string, string> {
  const entries = text.split('\n').flatMap((line, index) => {
    if (line.trim() === '') return [];
    const [key = '', ...value] = line.split('=');
    if (key.trim() === '') throw new Error(`line ${index + 1} has no key: write KEY=VALUE`);
    return [[key.trim(), value.join('=').trim()]];
  });
  return Object.fromEntries(entries) as Record<string, string>;
}
