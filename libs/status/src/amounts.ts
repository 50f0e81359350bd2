/** Times and sizes as people say them. */
const units: readonly [ms: number, name: string][] = [
  [24 * 3_600_000, 'day'],
  [3_600_000, 'hour'],
  [60_000, 'minute'],
  [1_000, 'second'],
];

/** Duration of at least two of a unit: `47 hours`, `2 days`. */
export function span(ms: number): string {
  const [unitMs, name] = units.find(([unit]) => ms >= 2 * unit) ?? units.at(-1)!;
  const count = Math.floor(ms / unitMs);
  return `${count} ${name}${count === 1 ? '' : 's'}`;
}

export function size(bytes: number): string {
  return bytes < 1e9 ? `${Math.floor(bytes / 1e6)} MB` : `${Math.floor(bytes / 1e9)} GB`;
}

/** With three significant digits: `8.19 kB`. */
export function formatBytes(bytes: number): string {
  const exponent = Math.min(Math.floor(Math.log10(Math.max(bytes, 1)) / 3), 4);
  return `${Number((bytes / 1000 ** exponent).toPrecision(3))} ${['B', 'kB', 'MB', 'GB', 'TB'][exponent]}`;
}
