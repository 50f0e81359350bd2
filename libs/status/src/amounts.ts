/** Rounded times, as people say them in a sentence. */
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
