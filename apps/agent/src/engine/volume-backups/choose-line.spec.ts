import type { VolumeBackup } from '#libs/model';
import { expect } from 'chai';
import { chooseLineToWrite, type Situation } from './choose-line.js';

const writerNamed = (id: string, ...ancestors: string[]) => ({ id, host: '', ancestors, sinceMs: 0 });
const sizes = { files: 1, sizeBytes: 1, diskBytes: 1, addedBytes: 1, pauseMs: 1 };
const old: VolumeBackup = {
  id: 'b',
  atMs: 50,
  volumeCreatedAtMs: 10,
  kind: 'files',
  isManual: false,
  labels: {},
  ...sizes,
};
const signed = { ...old, writer: writerNamed('prod'), line: 'prod.1', sequence: 1 };
const elsewhere = { ...signed, id: 'c', atMs: 70, volumeCreatedAtMs: 60, line: 'prod.2', sequence: 2 };
const copy = writerNamed('prod-copy', 'prod');
const [same, created, moved] = [{ createdAtMs: 10 }, { createdAtMs: 60 }, { createdAtMs: 60, moveId: 'm' }];

describe('the next backup of a volume', () => {
  const cases: [string, { createdAtMs: number }, Partial<Situation>, string][] = [
    ['begins the first line', same, { backups: [] }, 'prod.1'],
    ['continues from the same copy', same, {}, 'prod.1 after b'],
    ['continues after a move', moved, {}, 'prod.1 after b'],
    ['continues after a restore of the latest backup', moved, { restoredFrom: 'b' }, 'prod.1 after b'],
    ['begins a line after a restore of an earlier one', moved, { restoredFrom: 'a' }, 'prod.2 after a'],
    ['continues after a restore that failed', same, { restoredFrom: 'a' }, 'prod.1 after b'],
    ['begins a line for a new volume, but not on a schedule', created, {}, 'prod.2, objects: created after'],
    ['does the same if the clock was ahead', { createdAtMs: 20 }, {}, 'prod.2, objects: another copy'],
    [
      'does not begin a vanished repository on a schedule',
      same,
      { backups: [], hasBackups: true },
      'prod.1, objects: vanished',
    ],
    [
      'begins a line for an earlier copy that the user has chosen',
      same,
      { backups: [signed, elsewhere], restoredFrom: '' },
      'prod.3',
    ],
    [
      'objects to an earlier copy that nobody has chosen',
      same,
      { backups: [signed, elsewhere] },
      'prod.3, objects: another copy',
    ],
    [
      'objects to a chosen copy that was never backed up',
      created,
      { restoredFrom: '' },
      'prod.2, objects: created after',
    ],
    [
      'takes its number from the leader, whatever was stored since',
      same,
      { backups: [signed, { ...elsewhere, sequence: 3 }], restoredFrom: '', sequence: 2 },
      'prod.2',
    ],
    ['continues the backups of this copy that have format 5', same, { backups: [old] }, '0.6-a after b'],
    ['leaves those of another copy alone', moved, { backups: [old] }, 'prod.1'],
    [
      'is a branch in a restored cluster',
      moved,
      { writer: copy, restoredFrom: 'b' },
      'prod-copy.2 after b, branch',
    ],
    ['is one beside backups of format 5 too', moved, { writer: copy, backups: [old] }, 'prod-copy.1, branch'],
    ['is no branch once the original is long gone', moved, { writer: copy, nowMs: 1e9 }, 'prod-copy.2'],
    [
      'stays a branch in an attached cluster',
      moved,
      { writer: writerNamed('staging'), nowMs: 1e9 },
      'staging.2, branch',
    ],
    [
      "does not cover a lost cluster's data with an empty volume",
      created,
      { writer: writerNamed('new') },
      'new.2, branch, objects: created after',
    ],
  ];
  for (const [title, volume, more, expected] of cases)
    it(title, () => {
      const { place, objection } = chooseLineToWrite({
        volume: { name: 'data', ...volume },
        backups: [signed],
        writer: writerNamed('prod'),
        nowMs: 100,
        ...more,
      });
      const reason = objection && `objects: ${/created after|another copy|vanished/.exec(objection)}`;
      const shown = [
        `${place.line}${place.parent ? ` after ${place.parent}` : ''}`,
        place.isBranch && 'branch',
        reason,
      ];
      expect(shown.filter(Boolean).join(', ')).to.equal(expected);
    });
});
