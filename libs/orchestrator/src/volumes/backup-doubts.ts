/**
 * The rule that tells whether a backup was made after its volume had lost data. The leader, the plan of a restore,
 * `enxame restore --from` and the drills all ask here, so that they cannot disagree. Pure.
 */
import {
  familyBackups,
  lineOf,
  ownBackups,
  restoreCandidates,
  type VolumeBackup,
  type Writer,
} from '#libs/model';
import { latestOf, type BackupRecord, type Doubt, type KnownBackup } from './backup-records.js';
import { withDrillsOfDetail } from './drill-history.js';

/** What a cluster knows about a volume's backups. */
export type Knowledge = Pick<BackupRecord, 'lastBackup' | 'listing' | 'doubt' | 'baseline' | 'lastRestore'>;

/** All backups of a volume at the target, in written order, and the cluster that reads them. */
export interface Listing {
  backups: readonly VolumeBackup[];
  writer: Writer;
}

/** Small volumes often shrink by large factors, so a smaller loss than this counts only if the backup is empty. */
const lossBytesMin = 1_000_000;

/**
 * Returns the size below which a backup has collapsed: it is empty, or it has under a quarter of the reference's size
 * and has lost more than `lossBytesMin`.
 */
export function collapseLimitOf(
  reference: Pick<KnownBackup, 'kind' | 'sizeBytes'> | undefined,
  kind: KnownBackup['kind'],
): number {
  if (reference?.kind !== kind || reference.sizeBytes === 0) return 0;
  return Math.max(1, Math.min(Math.ceil(reference.sizeBytes / 4), reference.sizeBytes - lossBytesMin));
}

/**
 * Times decide only if the numbers cannot, because a wrong clock can swap them. Backups of format 5 have no number,
 * and the number of a deleted latest backup is used again.
 */
export const isWrittenAfter = (a: Pick<KnownBackup, 'atMs' | 'sequence'>, b: typeof a): boolean =>
  a.sequence && b.sequence && a.sequence !== b.sequence ? a.sequence > b.sequence : a.atMs > b.atMs;

export function knownBackup(backup: VolumeBackup): KnownBackup {
  const { sequence, id, atMs, kind, sizeBytes, volumeCreatedAtMs, image } = backup;
  return {
    id,
    atMs,
    kind,
    sizeBytes,
    ...(sequence && { sequence }),
    ...(volumeCreatedAtMs && { volumeCreatedAtMs }),
    ...(image && { image: image.reference }),
  };
}

/** Returns the backup as the target has it now. It is found by its time, because `enxame volume keep` changes the ID. */
export function asListed(known: KnownBackup, { backups }: Listing): KnownBackup {
  const listed = backups.find(({ atMs }) => atMs === known.atMs);
  return listed ? knownBackup(listed) : { ...known, id: '' };
}

/** The doubt about the volume's data. A backup that has vanished says nothing about that. */
export const lossOf = (record: Knowledge | undefined): Doubt | undefined =>
  record?.doubt?.kind === 'vanished' ? undefined : record?.doubt;

/** The last backup that is known to be good, with which the next one is compared. */
export function referenceOf(record: Knowledge | undefined): KnownBackup | undefined {
  const { doubt, baseline, lastBackup } = record ?? {};
  // The backups that are left after the latest has vanished may be emptied ones, or another cluster's.
  const vanished = lastBackup === undefined || lastBackup.atMs === doubt?.good.atMs ? doubt?.good : undefined;
  return lossOf(record)?.good ?? baseline ?? vanished ?? latestOf(record);
}

/**
 * Returns the backup of this kind that last preceded `good` in its line, or else `good`. The size of a dump says nothing
 * about that of the files, and a volume may get backups of both kinds in turn.
 */
