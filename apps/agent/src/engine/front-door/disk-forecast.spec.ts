import { expect } from 'chai';
import { DiskForecast } from './disk-forecast.js';

/** The minutes at which the warning starts or ends within eight hours. */
function changes(freeMegabytes: (minute: number) => number): number[] {
  const forecast = new DiskForecast();
  const warns = Array.from(
    { length: 480 },
    (_, minute) =>
      forecast.add({ atMs: minute * 60_000, freeBytes: freeMegabytes(minute) * 1e6 }) !== undefined,
  );
  return warns.flatMap((now, minute) => (now === (warns[minute - 1] ?? false) ? [] : minute));
}

describe('the forecast for a disk', () => {
  const cases: [string, (minute: number) => number, number[]][] = [
    ['warns of a disk with 16 hours left', (minute) => 10_000 - 10 * minute, [30]],
    ['ignores a disk with a week left', (minute) => 10_000 - minute, []],
    ['ignores one large download', (minute) => (minute < 40 ? 10_000 : 4_000) - minute / 10, []],
    ['ends when space is freed', (minute) => (minute < 60 ? 10_000 - 10 * minute : 50_000), [30, 60]],
  ];
  for (const [what, free, expected] of cases) it(what, () => expect(changes(free)).to.deep.equal(expected));

  it('warns once of a disk that has about a day left', () => {
    expect(changes((minute) => 16_000 - 10 * minute + (minute % 7) * 20)).to.have.length(1);
  });
});
