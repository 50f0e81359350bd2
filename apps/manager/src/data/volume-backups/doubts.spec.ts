import type { VolumeBackup } from '#libs/model';
import { afterNewTarget, collapseLimitOf, lossIn, type Knowledge } from '#libs/orchestrator';
import { expect } from 'chai';
import {
  afterBackup,
  afterInspection,
  afterListing,
  afterRestore,
  afterUndo,
  beforeBackup,
} from './doubts.js';

const writer = { id: 'prod', host: '', ancestors: [], sinceMs: 0 };
const megabyte = 1_000_000;
type Backup = Omit<VolumeBackup, 'image'>;
const backup = (atMs: number, megabytes: number, kind = 'files'): Backup =>
  ({ id: `id-${atMs}`, atMs, kind, sizeBytes: megabytes * megabyte }) as VolumeBackup;

type Step = (record: Knowledge) => Knowledge;

const made =
  (each: Backup, accepts = false): Step =>
  (record) =>
    afterBackup(record, each, { nowMs: 0, accepts });
const listed =
  (...backups: VolumeBackup[]): Step =>
  (record) =>
    afterListing(record, { backups, writer: { ...writer, sinceMs: Infinity } }, 0);
const listedAsOwn =
  (...backups: VolumeBackup[]): Step =>
  (record) =>
    afterListing(record, { backups, writer }, 0);
const madeBy06 =
  (each: Backup): Step =>
  () => ({ lastBackup: { ...each, durationMs: 0 } });
const unread: Step = (record) => afterListing(record, { error: 'no route' }, 0);
const found =
  (createdAtMs: number, moveId?: string): Step =>
  (record) =>
    afterInspection(record, { createdAtMs, moveId });
const restored =
  (each: Backup, ...before: Backup[]): Step =>
  (record) =>
    afterRestore(record, each, lossIn(each, { backups: [...before, each], writer }, record));
const newTarget: Step = (record) => ({
  lastBackup: undefined,
  listing: undefined,
  ...afterNewTarget(record),
});
const undone =
  (createdAtMs: number, megabytes: number): Step =>
  (record) =>
    afterUndo(record, { createdAtMs, diskBytes: megabytes * megabyte });
const about =
  (kind: 'files' | 'command', ...backups: VolumeBackup[]): Step =>
  (record) =>
    beforeBackup(record, kind, { backups, writer });
const recorded: Step = ({ listing }) => ({
  lastBackup: { ...listing!.latest!, addedBytes: 0, pauseMs: 0, durationMs: 0 },
});