export function referenceOfKind(
  kind: KnownBackup['kind'],
  good: KnownBackup,
  { backups }: Listing,
): KnownBackup {
  if (good.kind === kind) return good;
  const place = backups.findIndex(({ atMs }) => atMs === good.atMs);
  const earlier = backups.findLast(
    (each, index) => index < place && each.kind === kind && lineOf(each) === lineOf(backups[place]!),
  );
  return earlier ? knownBackup(earlier) : good;
}

/** Returns the loss that is open after `backup`, given the last good backup and the kind of loss that was open before. */
export function lossAfter(
  { good, kind }: Partial<Doubt>,
  backup: Pick<VolumeBackup, 'kind' | 'sizeBytes' | 'isAccepted'>,
): Doubt | undefined {
  if (good === undefined || backup.isAccepted) return undefined;
  if (kind === undefined)
    return backup.sizeBytes < collapseLimitOf(good, backup.kind) ? { kind: 'collapsed', good } : undefined;
  // A fresh database takes about as much disk space as a small one in use, so for a replaced volume only the size of a
  // dump shows that the data is back.
  const isBack =
    backup.kind === good.kind &&
    2 * backup.sizeBytes >= good.sizeBytes &&
    (kind === 'collapsed' || backup.kind === 'command');
  return isBack ? undefined : { kind, good };
}

/**
 * Returns the loss that the volume had suffered by the time of `backup`. The record counts wherever it can, because the
 * target does not show everything: a volume that was created again looks like an imported one, and retention removes
 * the backups that explain a smaller size.
 */
export function lossIn(
  backup: VolumeBackup,
  listing: Listing,
  record: Knowledge | undefined,
): Doubt | undefined {
  const { backups, writer } = listing;
  const history = historyOf(backup, listing);
  // A record of format 5 has only the last backup, which nobody has judged.
  const isJudged = (record?.doubt ?? record?.baseline ?? record?.listing) !== undefined;
  const good = isJudged && familyBackups(backups, writer).includes(backup) ? referenceOf(record) : undefined;
  if (good === undefined) return replay(history, listing);
  const start = { good: asListed(good, listing), kind: lossOf(record)?.kind };
  const place = backups.findIndex(({ atMs }) => atMs === good.atMs);
  if (place < 0) {
    // Without a doubt or a baseline, the reference has simply expired.
    const later = (record?.doubt ?? record?.baseline) ? history.filter((each) => follows(each, good)) : [];
    return later.length > 0 ? replay(later, listing, start) : replay(history, listing);
  }
  // Compare times, because a target that refuses to delete lists a backup twice once it has been kept.
  const passed = history.findLastIndex(({ atMs }) => atMs === good.atMs);
  if (passed >= 0 || backups.indexOf(history[0]!) > place)
    return replay(history.slice(passed + 1), listing, start);
  // The backup does not descend from the reference. A collapse that both have in their past has been settled.
  const loss = replay(history, listing);
  return loss?.good.atMs === replay(historyOf(backups[place]!, listing), listing)?.good.atMs
    ? undefined
    : loss;
}

/** For a backup that the target lacks. Its number may be from before the repository was emptied. */
const follows = (backup: VolumeBackup, absent: KnownBackup): boolean =>
  backup.atMs > absent.atMs || isWrittenAfter(backup, absent);

function replay(
  history: readonly VolumeBackup[],
  listing: Listing,
  start: Partial<Doubt> = {},
): Doubt | undefined {
  let { good, kind } = start;
  let loss: Doubt | undefined;
  for (const backup of history) {
    // A new volume casts no doubt on backups of the old one, or of a volume that was restored from the good backup.
    const isSameData =
      (backup.parent !== undefined && backup.parent === good?.id) ||
      (backup.volumeCreatedAtMs !== undefined && backup.volumeCreatedAtMs === good?.volumeCreatedAtMs);
    const isSpared = kind === 'replaced' && loss === undefined && isSameData;
    const open = isSpared ? undefined : kind;
    loss = lossAfter(
      { good: open ? good : good && referenceOfKind(backup.kind, good, listing), kind: open },
      backup,
    );
    kind = loss?.kind ?? (isSpared ? kind : undefined);
    good = loss?.good ?? knownBackup(backup);
  }
  return loss;
}

