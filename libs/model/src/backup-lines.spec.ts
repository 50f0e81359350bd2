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

describe('the choice between two lines of version 0.6', () => {
  const writer: Writer = { id: 'own', host: '', ancestors: [], sinceMs: 0 };
  const backups = [1, 2].map((atMs) => ({ atMs, volumeCreatedAtMs: atMs }) as VolumeBackup);

  it("is unclear if the later one is not the cluster's recorded line", () => {
    const count = (recordedAtMs: number) => restoreCandidates(backups, { writer, recordedAtMs }).length;
    expect([count(1), count(2)]).to.deep.equal([2, 1]);
  });
});