describe('detecting suspicious backups of a volume', () => {
  const [good, dump] = [backup(10, 100), backup(10, 100, 'command')];
  const stories: [title: string, doubt: string | undefined, ...Step[]][] = [
    ['a volume that shrinks slowly', undefined, made(good), made(backup(20, 40)), made(backup(30, 15))],
    ['a collapse', 'collapsed 10', made(good), made(backup(20, 24))],
    ['a collapse and slow growth', 'collapsed 10', made(good), made(backup(20, 0)), made(backup(30, 49))],
    ['data that comes back', undefined, made(good), made(backup(20, 0)), made(backup(30, 90))],
    [
      'an accepted collapse',
      undefined,
      made(good),
      made(backup(20, 1)),
      made(backup(30, 1), true),
      made(backup(40, 1)),
    ],
    ['a collapse after attaching a target', 'collapsed 10', listed(good), made(backup(20, 1))],
    ['a collapse while the target cannot be read', 'collapsed 10', made(good), unread, made(backup(20, 1))],
    [
      'a collapse whose job lost its leader',
      'collapsed 10',
      made(good),
      listedAsOwn(good, backup(20, 0)),
      made(backup(30, 0)),
    ],
    ['a good backup whose job lost its leader', undefined, made(good), listedAsOwn(good, backup(20, 90))],
    [
      'a slow shrinking whose middle has expired',
      undefined,
      made(backup(30, 15)),
      listedAsOwn(good, backup(30, 15)),
    ],
    ['a collapse in format 5', 'collapsed 10', madeBy06(backup(20, 0)), listedAsOwn(good, backup(20, 0))],
    [
      'a collapse before the first listing',
      'collapsed 10',
      unread,
      made(backup(20, 0)),
      listedAsOwn(good, backup(20, 0)),
    ],
    ['a change from files to a dump', undefined, made(good), made(backup(20, 1, 'command'))],
    [
      'a restore of an early, small backup',
      undefined,
      made(good),
      restored(backup(5, 1)),
      listed(good),
      made(backup(20, 1)),
    ],
    ['a restore of the good backup', undefined, made(good), made(backup(20, 0)), restored(good)],
    [
      'a restore of the collapsed backup',
      'collapsed 10',
      made(good),
      made(backup(20, 0)),
      restored(backup(20, 0), good),
    ],
    ['a new volume of the same size', 'replaced 10', made(good), found(15), made(backup(20, 100)), found(15)],
    ...(
      [
        ['and a backup of it', 'replaced 10', made(backup(30, 100))],
        ['and its acceptance', undefined, made(backup(30, 100), true)],
        ['and then of the good backup', undefined, restored(good)],
      ] as const
    ).map(([title, doubt, last]): (typeof stories)[number] => [
      `a restore of a new volume of the same size, ${title}`,
      doubt,
      made(good),
      found(15),
      made(backup(20, 100)),
      restored(backup(20, 100), good),
      found(25, 'restore'),
      last,
    ]),
    ['an undone restore of a collapse', undefined, made(good), restored(backup(20, 0), good), undone(5, 100)],
    ['an undo to emptied data', 'collapsed 10', made(good), restored(backup(20, 0), good), undone(5, 0)],
    ['an undo to a new volume', 'replaced 10', made(good), found(15), restored(good), undone(15, 100)],
    [
      'emptied files after a dump',
      'collapsed 5',
      made(dump),
      about('files', backup(5, 100), dump),
      made(backup(20, 0)),
    ],
    [
      'an emptied dump after files',
      'collapsed 5',
      made(good),
      about('command', backup(5, 9, 'command'), good),
      made(backup(20, 0, 'command')),
    ],
    [
      'a small dump after files, as before',
      undefined,
      made(good),
      about('command', backup(5, 1, 'command'), good),
      made(backup(20, 1, 'command')),
    ],
    [
      'emptied files after a dump, whose job lost its leader',
      'collapsed 5',
      made(dump),
      listedAsOwn(backup(5, 100), dump, backup(20, 0)),
    ],
    ['a moved volume', undefined, made(good), found(15, 'move')],
    [
      'a new volume that is moved',
      'replaced 10',
      made(good),
      found(15),
      found(20, 'move'),
      made(backup(30, 100)),
    ],
    [
      'the original copy in place of a new one',
      undefined,
      listedAsOwn({ ...good, volumeCreatedAtMs: 5 }),
      found(15),
      found(5),
    ],
    [
      'a collapse and another address',
      'collapsed 10',
      made(good),
      made(backup(20, 0)),
      newTarget,
      listedAsOwn(good, backup(20, 0)),
    ],
    [
      'a collapse and an empty target',
      'collapsed 10',
      made(good),
      made(backup(20, 0)),
      newTarget,
      listed(),
      made(backup(30, 0)),
    ],
    [
      'a collapse and a target with older backups',
      'collapsed 10',
      made(good),
      made(backup(20, 0)),
      newTarget,
      listedAsOwn(backup(5, 0)),
    ],
    [
      'an empty target and then a collapse',
      'collapsed 10',
      made(good),
      recorded,
      newTarget,
      listed(),
      made(backup(30, 0)),
    ],
    [
      'a new volume and an empty target',
      'replaced 10',
      made(good),
      found(15),
      newTarget,
      listed(),
      made(backup(30, 100)),
    ],
    [
      "another cluster's backup and an empty target",
      undefined,
      listed(good),
      newTarget,
      listed(),
      made(backup(30, 0)),
    ],
    ['a deleted repository and an empty target', undefined, made(good), listed(), newTarget, listed()],
    [
      'a deleted backup and another address',
      'vanished 10',
      made(good),
      listed(),
      newTarget,
      listedAsOwn(backup(5, 100)),
    ],
    [
      'a collapse and a repository that comes back',
      'collapsed 10',
      made(good),
      made(backup(20, 0)),
      listed(),
      listedAsOwn(good, backup(20, 0)),
    ],
    [
      'a new volume while the repository is away',
      'replaced 10',
      made(good),
      listed(),
      found(15),
      listedAsOwn(good),
    ],
    [
      'a restore of a collapse from long ago',
      'collapsed 1',
      made(good),
      restored(backup(5, 0), backup(1, 100)),
    ],
    [
      'an import into a new volume',
      'replaced 10',
      made(good),
      found(15),
      made(backup(20, 0)),
      found(25, 'import'),
      made(backup(30, 1)),
    ],
    [
      'a new database with its dump loaded',
      undefined,
      made(dump),
      found(15),
      made(backup(20, 99, 'command')),
    ],
    ['a new database without it', 'replaced 10', made(dump), found(15), made(backup(20, 1, 'command'))],
    [
      'a deleted repository',
      'vanished 10',
      made(good),
      listed(),
      made(backup(20, 100)),
      listed(backup(20, 100)),
    ],
    ['a deleted latest backup', 'vanished 10', made(good), listed(backup(5, 100))],
    ['a repository that comes back', undefined, made(good), listed(), listed(good)],
    ['an old record in a restored cluster', undefined, made(good), listed(backup(20, 100))],
  ];
  for (const [title, expected, ...steps] of stories)
    it(`${title}: ${expected ?? 'none'}`, () => {
      const { doubt } = steps.reduce<Knowledge>((record, step) => ({ ...record, ...step(record) }), {});
      expect(doubt && `${doubt.kind} ${doubt.good.atMs}`).to.equal(expected);
    });

  it('lets a small volume shrink, but not to nothing', () => {
    expect([0, 0.5, 1.2, 8].map((size) => collapseLimitOf(backup(0, size), 'files'))).to.deep.equal([
      0,
      1,
      200_000,
      2 * megabyte,
    ]);
  });
});

describe('the first list of backups after the target was set again', () => {
  function doubtAfter(last: Partial<VolumeBackup>): unknown {
    const own = [{ sizeBytes: 20e6 }, last].map(
      (more, atMs) => ({ id: `${atMs}`, atMs, kind: 'files', ...more }) as VolumeBackup,
    );
    const { doubt } = afterListing(undefined, { backups: own, writer }, 2);
    return doubt && [doubt.kind, doubt.good.id];
  }

  it('detects a sharp drop in size again, unless the user had accepted it', () => {
    expect(doubtAfter({ sizeBytes: 0 })).to.deep.equal(['collapsed', '0']);
    expect(doubtAfter({ sizeBytes: 0, isAccepted: true })).to.equal(undefined);
    expect(doubtAfter({ sizeBytes: 15e6 })).to.equal(undefined);
  });
});
