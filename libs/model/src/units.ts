/** Durations and sizes, as people write and read them. */

const unitsMs: Record<string, number> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** `90s`, `1h30m`, `0.5s` or `0` in milliseconds. Undefined for anything else, including other numbers without a unit. */
export function parseDurationMs(text: string): number | undefined {
  const trimmed = text.trim();
  if (trimmed === '0') return 0;
  if (trimmed.length > 40 || !/^(?:\d+(?:\.\d+)?(?:ms|[smhd]))+$/.test(trimmed)) return undefined;
  let sum = 0;
  for (const [, count, unit] of trimmed.matchAll(/([\d.]+)(ms|[smhd])/g))
    sum += Number(count) * unitsMs[unit!]!;
  return Math.round(sum);
}

/** `1h30m` or `0.5s`: the form that `parseDurationMs` reads. */
export function formatDuration(ms: number): string {
  const parts = { h: Math.floor(ms / 3_600_000), m: Math.floor(ms / 60_000) % 60, s: (ms % 60_000) / 1000 };
  return (
    Object.entries(parts)
      .map(([unit, count]) => (count === 0 ? '' : `${count}${unit}`))
      .join('') || '0s'
  );
}

/** `512m`, `1.5 GiB` or `100` in bytes. As in Docker, all units are powers of 1024. Undefined for anything else. */
export function parseBytes(text: string): number | undefined {
  const [, amount, unit = ''] =
    /^(\d{1,15}(?:\.\d{1,15})?(?:e\+\d\d)?|\.\d{1,15}) ?(?:([kmgtp])i?)?b?$/i.exec(text.trim()) ?? [];
  const power = unit === '' ? 0 : 'kmgtp'.indexOf(unit.toLowerCase()) + 1;
  return amount === undefined ? undefined : Math.floor(Number(amount) * 1024 ** power);
}

/** `1.23 GB`: disk space in powers of 1000, as the docker CLI prints it. */
export function formatBytes(bytes: number): string {
  const rounded = Number(bytes.toPrecision(3));
  const power = Math.min(4, Math.floor(Math.log10(Math.max(1, rounded)) / 3));
  return `${rounded / 1000 ** power} ${['B', 'kB', 'MB', 'GB', 'TB'][power]}`;
}

/** `512 MiB`: memory, in the unit that limits and reservations are usually written in. Rounds down. */
export function formatMemory(bytes: number): string {
  return `${Math.max(Math.floor(bytes / 2 ** 20), 0)} MiB`;
}

const spokenUnits = [
  [86_400_000, 'day'],
  [3_600_000, 'hour'],
  [60_000, 'minute'],
  [1_000, 'second'],
] as const;

/** `47 hours` or `2 days`: a duration for a sentence, in the largest unit that it has at least two of. Rounds down. */
export function formatSpan(ms: number, round = Math.floor): string {
  const [unitMs, name] = spokenUnits.find(([unit]) => ms >= 2 * unit) ?? spokenUnits[3];
  const count = round(ms / unitMs);
  return `${count} ${name}${count === 1 ? '' : 's'}`;
}

const shortUnits = [
  [86_400_000, 'd'],
  [3_600_000, 'h'],
  [60_000, 'min'],
  [1_000, 's'],
] as const;

/** `5 min`: a duration for a table cell, in its largest unit. Rounds down. */
export function formatShortSpan(ms: number): string {
  const [unitMs, name] = shortUnits.find(([unit]) => ms >= unit) ?? shortUnits[3];
  return `${Math.floor(ms / unitMs)} ${name}`;
}

/** Formats a number without decimals from 100 up, and with at most three digits below 100. */
export function formatNumber(value: number): string {
  // `toLocaleString` would load ICU's data, which takes longer than the rest of a short command.
  if (Math.abs(value) >= 100) return value.toFixed(0).replace(/\B(?=(\d{3})+$)/g, ',');
  return String(Number(value.toFixed(value >= 1 ? 1 : 2)));
}

/** `1.5 GiB`: a measured size in powers of 1024. */
export function formatBinaryBytes(bytes: number): string {
  const power = Math.min(4, Math.max(0, Math.floor(Math.log2(bytes || 1) / 10)));
  return `${formatNumber(bytes / 1024 ** power)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`;
}
