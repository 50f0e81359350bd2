/**
 * Tracks which cluster wrote a backup, and chooses the backup to restore. Several clusters can share a target:
 * production, staging, and copies that were restored from either. Each is a writer. A line is a series of backups by
 * one writer in which each continues the data of the previous one. Retention works within one line, and a restore never
 * prefers another writer's line to its own. Pure.
 */
import { EnxameError } from './errors.js';
import { historyOf, type Cluster } from './objects.js';
import { formatBytes } from './units.js';
import type { VolumeBackup, Writer } from './volume-backups.js';

/**
 * A cluster is considered gone if it has stored no backup for this long, while a cluster restored from it has. A
 * running cluster backs up its state daily.
 */
export const writerGoneAfterMs = 8 * 86_400_000;

/** The ID for the unknown writer of backups of format 5. Targets store it in the names of lines. */
const unknownWriter = '0.6';

export const originalWriterId = (clusterId: string): string => clusterId.slice(0, 12);

export function writerOf(
  cluster: Pick<Cluster, 'id' | 'createdAtMs' | 'restored' | 'ancestors'>,
  host = '',
): Writer {
  const original = originalWriterId(cluster.id);
  const { atMs } = historyOf(cluster);
  return {
    id: atMs === 0 ? original : `${original}-${Math.floor(atMs).toString(36)}`,
    host,
    // Up to format 5, a restored cluster has no record of its ancestors.
    ancestors: cluster.ancestors ?? (atMs === 0 ? [] : [original]),
    sinceMs: cluster.createdAtMs,
  };
}

/** The backups of format 5 form one line for each copy of the volume. */
export function lineOf({
  line,
  volumeCreatedAtMs = 0,
}: Pick<VolumeBackup, 'line' | 'volumeCreatedAtMs'>): string {
  return line ?? `${unknownWriter}-${Math.floor(volumeCreatedAtMs).toString(36)}`;
}

/** Oldest first. Only backups without a sequence number are placed by their time. */
export function inWrittenOrder<T extends { atMs: number; sequence?: number | undefined }>(
  backups: readonly T[],
): T[] {
  const byTime = backups.toSorted((a, b) => a.atMs - b.atMs);
  const numbered = byTime
    .filter(({ sequence }) => sequence !== undefined)
    .sort((a, b) => a.sequence! - b.sequence!);
  const places = new Map(numbered.map((backup, index) => [backup, index]));
  for (const backup of byTime)
    if (!places.has(backup))
      places.set(backup, numbered.findLastIndex(({ atMs }) => atMs <= backup.atMs) + 0.5);
  return byTime.sort((a, b) => places.get(a)! - places.get(b)!);
}

export function nextSequence(backups: readonly { sequence?: number | undefined }[]): number {
  return backups.reduce((highest, { sequence = 0 }) => Math.max(highest, sequence), 0) + 1;
}

/**
 * Groups the backups by writer and keeps their order. A backup of format 5 belongs to the writer that continued
 * its line. If no writer did, it counts as the asking cluster's own, provided that this cluster existed at the time.
 */
function byWriter(backups: readonly VolumeBackup[], asking: Writer): Map<string, VolumeBackup[]> {
  const heirs = new Map(backups.flatMap((each) => (each.writer ? [[lineOf(each), each.writer.id]] : [])));
  const firstHeir = [...heirs].find(([line]) => line.startsWith(`${unknownWriter}-`))?.[1];
  const groups = new Map<string, VolumeBackup[]>();
  for (const backup of backups) {
    const id =
      backup.writer?.id ??
      heirs.get(lineOf(backup)) ??
      (asking.sinceMs <= backup.atMs ? asking.id : (firstHeir ?? unknownWriter));
    if (!groups.has(id)) groups.set(id, []);
    groups.get(id)!.push(backup);
  }
  return groups;
}

/**
 * Returns the backups that this cluster wrote. Here and below, `backups` are all backups of one volume, in written
 * order.
 */
export function ownBackups(backups: readonly VolumeBackup[], writer: Writer): VolumeBackup[] {
  return byWriter(backups, writer).get(writer.id) ?? [];
}

/**
 * Whether the user has gone back to a copy of the volume that this cluster has backed up before. `restoredFrom` is empty
 * after the data was replaced on purpose.
 */
export function isEarlierCopy(
  createdAtMs: number | undefined,
  own: readonly VolumeBackup[],
  restoredFrom: string | undefined,
): boolean {
  return (
    restoredFrom === '' &&
    createdAtMs !== undefined &&
    own.some((each) => each.volumeCreatedAtMs === createdAtMs)
  );
}

/** Returns the backups of the cluster's ancestors, from the most distant one on, and then its own. */
export function familyBackups(backups: readonly VolumeBackup[], writer: Writer): VolumeBackup[] {
  const newestFirst = [writer.id, ...writer.ancestors].flatMap((id) =>
    ownBackups(backups, { ...writer, id }).toReversed(),
  );
  // A backup of format 5 names no writer, so it can count for several.
  return [...new Set(newestFirst)].toReversed();
}

/** The line of this cluster's latest backup. */
export function currentLine(backups: readonly VolumeBackup[], writer: Writer): VolumeBackup[] {
  const own = ownBackups(backups, writer);
  return own.filter((backup) => lineOf(backup) === lineOf(own.at(-1)!));
}

