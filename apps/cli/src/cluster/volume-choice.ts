/** Chooses the backup of each volume that a whole-cluster restore uses. Pure. */
import {
  chooseVolumeBackup,
  formatBytes,
  lineOf,
  ownBackups,
  warningsAbout,
  type BackupChoice,
  type VolumeBackup,
} from '#libs/model';
import { describeBackup, goodBeforeCollapse, type BackupRecord } from '#libs/orchestrator';

interface ClusterChoice extends Omit<BackupChoice, 'line'> {
  /** Another cluster with services has written to the target. */
  isTargetShared?: boolean;
  /** What the cluster knew of the volume's backups when its state was backed up. */
  record?: Pick<BackupRecord, 'listing' | 'doubt' | 'baseline'> | undefined;
}

/**
 * Chooses the latest backup in the backup lines of `writer`, the cluster that is being restored, or an earlier one that
 * was taken together with another volume's latest backup. `listed` has the backups of this volume and of the other
 * volumes that its services mount. Returns undefined if the target has no backup of the volume, and throws if none is
 * suitable. `files` is the latest backup of the volume's files, which matters if the chosen one is a dump.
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
      larger?: VolumeBackup;
      files: VolumeBackup | undefined;
    }
  | undefined {
  const all = listed.get(volume) ?? [];
  if (all.length === 0) return undefined;
  const { backup: latest } = chooseVolumeBackup(volume, all, { writer, limitMs });
  const id = [writer.id, ...writer.ancestors].find((each) =>
    ownBackups(all, { ...writer, id: each }).includes(latest),
  );
  if (id === undefined)
    throw new Error(
      `only another cluster has backed it up. To use that backup, run: enxame volume restore ${volume} --line ${lineOf(latest)}`,
    );
  const ofWriter = (name: string): VolumeBackup[] =>
    ownBackups(listed.get(name) ?? [], { ...writer, id }).filter(({ atMs }) => atMs <= limitMs);
  const own = ofWriter(volume);
  if (isTargetShared) requireOwnLine(volume, own, latest, recordedAtMs);
  const others = [...listed.keys()].filter(
    (name) => name !== volume && (latest.set?.volumes.includes(name) ?? true),
  );
  // The backups of a service's volumes finish one at a time, so the machine may have died between two of them. Prefer
  // backups that were taken together, because a database's data and log must match.
  const matching = others.flatMap((name) => {
    const theirs = ofWriter(name).at(-1);
    return own.filter((each) => theirs !== undefined && wereTakenTogether(each, theirs, latest));
  });
  const backup = own.find((each) => matching.includes(each)) ?? latest;
  const inherited = all
    .slice(0, all.indexOf(own[0]!))
    .findLast((each) => writer.ancestors.includes(each.writer?.id ?? ''));
  return {
    backup,
    warnings: warningsAbout(volume, backup, all, writer),
    files: own.findLast(({ kind }) => kind === 'files'),
    ...lossOf(volume, backup, { own, all, inherited }, record),
  };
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
