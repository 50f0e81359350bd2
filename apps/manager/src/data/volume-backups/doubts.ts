/**
 * Keeps a volume's record of a suspected loss of data (a "doubt") up to date. Only evidence about the data ends a doubt:
 * a good backup is restored, the size or the original copy is back, or the user accepts the loss. A move or a change of
 * target never does. Each function returns the record's changed fields. Pure.
 */
import { familyBackups, ownBackups, restoreCandidates, type TransferFacts } from '#libs/model';
import {
  asListed,
  hasVanished,
  isWrittenAfter,
  knownBackup,
  latestOf,
  lossAfter,
  lossIn,
  lossOf,
  referenceOf,
  referenceOfKind,
  type Doubt,
  type Knowledge,
  type KnownBackup,
  type Listing,
} from '#libs/orchestrator';

/** Clocks of nodes may differ by this much before a time counts as the future. */
const skewMsMax = 300_000;

export const isFuture = (atMs: number, nowMs: number): boolean => atMs > nowMs + skewMsMax;

/** A volume's backups at the target, or why they could not be listed. */
export type Listed = Listing | { error: string };

export function afterListing(record: Knowledge | undefined, listed: Listed, nowMs: number): Knowledge {
  const { doubt, baseline } = record ?? {};
  const known = latestOf(record);
  if ('error' in listed)
    return { listing: { atMs: nowMs, latest: known, error: listed.error }, doubt, baseline };
  const { backups, writer } = listed;
  const latest = restoreCandidates(backups, { writer }).at(-1);
  const listing = { atMs: nowMs, ...(latest && { latest: knownBackup(latest) }) };
  if (doubt?.kind === 'vanished') {
    const good = asListed(doubt.good, listed);
    // Nothing has vanished from a new target that this cluster has never used.
    if (record?.listing === undefined && familyBackups(backups, writer).length === 0)
      return { listing, doubt: undefined, baseline: baseline ?? good };
    if (good.id !== '') {
      const seen = known && isWrittenAfter(known, good) ? known : good;
      return afterListing(
        { ...record, doubt: undefined, listing: { atMs: nowMs, latest: seen } },
        listed,
        nowMs,
      );
    }
  }
  const judged = { doubt, baseline, ...afterUnseenBackups(record, listed) };
  const open = judged.doubt ?? vanishedOf(record);
  if (open !== undefined)
    return { listing, ...judged, doubt: { ...open, good: asListed(open.good, listed) } };
  if (known === undefined || !hasVanished(known, listed, record)) return { listing, ...judged };
  return { listing, ...judged, doubt: { kind: 'vanished', good: asListed(known, listed) } };
}

/**
 * Judges the backups that `afterBackup` has not seen. A job may have stored its backup just before it failed, was
 * cancelled or lost its leader, and a restored cluster knows only what its original knew at the state's last backup.
 */
function afterUnseenBackups(record: Knowledge | undefined, listing: Listing): Knowledge {
  const { backups, writer } = listing;
  const { doubt, baseline } = record ?? {};
  const seen = record?.listing?.latest;
  // The latest backup may be older than the baseline, or of data that a restore has replaced.
  if (baseline !== undefined && seen === undefined) return {};
  // Once this cluster has restored the volume, the later backups of its original are of other data.
  const last = (record?.lastRestore ? ownBackups(backups, writer) : familyBackups(backups, writer)).at(-1);
  if (last === undefined || [seen, lossOf(record)?.good].some((each) => each && !isWrittenAfter(last, each)))
    return {};
  const isOfOldCopy = doubt?.kind === 'replaced' && last.volumeCreatedAtMs === doubt.good.volumeCreatedAtMs;
  return { doubt: lossIn(last, listing, record) ?? (isOfOldCopy ? doubt : undefined), baseline: undefined };
}

/**
 * Detects a volume that is newer than its last good backup, which suggests that the service lost its data. A volume
 * from a move, an import or a restore (`moveId`) is only as good as its source, so it neither raises nor ends a doubt.
 * With `isOwn`, this cluster made the good backup, so any other copy is suspect, whatever the clocks say.
 */
export function afterInspection(
  record: Knowledge | undefined,
  { createdAtMs, moveId }: Partial<NonNullable<TransferFacts['volume']>>,
  isOwn = false,
): Knowledge {
  const good = referenceOf(record);
  if (good === undefined || createdAtMs === undefined) return {};
  if (createdAtMs === good.volumeCreatedAtMs)
    return record?.doubt?.kind === 'replaced' ? { doubt: undefined, baseline: good } : {};
  const isNew = createdAtMs > good.atMs || (isOwn && good.volumeCreatedAtMs !== undefined);
  return isNew && moveId === undefined ? { doubt: { kind: 'replaced', good } } : {};
}

/** Chooses the backup that the next one, of this kind, is compared with. */
export function beforeBackup(record: Knowledge, kind: KnownBackup['kind'], listed: Listed): Knowledge {
  const good = referenceOf(record);
  if (good === undefined || lossOf(record) !== undefined || 'error' in listed) return {};
  const baseline = referenceOfKind(kind, good, listed);
  return baseline === good ? {} : { baseline };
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
  const loss = lossAfter({ good: referenceOf(record), kind: lossOf(record)?.kind }, latest);
  return {
    listing: isUnread ? record.listing : { atMs: nowMs, latest },
    baseline: undefined,
    doubt: accepts ? undefined : (loss ?? vanishedOf(record)),
  };
}

/** `loss` is what `lossIn` says of the restored backup. The volume now has that loss, and no other. */
export function afterRestore(
  record: Knowledge | undefined,
  restored: KnownBackup,
  loss: Doubt | undefined,
): Knowledge {
  return { baseline: restored, doubt: loss ?? vanishedOf(record) };
}

/** An undo has brought back `copy`. If that is large enough, it is not the emptied data that a restore had put there. */
export function afterUndo(
  record: Knowledge | undefined,
  copy: Parameters<typeof afterInspection>[1],
): Knowledge {
  const { doubt } = record ?? {};
  const isBack =
    doubt?.kind === 'collapsed' && !lossAfter(doubt, { kind: 'files', sizeBytes: copy.diskBytes ?? 0 });
  return { ...(isBack && { doubt: undefined, baseline: doubt.good }), ...afterInspection(record, copy) };
}

const vanishedOf = (record: Knowledge | undefined): Doubt | undefined =>
  record?.doubt?.kind === 'vanished' ? record.doubt : undefined;