export interface BackupChoice {
  writer: Writer;
  /** No backup after this time is used. */
  limitMs?: number | undefined;
  /** Restricts the choice to one line, or to all lines of one writer. */
  line?: string | undefined;
  /** The time of the last backup that the cluster has on record. It identifies the cluster's line of format 5. */
  recordedAtMs?: number | undefined;
}

/**
 * Returns the latest backup of each line that a restore could use: one if the choice is unambiguous, and none if
 * nothing matches.
 */
export function restoreCandidates(
  backups: readonly VolumeBackup[],
  { writer, limitMs = Infinity, line, recordedAtMs }: BackupChoice,
): VolumeBackup[] {
  const inTime = (list: readonly VolumeBackup[] = []): VolumeBackup[] => {
    const earlier = list.filter(({ atMs }) => atMs <= limitMs);
    // If `limitMs` is within a second of a backup's time, that backup is meant, so drop those written after it. They
    // can have earlier times if the clock was set back.
    const named = earlier.findLastIndex(({ atMs }) => limitMs - atMs < 1_000);
    return named < 0 ? earlier : earlier.slice(0, named + 1);
  };
  const groups = byWriter(backups, writer);
  if (line !== undefined)
    return inTime(groups.get(line) ?? backups.filter((backup) => lineOf(backup) === line)).slice(-1);
  const family = [writer.id, ...writer.ancestors];
  for (const id of family) {
    const own = inTime(groups.get(id));
    const [latest, signed] = [own.at(-1), own.findLast((backup) => backup.writer !== undefined)];
    if (latest === undefined) continue;
    // The choice is unclear if the latest backup names no writer, and is of another copy of the volume. That copy
    // may be in this cluster or in another.
    const isUnclear = signed !== undefined && signed.volumeCreatedAtMs !== latest.volumeCreatedAtMs;
    if (isUnclear) return [signed, latest];
    // The choice is also unclear if the latest backup names no writer, and is in another line than the one that the
    // cluster has on record.
    const recorded = backups.find((backup) => backup.atMs === recordedAtMs && backup.writer === undefined);
    const known = recorded && own.findLast((backup) => lineOf(backup) === lineOf(recorded));
    return known !== undefined && known !== latest && latest.writer === undefined
      ? [known, latest]
      : [latest];
  }
  // No backup of this cluster or its ancestors is old enough. Offer other clusters' backups only if no ancestor has
  // any, and this cluster's first backup (if there is one) continues an earlier backup.
  if (family.some((id) => groups.has(id) && id !== writer.id)) return [];
  if (ownBackups(backups, writer).some(({ parent }, index) => index === 0 && parent === undefined)) return [];
  return [...groups.values()].flatMap((list) => inTime(list).slice(-1));
}

/**
 * Returns the backup to restore, and warnings for the user. Throws if there is no backup, or if the line is ambiguous.
 */
export function chooseVolumeBackup(
  volume: string,
  backups: readonly VolumeBackup[],
  choice: BackupChoice,
): { backup: VolumeBackup; warnings: string[] } {
  const [backup, ...others] = restoreCandidates(backups, choice);
  if (backup === undefined) throw new EnxameError('not-found', whyNone(volume, backups, choice));
  if (others.length > 0)
    throw new EnxameError(
      'conflict',
      [
        `volume ${volume} has backups from several clusters. Choose one with --line:`,
        ...[backup, ...others].map((each) => `  ${describeBackup(each)}`),
      ].join('\n'),
    );
  return { backup, warnings: warningsAbout(volume, backup, backups, choice.writer) };
}

/** Returns warnings if another cluster wrote the backup, or if newer backups are not used. */
export function warningsAbout(
  volume: string,
  backup: VolumeBackup,
  backups: readonly VolumeBackup[],
  writer: Writer,
): string[] {
  const groups = byWriter(backups, writer);
  const isOwn = [writer.id, ...writer.ancestors].some((id) => groups.get(id)?.includes(backup));
  const newer = new Map(backups.slice(backups.indexOf(backup) + 1).map((each) => [lineOf(each), each]));
  return [
    ...(isOwn ? [] : [`another cluster made this backup of ${volume}: ${describeBackup(backup)}`]),
    ...Array.from(
      newer.values(),
      (each) => `a newer backup of ${volume} is not used: ${describeBackup(each)}`,
    ),
  ];
}

function whyNone(volume: string, backups: readonly VolumeBackup[], choice: BackupChoice): string {
  if (backups.length === 0) return `the backup target has no backup of volume ${volume}`;
  const [latest] = restoreCandidates(backups, { ...choice, limitMs: Infinity });
  if (latest === undefined)
    return `volume ${volume} has no line ${choice.line}. List them with: enxame backup lines ${volume}`;
  const oldest = [...byWriter(backups, choice.writer).values()].find((list) => list.includes(latest))![0]!;
  return `volume ${volume} has no backup that old: the oldest is from ${instant(oldest.atMs)}`;
}

const instant = (atMs: number): string => new Date(atMs).toISOString().replace(/\.\d+/, '');

function describeBackup(backup: VolumeBackup): string {
  const by = backup.writer === undefined ? 'on an unknown host' : `on ${backup.writer.host}`;
  return `line ${lineOf(backup)}, made ${by} at ${instant(backup.atMs)} (${formatBytes(backup.sizeBytes)})`;
}