/**
 * Returns the backups that led to `backup`, oldest first and ending with it. Data that came from no backup is compared
 * with the backup that its cluster had before.
 */
function historyOf(backup: VolumeBackup, { backups, writer }: Listing): VolumeBackup[] {
  const family = new Set(familyBackups(backups, writer));
  const history: VolumeBackup[] = [];
  for (let index = backups.indexOf(backup); index >= 0; ) {
    const [each, end] = [backups[index]!, index];
    history.push(each);
    const before = (matches: (earlier: VolumeBackup) => boolean): number | undefined => {
      for (let place = end - 1; place >= 0; place--) if (matches(backups[place]!)) return place;
      return undefined;
    };
    index =
      before(({ id }) => id === each.parent) ??
      before((earlier) => lineOf(earlier) === lineOf(each)) ??
      (each.parent === undefined
        ? (before((earlier) => earlier.writer?.id === each.writer?.id) ??
          before((earlier) => family.has(each) && family.has(earlier)))
        : undefined) ??
      -1;
  }
  return history.reverse();
}

/**
 * Whether the target has lost a backup that the cluster has on record. The backup may simply have expired, but then a
 * later one exists. Another cluster's backup does not count as a successor to this cluster's.
 */
export function hasVanished(
  known: KnownBackup,
  { backups, writer }: Listing,
  record: Knowledge | undefined,
): boolean {
  if (backups.some(({ atMs }) => atMs === known.atMs)) return false;
  const isOwn = record?.lastBackup !== undefined;
  const last = (isOwn ? ownBackups(backups, writer) : restoreCandidates(backups, { writer })).at(-1);
  return last === undefined || !isWrittenAfter(last, known);
}

/**
 * Returns what stays true when the target's address changes: the doubt, a failed drill, and the backup to compare the
 * next one with.
 * IDs and numbers are dropped, because they have a meaning only in one repository. The good backup counts as
 * absent until a listing finds it.
 */
export function afterNewTarget(
  record: Knowledge & Pick<BackupRecord, 'lastDrill' | 'drills'>,
): Pick<BackupRecord, 'doubt' | 'baseline' | 'lastDrill' | 'drills'> {
  const { doubt, lastBackup, listing, lastDrill, drills } = record;
  const bare = ({ atMs, kind, sizeBytes, volumeCreatedAtMs }: KnownBackup): KnownBackup => ({
    atMs,
    kind,
    sizeBytes,
    ...(volumeCreatedAtMs && { volumeCreatedAtMs }),
  });
  // The latest backup in the listing may be another cluster's, which says nothing about this volume.
  const own = listing?.latest?.atMs === lastBackup?.atMs ? listing?.latest : listing && lastBackup;
  const baseline = record.baseline ?? (doubt ? undefined : own);
  return {
    doubt: doubt && { ...doubt, good: { ...bare(doubt.good), id: '' } },
    baseline: baseline && bare(baseline),
    ...(lastDrill?.result === 'failed' && { lastDrill, ...(drills && { drills }) }),
  };
}

/** Returns the record as it applies to the target with this address. A stored record may be about an earlier one. */
export function recordAt(
  stored: Readonly<BackupRecord> | undefined,
  target: string,
): Readonly<BackupRecord> | undefined {
  const record = stored && withDrillsOfDetail(stored);
  if (record === undefined || record.target === target) return record;
  const { id, version, createdAtMs, updatedAtMs } = record;
  const kept = afterNewTarget(record);
  return (
    (kept.doubt ?? kept.baseline ?? kept.lastDrill) && {
      id,
      version,
      createdAtMs,
      updatedAtMs,
      target,
      ...kept,
    }
  );
}
