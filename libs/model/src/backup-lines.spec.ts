import { expect } from 'chai';
import { restoreCandidates } from './backup-lines.js';
import type { VolumeBackup, Writer } from './volume-backups.js';

describe('the choice of a backup after the clock was set back', () => {
  const writer: Writer = { id: 'own', host: '', ancestors: [], sinceMs: 0 };
  const backups = [10_000, 90_500, 20_000].map(
    (atMs) => ({ id: '', atMs, writer }) as unknown as VolumeBackup,
  );

  it('is the last one written, unless the time is that of another', () => {
    const chosen = (limitMs: number) => restoreCandidates(backups, { writer, limitMs })[0]?.atMs;
    expect([Infinity, 90_500, 90_999, 50_000, 15_000].map(chosen)).to.deep.equal([
      20_000, 90_500, 90_500, 20_000, 10_000,
    ]);
  });
});
