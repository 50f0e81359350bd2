/**
 * Decides when a volume's backups suggest a loss of data (a "doubt"), and what clears that. Each function returns the
 * record's changed fields. Pure.
 */
import type { TransferFacts, VolumeBackup } from '#libs/model';
import {
  collapseLimitOf,
  goodBeforeCollapse,
  latestOf,
  type BackupRecord,
  type KnownBackup,
} from '#libs/orchestrator';

export { collapseLimitOf };

export type Knowledge = Pick<BackupRecord, 'lastBackup' | 'listing' | 'doubt' | 'baseline'>;

/** Clocks of nodes may differ by this much before a time counts as the future. */
const skewMsMax = 300_000;

export const isFuture = (atMs: number, nowMs: number): boolean => atMs > nowMs + skewMsMax;

/** Only backups of version 0.6.0 must be compared by their times, which a wrong clock can swap. */
export const isWrittenAfter = (a: Pick<KnownBackup, 'atMs' | 'sequence'>, b: typeof a): boolean =>
  a.sequence && b.sequence ? a.sequence > b.sequence : a.atMs > b.atMs;

export function knownBackup({
  sequence,
  id,
  atMs,
  kind,
  sizeBytes,
  volumeCreatedAtMs,
  image,
}: VolumeBackup): KnownBackup {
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

/** The backup that the next one is compared with. */
export function referenceOf(record: Knowledge | undefined): KnownBackup | undefined {
  const { doubt, baseline } = record ?? {};
  return (doubt?.kind === 'vanished' ? undefined : doubt?.good) ?? baseline ?? latestOf(record);
}

/**
 * A volume's backups at the target, or why they could not be listed. `latest` is the backup that a restore would use.
 * `own` lists the backups that this cluster made.
 */
export type Listed =
  | { backups: readonly VolumeBackup[]; latest: VolumeBackup | undefined; own?: readonly VolumeBackup[] }
  | { error: string };

export function afterListing(record: Knowledge | undefined, listed: Listed, nowMs: number): Knowledge {
  const { doubt } = record ?? {};
  const known = latestOf(record);
  if ('error' in listed) return { listing: { atMs: nowMs, latest: known, error: listed.error }, doubt };
  const { backups, latest } = listed;
  const listing = { atMs: nowMs, ...(latest && { latest: knownBackup(latest) }) };
  const good = backups.find(({ atMs }) => atMs === doubt?.good.atMs);
  if (doubt?.kind === 'vanished') return { listing, doubt: good ? undefined : doubt };
  if (doubt !== undefined)
    return { listing, doubt: good ? { ...doubt, good: knownBackup(good) } : { ...doubt, kind: 'vanished' } };
  const larger = goodBeforeUnseenCollapse(record, listed.own ?? []);
  if (larger !== undefined) return { listing, doubt: { kind: 'collapsed', good: larger } };
  // A known backup may simply have expired, but then a later one exists. Another cluster's backup does not count as a
  // successor to this cluster's.
  const later = known?.atMs === record?.lastBackup?.atMs && listed.own ? listed.own.at(-1) : latest;
  const hasVanished =
    known !== undefined &&
    !backups.some(({ atMs }) => atMs === known.atMs) &&
    !(later && isWrittenAfter(later, known));
  return { listing, doubt: hasVanished ? { kind: 'vanished', good: known } : undefined };
}

/**
 * Looks for a collapse in size among the cluster's own backups that `afterBackup` has not seen, because the next backup
 * is compared with the latest of them. A job may have stored its backup just before it failed, was cancelled or lost
 * its leader. All backups are unseen if the target was set again, or if version 0.6.0 made the record.
 */
function goodBeforeUnseenCollapse(
  record: Knowledge | undefined,
  own: readonly VolumeBackup[],
): KnownBackup | undefined {
  const seen = record?.listing?.latest;
  if (seen === undefined && record?.baseline !== undefined) return undefined;
  const unseen = own.filter((backup) => seen === undefined || isWrittenAfter(backup, seen));
  if (unseen.length === 0) return undefined;
  const reference = seen && referenceOf(record);
  const good = goodBeforeCollapse(unseen, unseen.at(-1)!, reference);
  const listed = unseen.find((backup) => backup === good);
  return listed ? knownBackup(listed) : good && reference;
}

/**
 * Detects a volume that is newer than its last good backup, which suggests that the service lost its data. Volumes from
 * moves, imports and restores are exempt, because they come with their data.
 */
export function afterInspection(
  record: Knowledge | undefined,
  { createdAtMs = 0, moveId }: Partial<NonNullable<TransferFacts['volume']>>,
): Knowledge {
  const good = referenceOf(record);
  if (good === undefined || record?.doubt?.kind === 'vanished') return {};
  const isNew = createdAtMs > good.atMs && createdAtMs !== good.volumeCreatedAtMs && moveId === undefined;
  if (isNew) return { doubt: { kind: 'replaced', good } };
  return record?.doubt?.kind === 'replaced' && !record.doubt.isRestored
    ? { doubt: undefined, baseline: good }
    : {};
}

/** Called after a successful backup, which the node has confirmed in the target's list. */
export function afterBackup(
  record: Knowledge | undefined,
  { atMs, kind, sizeBytes, sequence }: KnownBackup,
  { nowMs, accepts }: { nowMs: number; accepts: boolean },
): Knowledge {
  // If no listing has succeeded yet, do not record this backup as seen, so that the next listing compares it with the
  // earlier ones.
  const isUnread = record?.listing?.error !== undefined && record.listing.latest === undefined;
  const latest = { atMs, kind, sizeBytes, ...(sequence && { sequence }) };
  const fields = {
    listing: isUnread ? record.listing : { atMs: nowMs, latest },
    baseline: undefined,
  };
  const [good, doubt] = [referenceOf(record), record?.doubt];
  if (accepts) return { ...fields, doubt: undefined };
  if (doubt === undefined || doubt.kind === 'vanished')
    return {
      ...fields,
      doubt: good && sizeBytes < collapseLimitOf(good, kind) ? { kind: 'collapsed', good } : doubt,
    };
  // A fresh database takes about as much disk space as a small one in use, so for a replaced volume only the size of a
  // dump shows that the data is back.
  const isBack =
    kind === doubt.good.kind &&
    2 * sizeBytes >= doubt.good.sizeBytes &&
    (doubt.kind === 'collapsed' || kind === 'command');
  return { ...fields, doubt: isBack ? undefined : doubt };
}

export function afterRestore(record: Knowledge | undefined, restored: KnownBackup): Knowledge {
  const { doubt } = record ?? {};
  if (doubt === undefined || doubt.kind === 'vanished') return { baseline: restored };
  if (!isWrittenAfter(restored, doubt.good)) return { baseline: restored, doubt: undefined };
  // The restored backup is newer than the last good one, so the doubt remains. If it is of the volume that was created
  // again, its size proves nothing. Otherwise the size of later backups can clear the doubt.
  const { volumeCreatedAtMs = Infinity } = restored;
  if (doubt.kind === 'replaced' && volumeCreatedAtMs !== doubt.good.volumeCreatedAtMs)
    return { doubt: { ...doubt, isRestored: true } };
  return { doubt: { ...doubt, kind: 'collapsed' } };
}
