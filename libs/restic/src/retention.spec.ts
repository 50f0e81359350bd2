import type { Retention, VolumeBackup } from '#libs/model';
import { expect } from 'chai';
import fc from 'fast-check';
import { backupsIn, incompleteTag, tagsOf } from './volume-snapshots.js';
import { expiredBackups, expiredInSet, type SetMember } from './retention.js';

const sizes = { files: 1, sizeBytes: 1, diskBytes: 1, addedBytes: 1, pauseMs: 1 };
const backupAt = (atMs: number, more: Partial<VolumeBackup> = {}): VolumeBackup => ({
  id: String(atMs),
  atMs,
  kind: 'files',
  isManual: false,
  labels: {},
  ...sizes,
  ...more,
});

/** Applies the retention after each backup, as the node does. */
function survivors(all: VolumeBackup[], ...retentions: Retention[]): number[] {
  let kept: VolumeBackup[] = [];
  for (const made of all) {
    const expired = expiredBackups([...kept, made], made, retentions);
    kept = [...kept, made].filter((backup) => !expired.includes(backup));
  }
  return kept.map(({ atMs }) => atMs);
}

describe('the retention of backups', () => {
  it('keeps the last backup of each hour, day, week and month', () => {
    const all = Array.from({ length: 70 * 24 }, (_, hour) => backupAt(Date.UTC(2026, 0, 1, hour)));
    const kept = survivors(all, { hourly: 2, daily: 2, weekly: 2, monthly: 3 });
    expect(kept.map((atMs) => new Date(atMs).toISOString().slice(5, 13))).to.deep.equal([
      '01-31T23',
      '02-28T23',
      '03-08T23',
      '03-10T23',
      '03-11T22',
      '03-11T23',
    ]);
  });

  it('keeps a manual backup for a day, unless a number of backups was asked for', () => {
    const all = [backupAt(1), backupAt(2, { isManual: true }), backupAt(3)];
    expect(survivors(all, { hourly: 1 })).to.deep.equal([2, 3]);
    expect(survivors([...all, backupAt(9e7)], { hourly: 1 })).to.deep.equal([9e7]);
    expect(survivors(all, { last: 1 })).to.deep.equal([3]);
  });

  it('keeps backups that any service wants, other kinds, and everything if no retention is set', () => {
    const all = [backupAt(1, { kind: 'command' }), backupAt(2), backupAt(3), backupAt(4)];
    expect(survivors(all, { last: 1 }, { last: 2 })).to.deep.equal([1, 3, 4]);
    expect(survivors(all)).to.deep.equal([1, 2, 3, 4]);
  });

  it('never removes the new backup, whatever the clock did', () => {
    const period = fc.constantFrom('last', 'hourly', 'daily', 'weekly', 'monthly', 'yearly');
    const property = fc.property(fc.uniqueArray(fc.nat(), { minLength: 1 }), period, (times, name) => {
      expect(
        survivors(
          times.map((atMs) => backupAt(atMs)),
          { [name]: 1 },
        ),
      ).to.include(times.at(-1));
    });
    fc.assert(property, { seed: 1 });
  });
});

describe('the tags of a backup', () => {
  it('carry any labels through restic, and only complete snapshots count', () => {
    const property = fc.property(fc.string({ unit: 'binary' }), (text) => {
      const backup = backupAt(1, { labels: { note: `a,${text}` } });
      const tags = tagsOf(backup).join().split(',');
      const others = [[], [incompleteTag], tags.slice(1), ['complete'], ['complete', `manifest=${text}`]];
      expect(backupsIn([tags, ...others].map((each) => ({ id: '1', tags: each })))).to.deep.equal([backup]);
    });
    fc.assert(property, { seed: 1 });
  });
});

describe('the retention of volumes that are backed up together', () => {
  function expiredWith(first: Partial<SetMember>, oldest: Partial<VolumeBackup> = {}): number[][] {
    const member = (more: Partial<VolumeBackup>): SetMember => {
      const backups = [1, 2, 3].map(
        (atMs) =>
          ({
            atMs,
            kind: 'files',
            sizeBytes: 10,
            set: { id: `${atMs}`, volumes: ['data', 'log'] },
            ...(atMs === 1 && more),
          }) as VolumeBackup,
      );
      return { backups, made: backups[2]!, keep: [{ last: 1 }] };
    };
    return expiredInSet([{ ...member(oldest), ...first }, member({})]).map((each) =>
      each.map(({ atMs }) => atMs),
    );
  }

  it('removes the backups of the same times from both volumes', () => {
    expect(expiredWith({})).to.deep.equal([
      [2, 1],
      [2, 1],
    ]);
  });

  it('removes nothing of either if one has collapsed or has another problem', () => {
    expect(expiredWith({ keepsAllBelowBytes: 11 })).to.deep.equal([[], []]);
    expect(expiredWith({ keep: [] })).to.deep.equal([[], []]);
  });

  it("keeps both volumes' parts of a permanent backup", () => {
    expect(expiredWith({}, { isKept: true })).to.deep.equal([[2], [2]]);
  });

  it('never separates backups that were taken together, whichever services share the volumes', () => {
    const sets = [['db', 'files'], ['files', 'index'], ['files'], ['db', 'files', 'index']];
    const job = fc.tuple(fc.constantFrom(...sets), fc.integer({ min: 1, max: 3 }));
    fc.assert(
      fc.property(fc.array(job, { maxLength: 30, size: 'max' }), (jobs) => {
        const stored = new Map<string, VolumeBackup[]>();
        for (const [atMs, [volumes, last]] of jobs.entries()) {
          const members = volumes.map((name, index) => {
            const made = backupAt(atMs, { set: { id: `${atMs}`, volumes } });
            return { backups: [...(stored.get(name) ?? []), made], made, keep: [{ last: last + index }] };
          });
          for (const [index, expired] of expiredInSet(members).entries())
            stored.set(
              volumes[index]!,
              members[index]!.backups.filter((each) => !expired.includes(each)),
            );
        }
        const all = [...stored.values()].flat();
        for (const { set } of all)
          expect(all.filter((other) => other.set!.id === set!.id)).to.have.length(set!.volumes.length);
        for (const volumes of sets)
          expect(all.filter(({ set }) => set!.volumes === volumes).length / volumes.length).to.be.at.most(12);
      }),
      { seed: 1 },
    );
  });

  it('keeps both parts of a permanent backup of format 5, which has no sets', () => {
    const members = [{ isKept: true as const }, {}].map((more) => {
      const backups = [backupAt(1, more), backupAt(2), backupAt(3)];
      return { backups, made: backups[2]!, keep: [{ last: 1 }] };
    });
    expect(expiredInSet(members).map((each) => each.map(({ atMs }) => atMs))).to.deep.equal([[2], [2]]);
  });
});
