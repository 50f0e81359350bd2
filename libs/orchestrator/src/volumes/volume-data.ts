/** Answers "where is this volume's data?" for the scheduler's messages, the status, alerts and plans. Pure. */
import { formatBytes, isCommandRun, type ClusterView } from '#libs/model';
import { fixedVolumesOf } from '../task-data.js';
import { lossOf } from './backup-doubts.js';
import { backupRecords, latestOf, type BackupRecord, type KnownBackup } from './backup-records.js';
import { laterDumperOf } from './dump-volume.js';
import { isLostVolume } from './lost-volumes.js';
import { isPerNode } from './pins.js';
import { replacementWarning } from './replaced-volumes.js';
import { keptSnapshots } from './stack-snapshots.js';
import { isCopyDamaged } from './standby-faults.js';
import { completeStandbysOf, promotions, recordedLossOf } from './standbys.js';
import {
  homeOf,
  isNodeGone,
  isSameNode,
  locationsOfVolume,
  presentReference,
  resolveNode,
  volumeMoves,
  type NodeReference,
} from './tables.js';
import { servicesMounting } from './volume-users.js';

/** `stand-in`: a task ran there away from its data. `moved`: left behind by a move or a restore. `replaced`: set aside by a restore. `snapshot`: taken before a deployment. `diverged`: left behind by a promotion. */
export const copyRoles = ['current', 'stand-in', 'moved', 'replaced', 'snapshot', 'diverged'] as const;

export interface VolumeCopy {
  /** The volume's name on that node. */
  name: string;
  node: NodeReference;
  role: (typeof copyRoles)[number];
  isReachable: boolean;
  /** For a snapshot: its time, and the image that wrote the data. */
  takenAtMs?: number;
  image?: string;
}

export interface VolumeData {
  /** The current copies come first. */
  copies: VolumeCopy[];
  /** The standby that can be promoted, and the command that does it. It is usually newer than any backup. */
  standby?: {
    node: NodeReference;
    atMs: number;
    stampedAtMs?: number;
    command: string;
    /** Whoever shows the command must show this too. See `withWarning`. */
    warning?: string;
    /** An automatic failover is under way, so nobody needs to run the command. */
    isTakingOver?: true;
  };
  /** Without `standby`: a node that is down, and whose standby could be promoted if it came back. */
  downStandby?: NodeReference;
  /** The newest backup that is not in doubt (or the latest, if the target lacks that one), and the command that restores it. */
  backup?: KnownBackup & {
    command: string;
    /** A service whose dump is later than these files, and may contain them. */
    laterDumper?: string;
  };
}

/** `record` replaces the stored one, for a caller that has just read the target. */
export function volumeDataOf(
  view: ClusterView,
  volume: string,
  record: Pick<BackupRecord, 'listing' | 'lastBackup' | 'doubt' | 'lastRestore'> | undefined = backupRecords
    .rows(view)
    .get(volume),
): VolumeData {
  const current = isLostVolume(view, volume) ? [] : possibleNodesOf(view, volume);
  const others = (nodes: NodeReference[]): NodeReference[] =>
    distinctNodes(view, nodes).filter((node) => !current.some(({ id }) => id === node.id));
  const copy = (role: VolumeCopy['role'], node: NodeReference, name = volume): VolumeCopy => ({
    name,
    node,
    role,
    isReachable: !isNodeGone(view, node),
  });
  const standIns = others(locationsOfVolume(view, volume).flatMap(({ standIn }) => standIn ?? []));
  const move = volumeMoves.rows(view).get(volume);
  const { doubt, lastRestore } = record ?? {};
  const latest = latestOf(record);
  const backup =
    doubt === undefined || doubt.kind === 'vanished' || doubt.good.id === '' ? latest : doubt.good;
  const laterDumper = backup && laterDumperOf(view, volume, backup);
  const standbys = completeStandbysOf(view, volume).filter(
    (row) =>
      resolveNode(view, row.node) &&
      !isCopyDamaged(row) &&
      !current.some((home) => isSameNode(view, home, row.node)),
  );
  const standby = standbys.find(({ node }) => !isNodeGone(view, node));
  const warning = standby && replacementWarning(view, standby.copy);
  const promotion = standby && promotions.rows(view).get(standby.id);
  const commandFor = (chosen: KnownBackup): string => {
    // While there is doubt, the command names the backup, because newer backups may be made before the user runs it.
    const namesBackup = chosen === doubt?.good;
    const isStranded = current.length === 1 && isNodeGone(view, current[0]!);
    return isStranded && !namesBackup && chosen.kind === 'files'
      ? `enxame volume restore ${strandedWith(view, volume, current[0]!).join(' ')}`
      : restoreCommand(volume, chosen, namesBackup);
  };
  return {
    ...(standby && {
      standby: {
        node: presentReference(view, standby.node),
        atMs: standby.copy.atMs,
        ...(standby.copy.stampedAtMs && { stampedAtMs: standby.copy.stampedAtMs }),
        command: `enxame volume promote ${volume}`,
        ...(warning && { warning }),
        ...(promotion?.state === 'running' && promotion.isAutomatic && { isTakingOver: true }),
      },
    }),
    ...(!standby && standbys[0] && { downStandby: standbys[0].node }),
    copies: [
      ...current.map((node) => copy('current', node)),
      ...standIns.map((node) => copy('stand-in', node)),
      ...others(move?.state === 'done' ? [move.from] : []).map((node) => copy('moved', node)),
      ...[...promotions.rows(view).all()].flatMap(({ from, diverged }) =>
        (diverged?.volumes ?? []).flatMap(({ name, keptAs }) =>
          name === volume ? copy('diverged', from, keptAs) : [],
        ),
      ),
      ...(lastRestore?.replacedVolume
        ? [copy('replaced', lastRestore.node, lastRestore.replacedVolume)]
        : []),
      ...keptSnapshots(view)
        .toReversed()
        .flatMap(({ copies, takenAtMs }) =>
          copies
            .filter((each) => each.volume === volume)
            .flatMap(({ node, name, image, isRemoved, replaced }) => [
              ...(replaced ? [copy('replaced', replaced.node, replaced.name)] : []),
              ...(isRemoved ? [] : [{ ...copy('snapshot', node, name), takenAtMs, image }]),
            ]),
        ),
    ],
    ...(backup && {
      backup: { ...backup, command: commandFor(backup), ...(laterDumper && { laterDumper }) },
    }),
  };
}

