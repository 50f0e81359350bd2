/** Chooses the backup of each volume that a whole-cluster restore uses. Pure. */
import {
  chooseVolumeBackup,
  formatBytes,
  lineOf,
  ownBackups,
  warningsAbout,
  type BackupChoice,
  type VolumeBackup,
  type Writer,
} from '#libs/model';
import { describeBackup, goodBeforeCollapse, latestOf, type BackupRecord } from '#libs/orchestrator';

interface ClusterChoice extends Omit<BackupChoice, 'line'> {
  /** Another cluster with services has written to the target. */
  isTargetShared?: boolean;
  /** What the cluster knew of the volume's backups when its state was backed up. */
  record?: Pick<BackupRecord, 'lastBackup' | 'listing' | 'doubt' | 'baseline'> | undefined;
}

/**
 * Chooses the latest backup in the backup lines of `writer`, the cluster that is being restored, or an earlier one that
 * was taken together with another volume's latest backup. `listed` has the backups of this volume and of the other
 * volumes that its services mount. Returns undefined if the target has no backup of the volume, and throws if none is
 * suitable. `files` is the latest backup of the volume's files, which matters if the chosen one is a dump. `gap`
 * describes a backup that the restore should have used and that the target lacks.
 */
export function chooseForCluster(
  volume: string,
  listed: ReadonlyMap<string, readonly VolumeBackup[]>,
  { writer, limitMs = Infinity, recordedAtMs, isTargetShared, record }: ClusterChoice,
):
  | {
      backup: VolumeBackup;
      warnings: string[];
      loss?: string;
      gap: string | undefined;
      larger?: VolumeBackup;
      files: VolumeBackup | undefined;
    }
  | undefined {
  const all = listed.get(volume) ?? [];
  if (all.length === 0) return undefined;
  const { backup: latest } = chooseVolumeBackup(volume, all, { writer, limitMs });
  const family = [writer.id, ...writer.ancestors];
  const ofSameWriter = (backup: VolumeBackup): VolumeBackup[] | undefined =>
    family
      .map((id) => ownBackups(all, { ...writer, id }).filter(({ atMs }) => atMs <= limitMs))
      .find((backups) => backups.includes(backup));
  const ofLatest = ofSameWriter(latest);
  if (ofLatest === undefined)
    throw new Error(
      `only another cluster has backed it up. To use that backup, run: enxame volume restore ${volume} --line ${lineOf(latest)}`,
    );
  if (isTargetShared) requireOwnLine(volume, ofLatest, latest, recordedAtMs);
  const histories = new Map(
    Array.from(listed, ([name, backups]) => [
      name,
      ofFamily(backups, writer).filter(({ atMs }) => atMs <= limitMs),
    ]),
  );
  const backup = matchingBackup(volume, latest, histories);
  const own = ofSameWriter(backup)!;
  const inherited = all
    .slice(0, all.indexOf(own[0]!))
    .findLast((each) => writer.ancestors.includes(each.writer?.id ?? ''));
  return {
    backup,
    warnings: warningsAbout(volume, backup, all, writer),
    files: own.findLast(({ kind }) => kind === 'files'),
    gap:
      describeVanished(volume, all, { writer, limitMs, record }) ??
      describeMismatch(volume, backup, histories),
    ...lossOf(volume, backup, { own, all, inherited }, record),
  };
}

/** For each volume, the backups that the restore may use. The last one is the default. */
type Histories = ReadonlyMap<string, readonly VolumeBackup[]>;

/** Returns the backups of the cluster's ancestors, from the most distant one on, and then its own. */
function ofFamily(backups: readonly VolumeBackup[], writer: Writer): VolumeBackup[] {
  const newestFirst = [writer.id, ...writer.ancestors].flatMap((id) =>
    ownBackups(backups, { ...writer, id }).toReversed(),
  );
  // A backup of version 0.6.0 names no writer, so it can count for several.
  return [...new Set(newestFirst)].toReversed();
}

/**
 * The backups of a service's volumes finish one at a time, so the machine may have died between two of them. Prefers
 * backups that were taken together, because a database's data and log must match.
 */
function matchingBackup(volume: string, latest: VolumeBackup, histories: Histories): VolumeBackup {
  const others = [...histories].flatMap(([name, backups]) =>
    name !== volume && (latest.set?.volumes.includes(name) ?? true) ? backups.slice(-1) : [],
  );
  return (
    histories.get(volume)!.find((own) => others.some((theirs) => wereTakenTogether(own, theirs, latest))) ??
    latest
  );
}

/** Reports a volume that was backed up together with this one, but is restored to another instant. */
function describeMismatch(volume: string, backup: VolumeBackup, histories: Histories): string | undefined {
  for (const name of backup.set?.volumes ?? []) {
    const latest = histories.get(name)?.at(-1);
    if (name === volume || latest === undefined) continue;
    const theirs = matchingBackup(name, latest, histories);
    // A later backup without this volume means that the two are no longer backed up together.
    const hasParted = theirs.atMs > backup.atMs && !theirs.set?.volumes.includes(volume);
    if (theirs.set?.id !== backup.set?.id && !hasParted)
      return `Volumes ${volume} and ${name} may not match: the target lacks one of the backups that were taken together, so ${volume} gets ${describeBackup(backup)} and ${name} gets ${describeBackup(theirs)}.`;
  }
  return undefined;
}

