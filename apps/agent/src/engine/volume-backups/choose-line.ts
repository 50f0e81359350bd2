/**
 * Decides which line of backups a new backup continues or starts, and whether a scheduled job may make it at all. Pure.
 */
import {
  isEarlierCopy,
  lineOf,
  nextSequence,
  ownBackups,
  restoreCandidates,
  writerGoneAfterMs,
  type VolumeBackup,
  type Writer,
} from '#libs/model';
import type { LocalVolume } from '#libs/runtime';

export interface Situation {
  volume: Pick<LocalVolume, 'name' | 'createdAtMs' | 'moveId'>;
  /** All backups in the repository, in the order in which they were written. */
  backups: readonly VolumeBackup[];
  writer: Writer;
  nowMs: number;
  hasBackups?: boolean | undefined;
  restoredFrom?: string | undefined;
  sequence?: number | undefined;
}

export interface Succession {
  /** For the manifest. */
  place: Pick<VolumeBackup, 'writer' | 'line' | 'sequence' | 'parent' | 'isBranch'>;
  /**
   * The reason why only a manual backup is allowed, if any: this backup would become the default for restores, or would
   * hide a loss of data.
   */
  objection?: string | undefined;
  notice?: string | undefined;
}

export function chooseLineToWrite(situation: Situation): Succession {
  const { volume, backups, writer, restoredFrom, hasBackups } = situation;
  const own = ownBackups(backups, writer);
  const latest = own.at(-1);
  const { sequence = nextSequence(backups) } = situation;
  const continues = latest !== undefined && continuesData(situation, latest);
  const isSameCopy = latest?.volumeCreatedAtMs === volume.createdAtMs;
  const place = {
    writer: { id: writer.id, host: writer.host },
    line: continues ? lineOf(latest) : `${writer.id}.${sequence}`,
    sequence,
    parent: continues ? latest.id : isSameCopy ? undefined : restoredFrom || undefined,
    ...(isBranch(situation) && { isBranch: true as const }),
  };
  if (continues) return { place };
  const family = [writer.id, ...writer.ancestors];
  if (hasBackups && !backups.some((backup) => family.includes(backup.writer?.id ?? writer.id)))
    return {
      place,
      objection: `the backups of volume ${volume.name} have vanished from the target. Find out why, and put them back if you can. To start again without them, run "enxame volume backup ${volume.name} --accept"`,
      notice: 'its earlier backups have vanished from the target',
    };
  const before = latest ?? restoreCandidates(backups, { writer }).at(-1);
  return {
    place,
    objection: isEarlierCopy(volume.createdAtMs, own, restoredFrom)
      ? undefined
      : before && whyNotNext(volume, before, family),
    notice:
      latest && `this backup begins a new line. Those of line ${lineOf(latest)} stay until you remove them`,
  };
}

/**
 * Returns whether the volume continues the data of the latest backup. It does if it is the copy that was backed up, was
 * moved here since, or was restored from that backup. Any other copy has unrelated data.
 */
function continuesData({ volume, restoredFrom }: Situation, latest: VolumeBackup): boolean {
  if (latest.volumeCreatedAtMs === volume.createdAtMs) return true;
  // A backup without a writer could come from any cluster, so only the same copy of the volume may continue its line.
  if (latest.writer === undefined || volume.moveId === undefined) return false;
  return restoredFrom === undefined ? volume.createdAtMs > latest.atMs : restoredFrom === latest.id;
}

function whyNotNext(
  { name, createdAtMs, moveId }: Situation['volume'],
  { atMs, volumeCreatedAtMs, writer }: VolumeBackup,
  family: readonly string[],
): string | undefined {
  // No objection to the same copy of the volume, or to one from a move, import or restore (`moveId`), which brought its
  // data along. Any other new volume may belong to a service that lost its data.
  if (volumeCreatedAtMs === createdAtMs || moveId !== undefined) return undefined;
  const choices = `Restore it with "enxame volume restore ${name}", or accept the present data with "enxame volume backup ${name} --accept"`;
  if (createdAtMs > atMs)
    return `volume ${name} was created after its latest backup, so it may lack the data. ${choices}`;
  const isOfFamily = writer === undefined ? volumeCreatedAtMs !== undefined : family.includes(writer.id);
  return isOfFamily
    ? `the latest backup of volume ${name} was made from another copy of it. ${choices}`
    : undefined;
}

/**
 * Returns whether the backup is a branch, outside the main series that plain restic finds. The main series belongs to
 * the cluster that backed the volume up first. A restored copy of that cluster takes it over once the original is gone.
 */
function isBranch({ volume, backups, writer, nowMs }: Situation): boolean {
  const main = backups.filter((backup) => !backup.isBranch);
  const holder = main.at(-1);
  if (holder === undefined || holder.writer?.id === writer.id) return false;
  const isRecent = nowMs - holder.atMs < writerGoneAfterMs;
  if (holder.writer === undefined) {
    if (holder.volumeCreatedAtMs === volume.createdAtMs) return false;
    return !ownBackups(backups, writer).includes(holder) || (writer.ancestors.length > 0 && isRecent);
  }
  if (writer.ancestors.includes(holder.writer.id)) return isRecent;
  const isCopyOfThis = holder.writer.id.startsWith(`${writer.id}-`);
  return !isCopyOfThis && !main.some((backup) => backup.writer?.id === writer.id);
}

/** Whether another cluster may be working in the repository, so that its locks must be respected. */
export function isShared({
  backups,
  writer,
  nowMs,
}: Pick<Situation, 'backups' | 'writer' | 'nowMs'>): boolean {
  return backups.some(
    (backup) => (backup.writer?.id ?? writer.id) !== writer.id && nowMs - backup.atMs < writerGoneAfterMs,
  );
}