/**
 * Returns the volumes that must be restored together with one whose only node is down: those on that node which its
 * services mount, and so on, because all of them must end up on one node. A volume that needs a command of its own, for
 * a dump or an earlier backup, is left out.
 */
function strandedWith(view: ClusterView, volume: string, node: NodeReference): string[] {
  const volumes = new Set([volume]);
  // The loop also visits the volumes that it adds.
  for (const name of volumes)
    for (const { spec } of servicesMounting(view, name))
      for (const other of isPerNode(spec) || isCommandRun(spec)
        ? []
        : fixedVolumesOf(spec.TaskTemplate).keys()) {
        const record = backupRecords.rows(view).get(other);
        const isThere = isOnlyOn(view, other, node);
        if (isThere && latestOf(record)?.kind === 'files' && lossOf(record) === undefined) volumes.add(other);
      }
  return [...volumes].sort();
}

/** The node of a volume that the cluster has set aside or copied itself, unless it has moved since. */
export function nodeOfKeptCopy(view: ClusterView, name: string): NodeReference | undefined {
  const original = /^(.+)-(?:diverged|replaced|snapshot)-\d+$/.exec(name)?.[1];
  if (original === undefined) return undefined;
  const { node } = volumeDataOf(view, original).copies.find((each) => each.name === name) ?? {};
  return node && dataNodesOf(view, name).every((each) => isSameNode(view, each, node)) ? node : undefined;
}

/** Whether the volume was removed or created again, so that a standby may have the only recent copy of its data. */
function hasLostOriginal(view: ClusterView, volume: string): boolean {
  return (
    backupRecords.rows(view).get(volume)?.doubt?.kind === 'replaced' ||
    dataNodesOf(view, volume).some((home) => recordedLossOf(view, [volume], home) !== undefined)
  );
}

/** Whether the standby may have the only recent data, because the volume or its node is lost. */
export function isStandbyLastCopy(view: ClusterView, volume: string): boolean {
  return (
    hasLostOriginal(view, volume) ||
    isLostVolume(view, volume) ||
    dataNodesOf(view, volume).every((node) => isNodeGone(view, node))
  );
}

export function restoreCommand(volume: string, backup: KnownBackup, namesBackup: boolean): string {
  const choice = backup.id === undefined ? ` --at ${timeOfBackup(backup)}` : ` --id ${backup.id.slice(0, 8)}`;
  const as = backup.kind === 'command' ? ` --as ${volume}-dump` : '';
  return `enxame volume restore ${volume}${namesBackup ? choice : ''}${as}`;
}

const timeOfBackup = ({ atMs }: Pick<KnownBackup, 'atMs'>): string =>
  new Date(atMs).toISOString().replace(/\.\d+/, '');

/** Gives the backup's time and not its age, because tasks and alerts store the text and an age would go stale. */
export function describeBackup(
  backup: Pick<KnownBackup, 'kind' | 'atMs' | 'sizeBytes'> & { laterDumper?: string },
): string {
  const older = backup.laterDumper ? `, older than the dump of service ${backup.laterDumper}` : '';
  return `the ${backup.kind === 'command' ? 'dump' : 'backup'} of ${timeOfBackup(backup)} (${formatBytes(backup.sizeBytes)}${older})`;
}

/** Also counts a silent home without data, because it may have started the volume's first task and not reported that. */
function possibleNodesOf(view: ClusterView, volume: string): NodeReference[] {
  const [known, home] = [dataNodesOf(view, volume), homeOf(view, volume)?.node];
  return known.length === 0 && home && resolveNode(view, home)?.status.state !== 'ready' ? [home] : known;
}

/** Empty if the cluster has not seen data in the volume. More than one node means that the volume is split. */
export function dataNodesOf(view: ClusterView, volume: string): NodeReference[] {
  const home = homeOf(view, volume);
  if (home?.hasData) return distinctNodes(view, home.node ? [home.node] : []);
  const all = locationsOfVolume(view, volume);
  const users = servicesMounting(view, volume).flatMap(({ spec }) => (isPerNode(spec) ? [] : spec.Name));
  const current = all.filter(({ service }) => users.includes(service));
  const rows = current.length > 0 ? current : all;
  return distinctNodes(
    view,
    rows.flatMap(({ node }) => node ?? []),
  );
}

/** True if this node has the volume's data, and no other does. */
export function isOnlyOn(view: ClusterView, volume: string, { id }: NodeReference): boolean {
  const [first, other] = dataNodesOf(view, volume);
  return first?.id === id && other === undefined;
}

export function distinctNodes(view: ClusterView, references: readonly NodeReference[]): NodeReference[] {
  const resolved = references.map((reference) => presentReference(view, reference));
  return [...new Map(resolved.map((node) => [node.id, node])).values()];
}