/** Reports a backup that the state has on record, if the target has neither that one nor a later one. */
function describeVanished(
  volume: string,
  all: readonly VolumeBackup[],
  { writer, limitMs = Infinity, record }: ClusterChoice,
): string | undefined {
  const backups = ofFamily(all, writer);
  const vanished = [record?.doubt?.good, latestOf(record)].find(
    (known) =>
      known !== undefined &&
      known.atMs <= limitMs &&
      !all.some(({ atMs }) => atMs === known.atMs) &&
      !backups.some(({ atMs, sequence = 0 }) => atMs > known.atMs || sequence > (known.sequence ?? Infinity)),
  );
  return (
    vanished &&
    `The target has lost ${describeBackup(vanished)} of volume ${volume}, and has only older ones.`
  );
}

/**
 * Throws if the latest backup may belong to another cluster. Version 0.6.0 did not record which cluster wrote a backup,
 * so with several lines, the latest must be in the line of the last backup that the restored state has on record.
 */
function requireOwnLine(
  volume: string,
  own: readonly VolumeBackup[],
  latest: VolumeBackup,
  recordedAtMs: number | undefined,
): void {
  const lines = new Map(own.map((each) => [lineOf(each), each]));
  const recorded = own.find(({ atMs }) => atMs === recordedAtMs);
  if (latest.writer !== undefined || lines.size === 1 || (recorded && lineOf(recorded) === lineOf(latest)))
    return;
  const choices = Array.from(lines, ([line, each]) => {
    const hint = recorded && lineOf(recorded) === line ? ', whose line this cluster has on record' : '';
    return `"enxame volume restore ${volume} --line ${line}" for ${describeBackup(each)}${hint}`;
  });
  throw new Error(
    `Enxame 0.6 did not record which cluster made its backups. Choose one: ${choices.join('; ')}`,
  );
}

/**
 * Describes the loss if the volume had lost its data before this backup. `larger` is the good backup if that is much
 * larger, so that the restored cluster can tell by itself when the data is back. `inherited` is the last backup of the
 * cluster that this one was restored from.
 */
function lossOf(
  volume: string,
  backup: VolumeBackup,
  {
    own,
    all,
    inherited,
  }: Record<'own' | 'all', readonly VolumeBackup[]> & { inherited: VolumeBackup | undefined },
  { listing, doubt, baseline }: NonNullable<ClusterChoice['record']> = {},
): { loss?: string; larger?: VolumeBackup } {
  // Skip the backups that the cluster had seen without a doubt. Retention may have removed the ones that explain a
  // smaller size, such as the one that the user accepted.
  const seen = (doubt ?? baseline) ? -1 : own.findIndex(({ atMs }) => atMs === listing?.latest?.atMs);
  const unseen = seen >= 0 && seen <= own.indexOf(backup) ? own.slice(seen) : own;
  const doubted = all.find(({ atMs }) => doubt?.kind !== 'vanished' && atMs === doubt?.good.atMs);
  const since = doubted ? all.slice(all.indexOf(doubted) + 1, all.indexOf(backup) + 1) : [];
  const isOpen = since.length > 0 && !since.some((each) => each.isAccepted && own.includes(each));
  const hasSeenOwn = own.some(({ atMs }) => atMs === listing?.latest?.atMs);
  const good = isOpen ? doubted : goodBeforeCollapse(unseen, backup, hasSeenOwn ? undefined : inherited);
  if (good === undefined) return {};
  const isLarger = good.kind === backup.kind && 2 * backup.sizeBytes < good.sizeBytes;
  if (!isLarger && (doubt?.kind !== 'replaced' || backup.kind === 'command')) return {};
  const reason = isLarger
    ? `it has ${formatBytes(backup.sizeBytes)}, much less than`
    : 'the volume was created again after';
  const as = good.kind === 'command' ? ` --as ${volume}-dump` : '';
  return {
    loss: `The backup of volume ${volume} may lack data: ${reason} ${describeBackup(good)}. To restore that one, run "enxame volume restore ${volume} --id ${good.id.slice(0, 8)}${as}"`,
    ...(isLarger && { larger: good }),
  };
}

function wereTakenTogether(own: VolumeBackup, theirs: VolumeBackup, latest: VolumeBackup): boolean {
  if (own.set !== undefined) return own.set.id === theirs.set?.id;
  // Version 0.6.0 recorded no sets, so compare times. Ignore a match if the service has since switched to dumps or the
  // volume is now backed up for another service, because the backups of its other volumes may then have stopped.
  return own.atMs === theirs.atMs && latest.kind === 'files' && own.service === latest.service;
}
