import { parseLimitMs } from '#libs/orchestrator';
import type { VolumeBackup } from '#libs/model';
import { expect } from 'chai';
import { instantWarnings, withIds } from './restore-rules.js';

describe('choosing the backup to restore', () => {
  it('finds a backup by the start of its ID', () => {
    const backups = ['abcd01', 'abcd02', 'ffff03'].map((id) => ({ id }) as VolumeBackup);
    expect(withIds('data', backups, ['abcd02', '1234'])).to.deep.equal([backups[1]]);
    expect(() => withIds('data', backups, ['abcd'])).to.throw('several backups');
    expect(() => withIds('data', backups, ['1234'])).to.throw('no backup with the ID 1234');
    expect(() => withIds('data', backups, [''])).to.throw('not the ID of a backup');
  });

  it('names the last backups that were taken together, if the chosen ones were not', () => {
    const warnings = (...times: number[][]): string =>
      instantWarnings(
        times.map((list, index) => {
          const volume = ['data', 'log'][index]!;
          const all = list.map((atMs) => ({ id: `${volume}${atMs}`, atMs }) as VolumeBackup);
          return { volume, all, backup: all.at(-1)! };
        }),
      ).join();
    expect(warnings([1, 2], [1, 2])).to.equal('');
    expect(warnings([1, 2], [1, 2, 3])).to.match(/restore data log --id data2,log2$/);
    expect(warnings([1], [3])).to.equal('these backups were not taken at the same instant');
  });

  it('rounds --at up to the end of the given day, minute or second', () => {
    const limit = (text: string): string => new Date(parseLimitMs(text, Date.UTC(2026, 2, 30))).toISOString();
    expect(
      ['2026-03-29', '2026-03-29 14:00+01:00', '2026-03-29 14:00:05 UTC', '2h ago'].map(limit),
    ).to.deep.equal([
      '2026-03-29T23:59:59.999Z',
      '2026-03-29T13:00:59.999Z',
      '2026-03-29T14:00:05.999Z',
      '2026-03-29T22:00:00.000Z',
    ]);
    for (const text of ['', 'yesterday', '2026-02-30']) expect(() => limit(text)).to.throw('invalid time');
  });
});
