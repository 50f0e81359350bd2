/**
 * Tells the scheduler where each task's data is, and gives a pinned volume its home when its first task is placed. Every task goes
 * through here, whichever planner created it. One instance serves one run of the scheduler.
 */
import {
  satisfiesConstraints,
  serviceLabels,
  settingsOf,
  type Change,
  type ClusterView,
  type Draft,
  type NodeId,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import { dataMountsOf, fixedVolumesOf } from '../task-data.js';
import { hasEnded, isAssigned } from '../task-predicates.js';
import { abandonedLeaseOf } from './abandoned-leases.js';
import { anonymousVolumesNodeOf } from './anonymous-volumes.js';
import { dumpersElsewhere } from './dump-volume.js';
import { isHandingOver } from './handovers.js';
import { behindVolume, hostPathClaimsOf } from './host-paths.js';
import { lockHolding, volumeOperations } from './locks.js';
import { isLostVolume, lostVolumes } from './lost-volumes.js';
import { hasPinLabel, isPerNode, pinsVolumes, waitsForItsData } from './pins.js';
import { holdOn } from './stack-snapshots.js';
import { rejoinAdvice, standbyAdvice } from './standby-advice.js';
import { standbyOwners } from './standby-groups.js';
import { hasStandbyOrLease, leaseOn, standbys, urgentPromotionOf } from './standbys.js';
import {
  homeOf,
  hostPaths,
  isNode,
  isNodeGone,
  isSameNode,
  referenceTo,
  resolveNode,
  volumeHomes,
  volumeMoves,
  type HostPath,
  type NodeReference,
  type VolumeHome,
} from './tables.js';
import { hasUsedHome, localVolumesOf, moveHolding, nodeOf, type TaskVolume } from './task-volumes.js';
import { movedNodeOf } from './unproven-moves.js';
import { describeBackup, nodeOfKeptCopy, volumeDataOf, type VolumeData } from './volume-data.js';
import { servicesMounting } from './volume-users.js';

/** The scheduler's view of a task's data. */
export interface DataPlacement {
  /** The nodes to try first, in this order. */
  nodeIds: NodeId[];
  /** The first part of the message shown while the task waits for the first of those nodes. */
  waitsFor: string;
  /** If set, the task may not go to any other node, and this text is the last part of the message. */
  wayOut?: string;
  /** The wait ends without the user's help. */
  endsByItself?: true;
  /** The task may start on the node although it is drained, because the data is about to leave with the task. */
  ignoresDrain?: true;
  /** The task's node becomes the home of its data. It should also satisfy these constraints, of the services that will follow. */
  newHome?: { constraints: string[] };
}

/** Data that ties a task to a node. */
interface Tie {
  kind: 'volume' | 'host path';
  name: string;
  node: NodeReference;
}

export function dataPlacementOf(view: ClusterView, task: Readonly<Task>): DataPlacement | undefined {
  return new DataPlanner(view).dataOf(task);
}

/** Part of the error of a task that a deployment holds. */
export const heldData = 'is being restored or migrated';

export class DataPlanner {
  readonly #view: ClusterView;
  /** By volume: the homes chosen in this run. */
  readonly #homes = new Map<string, NodeReference>();
  readonly #paths: Draft<HostPath>[] = [];
  readonly #comingSpecs: () => readonly ServiceSpec[];

  /** `comingSpecs` returns the specs that deployments have yet to write. A new home must suit them too. */
  constructor(view: ClusterView, comingSpecs: () => readonly ServiceSpec[] = () => []) {
    this.#view = view;
    this.#comingSpecs = comingSpecs;
  }

  /** Undefined for a task that may run anywhere. */
  readonly dataOf = (task: Readonly<Task>): DataPlacement | undefined => {
    const view = this.#view;
    const hold = holdOn(view, task);
    if (hold !== undefined) {
      return {
        nodeIds: [],
        waitsFor: `the data of stack ${hold.stack} ${heldData}`,
        wayOut: 'The service starts when the deployment has reached it',
        endsByItself: true,
      };
    }
    if (dataMountsOf(view, task).length === 0) return preferenceOf(view, task, []);
    const move = moveHolding(view, task);
    if (move !== undefined) {
      const waitsFor = `volume ${move.id} is being moved to ${move.to.hostname}`;
      return {
        nodeIds: [],
        waitsFor,
        wayOut: 'The task starts when the volume move has ended',
        endsByItself: true,
      };
    }
    const lock = lockHolding(view, task);
    if (lock !== undefined) {
      return {
        nodeIds: [],
        waitsFor: `volume ${lock.id} is being ${volumeOperations[lock.operation]}`,
        wayOut: `The task starts when the ${lock.operation} has ended`,
        endsByItself: true,
      };
    }
    const volumes = localVolumesOf(view, task);
    const lost = volumes.find(({ key }) => isLostVolume(view, key.volume))?.key.volume;
    if (lost !== undefined) {
      return {
        nodeIds: [],
        waitsFor: `volume ${lost} has not been restored yet`,
        wayOut: howToRecover(view, lost),
      };
    }
    const formerWriter = waitForFormerHome(view, volumes);
    if (formerWriter !== undefined) return formerWriter;
    const halfMoved = waitForOtherVolumes(view, volumes);
    if (halfMoved !== undefined) return halfMoved;
    const kept = volumes.flatMap(({ key: { volume: name } }): Tie[] => {
      const node = nodeOfKeptCopy(view, name);
      return node ? [{ kind: 'volume', name, node }] : [];
    });
    const ties = [...this.#tiesOf(task, volumes), ...kept];
    if (ties.length > 0) return placementAt(view, task, ties);
    const preference = preferenceOf(view, task, volumes);
    const homeless = volumes.flatMap(({ home }) => home?.id ?? []);
    if (homeless.length === 0 && hostPathClaimsOf(view, task).length === 0) return preference;
    const { tie, constraints } = this.#companionsOf(task, homeless);
    if (tie !== undefined && preference === undefined) return placementAt(view, task, [tie]);
    return { nodeIds: [], waitsFor: 'waiting for a node', ...preference, newHome: { constraints } };
  };

  readonly onPlaced = (task: Readonly<Task>, nodeId: NodeId): void => {
    const view = this.#view;
    if (dataMountsOf(view, task).length === 0) return;
    const node = referenceTo(view.nodes.get(nodeId)!);
    for (const { home } of localVolumesOf(view, task))
      if (home !== undefined && this.#nodeOf(home) === undefined) this.#homes.set(home.id, node);
    for (const { id, isOwn } of hostPathClaimsOf(view, task, this.#paths))
      if (!isOwn && !this.#paths.some((row) => row.id === id))
        this.#paths.push({ id, node, firstTask: task.id });
  };

  /** To be stored together with the placements. */
  changes(): Change[] {
    const view = this.#view;
    const changes: Change[] = [];
    for (const [volume, node] of this.#homes) {
      const home = homeOf(view, volume)!;
      if (home.node?.id !== node.id) changes.push(volumeHomes.patch(home, { node }));
    }
    for (const { id, ...fields } of this.#paths) {
      const row = hostPaths.rows(view).get(id);
      if (row === undefined) changes.push(hostPaths.put({ id, ...fields }));
      else if (
        row.firstTask !== undefined &&
        (row.firstTask !== fields.firstTask || row.node.id !== fields.node.id)
      )
        changes.push(hostPaths.patch(row, fields));
    }
    return changes;
  }

  #nodeOf(home: Readonly<VolumeHome>): NodeReference | undefined {
    return this.#homes.get(home.id) ?? (isUnused(this.#view, home) ? undefined : home.node);
  }

  #tiesOf(task: Readonly<Task>, volumes: readonly TaskVolume[]): Tie[] {
    const spec = this.#view.services.get(task.serviceId)?.spec;
    const [isLabelled, isSole] = [hasPinLabel(spec), waitsForItsData(spec)];
    const ties: Tie[] = [];
    for (const volume of volumes) {
      const { key, location, home } = volume;
      const kept = home === undefined ? keptNodeOf(this.#view, volume) : undefined;
      if (kept !== undefined) ties.push({ kind: 'volume', name: key.volume, node: kept });
      const node = location?.node ?? (home && this.#nodeOf(home));
      // A replica that has already gone on without its data must not begin to wait for it.
      const waits = isLabelled || (isSole && volume.isWritable && volume.own?.standIn === undefined);
      if (node !== undefined && (home !== undefined || (waits && ties.length === 0)))
        ties.push({ kind: 'volume', name: key.volume, node });
    }
    // A pin must not take a replica away from its other volumes, unless it has already run there without them.
    const pin = isPerNode(spec) ? undefined : ties[0]?.node;
    for (const { own, home } of volumes)
      if (pin && own && !home && !(own.standIn && isSameNode(this.#view, own.standIn, pin)))
        ties.push({ kind: 'volume', name: own.volume, node: own.node });
    const claims = hostPathClaimsOf(this.#view, task, this.#paths).sort(
      (a, b) => Number(b.isOwn) - Number(a.isOwn),
    );
    for (const { path, node, isOwn } of claims)
      if (node !== undefined && (isOwn || ties.length === 0))
        ties.push({ kind: 'host path', name: path, node });
    return ties;
  }

  /** Follows the volumes that services mount together, transitively, because all of them must end up on one node. */
  #companionsOf(task: Readonly<Task>, homeless: string[]): { tie: Tie | undefined; constraints: string[] } {
    const view = this.#view;
    const own = view.revisions.get(task.revisionId)?.taskTemplate.Placement?.Constraints;
    const volumes = new Set(homeless);
    const constraints = new Set<string>();
    const coming = this.#comingSpecs();
    let tie: Tie | undefined;
    for (const name of volumes) {
      const home = homeOf(view, name);
      const comers = coming.filter(({ TaskTemplate }) => fixedVolumesOf(TaskTemplate).has(name));
      if (home === undefined && !comers.some(pinsVolumes)) continue;
      const node = home && this.#nodeOf(home);
      const known = node && resolveNode(view, node);
      if (node && known && known.status.state !== 'down' && satisfiesConstraints(known, own))
        tie ??= { kind: 'volume', name, node };
      const staying = servicesMounting(view, name).flatMap(({ spec }) =>
        coming.some(({ Name }) => Name === spec.Name) ? [] : spec,
      );
      for (const spec of [...staying, ...comers]) {
        if (isPerNode(spec)) continue;
        for (const other of [
          ...fixedVolumesOf(spec.TaskTemplate).keys(),
          ...(settingsOf(spec).volumes.together ?? []),
        ])
          volumes.add(other);
        for (const constraint of spec.TaskTemplate.Placement?.Constraints ?? []) constraints.add(constraint);
      }
    }
    return { tie, constraints: [...constraints] };
  }
}

/**
 * Whether no task got as far as creating the volume on its home node, so that a new home may be chosen. That is certain
 * only if the node is connected.
 */
function isUnused(view: ClusterView, home: Readonly<VolumeHome>): boolean {
  const node = home.hasData || home.node === undefined ? undefined : resolveNode(view, home.node);
  if (node?.status.state !== 'ready') return false;
  return !view
    .tasksOfNode(node.id)
    .some(
      (task) =>
        dataMountsOf(view, task).some(({ localVolume }) => localVolume === home.id) &&
        ((isAssigned(task) && !hasEnded(task)) || hasUsedHome(task, home)),
    );
}

/** The node that even a task without a pin must stay on, because the volume has a lease there, or had a standby. */
function keptNodeOf(view: ClusterView, { key: { volume }, own }: TaskVolume): NodeReference | undefined {
  const [home, lease] = [homeOf(view, volume), leaseOn(view, volume)];
  if (home?.pinnedBy.length !== 0 && !hasStandbyOrLease(view, volume)) return undefined;
  const holder = lease && view.nodes.get(lease.holderId);
  const node = holder ? referenceTo(holder) : home?.node;
  // Beside a service with a standby, a per-node service keeps its separate directories on the other nodes.
  return !standbyOwners(view).has(volume) || isNode(view, own?.node, node?.id) ? node : undefined;
}

function placementAt(view: ClusterView, task: Readonly<Task>, ties: readonly Tie[]): DataPlacement {
  const tie = ties[0]!;
  const { hostname } = tie.node;
  const other = ties.find(({ node }) => !isSameNode(view, node, tie.node));
  if (other !== undefined) {
    const stranded = [other, tie].find(({ node }) => isNodeGone(view, node));
    return {
      nodeIds: [],
      waitsFor: `${tie.kind} ${tie.name} is on ${hostname}, but ${other.kind} ${other.name} is on ${other.node.hostname}`,
      wayOut: stranded
        ? howToDoWithoutNode(view, stranded)
        : `The task needs both on one node, so ${howToMove(other, hostname)}`,
    };
  }
  const home = resolveNode(view, tie.node);
  if (task.nodeId !== undefined && task.nodeId !== home?.id) {
    return {
      nodeIds: [],
      waitsFor: `${tie.kind} ${tie.name} is pinned to ${hostname}`,
      wayOut: `Constrain the service to that node, or give each node its own directory with the label ${serviceLabels.volumes.policy.name}=per-node`,
    };
  }
  return {
    nodeIds: home === undefined ? [] : [home.id],
    waitsFor: `waiting for ${hostname}, which has ${tie.kind} ${tie.name}`,
    wayOut: isNodeGone(view, tie.node)
      ? howToDoWithoutNode(view, tie)
      : home?.status.stopping !== undefined
        ? howToAwaitShutdown(view, tie)
        : `Make sure that the node can run the task, or ${howToMove(tie, 'NODE')}`,
    ...(isHandingOver(view, task, home?.id) && { ignoresDrain: true }),
  };
}

/** Suggests no move, because that would not end before the machine is off. */
function howToAwaitShutdown(view: ClusterView, { name }: Tie): string {
  return (leaseOn(view, name) ?? urgentPromotionOf(view, [name]))
    ? 'Wait for its standby to take over: enxame volume ls'
    : `Wait until the node is back${hasStandbyOrLease(view, name) ? ', or see whether its standby takes over: enxame volume ls' : ''}`;
}

function howToDoWithoutNode(view: ClusterView, { kind, name }: Pick<Tie, 'kind' | 'name'>): string {
  if (kind === 'host path')
    return 'Bring the node back, or start without the data: add the constraint node.hostname==NODE';
  const promote = standbyAdvice(view, name, 'Bring the node back, or promote the standby');
  if (promote !== undefined) return promote;
  const rejoin = rejoinAdvice(view, name);
  const { backup, downStandby, copies } = volumeDataOf(view, name);
  const bringBack = `${rejoin ? `${rejoin}. Otherwise bring` : 'Bring'} the node back${downStandby ? ` (or ${downStandby.hostname}, which has its standby)` : ''}`;
  if (backup?.laterDumper) return `${bringBack}, or choose. ${filesOrDump(name, backup)}`;
  const [diverged] = copies
    .filter(({ role, isReachable }) => role === 'diverged' && isReachable)
    .sort((a, b) => b.name.localeCompare(a.name));
  if (diverged && backup === undefined)
    return `${bringBack}, or mount ${diverged.name} instead, which has the data from before a failover`;
  return backup === undefined
    ? `${bringBack}, or start without the data: enxame volume forget ${name}`
    : `${bringBack}, or restore ${describeBackup(backup)}: ${backup.command}`;
}

function filesOrDump(volume: string, backup: NonNullable<VolumeData['backup']>): string {
  return `If the volume has files that no dump contains, restore ${describeBackup(backup)} with "${backup.command}". If they are the database's, its dump loads only into an empty volume: enxame volume forget ${volume}`;
}

function howToRecover(view: ClusterView, volume: string): string {
  const { backupAt, backupId, isUndo, command: undo } = lostVolumes.rows(view).get(volume)!;
  if (undo !== undefined) return `An undo has failed half way. Finish it: ${undo}`;
  const choice = backupId ? `--id ${backupId.slice(0, 8)}` : `--at ${backupAt}`;
  if (isUndo || backupAt)
    return `If the restore has failed, finish it: enxame volume restore ${volume} ${isUndo ? `--undo${backupId ? ` --to ${backupId}` : ''}` : choice}`;
  const promote = standbyAdvice(view, volume, 'Promote its standby');
  if (promote !== undefined) return promote;
  const { backup } = volumeDataOf(view, volume);
  if (backup?.laterDumper) return filesOrDump(volume, backup);
  // A restored cluster has no record of the backups that were made by hand.
  const [dumper] = backup ? [] : dumpersElsewhere(view, volume);
  if (dumper !== undefined)
    return `If the dump of service ${dumper.service} has its data, start it empty, because a dump does not load over older files: enxame volume forget ${volume}. Otherwise, if it has a backup, run "enxame volume restore ${volume}"`;
  const advice = backup
    ? `Restore it with "${backup.command}"`
    : `If it has a backup, run "enxame volume restore ${volume}"`;
  return `${advice}, or start without the data: enxame volume forget ${volume}`;
}

function howToMove({ kind, name }: Tie, target: string): string {
  return kind === 'volume'
    ? `move the data: enxame volume move ${name} --to ${target}`
    : `copy ${name.startsWith(behindVolume) ? 'the files ' : ''}${name} yourself and add the constraint node.hostname==${target}`;
}

function waitForFormerHome(view: ClusterView, volumes: readonly TaskVolume[]): DataPlacement | undefined {
  for (const { key } of volumes) {
    const lease = abandonedLeaseOf(view, key.volume);
    if (lease === undefined) continue;
    const holder = view.nodes.get(lease.holderId)?.description.hostname ?? 'a removed node';
    const wait = { nodeIds: [], waitsFor: `${holder} may still be writing to volume ${key.volume}` };
    const witness = standbys.rows(view).get(lease.standbyId)?.node;
    if (witness === undefined || !isNodeGone(view, witness))
      return {
        ...wait,
        wayOut: 'The task starts when that node has stopped, or its lease has ended',
        endsByItself: true,
      };
    return {
      ...wait,
      wayOut: `Node ${witness.hostname} is down too, and may be renewing its lease. Bring one of them back, or switch both off and run: docker node rm --force ${witness.hostname}`,
    };
  }
  return undefined;
}

/** A task with several volumes of which only some have been moved waits for the others, instead of starting with empty ones. */
function waitForOtherVolumes(view: ClusterView, volumes: readonly TaskVolume[]): DataPlacement | undefined {
  for (const volume of volumes) {
    const move = volumeMoves.rows(view).get(volume.key.volume);
    if (move?.state !== 'done' || nodeOf(volume)?.id !== move.to.id) continue;
    const left = volumes.find(
      (other) => (other.location ?? other.home?.hasData) && isNode(view, nodeOf(other), move.from.id),
    )?.key.volume;
    if (left === undefined) continue;
    return {
      nodeIds: [],
      waitsFor: `volume ${move.id} is on ${move.to.hostname}, but volume ${left} is still on ${move.from.hostname}`,
      wayOut: isNodeGone(view, move.from)
        ? howToDoWithoutNode(view, { kind: 'volume', name: left })
        : `Move volume ${left} too: enxame volume move ${left} --to ${move.to.hostname}`,
    };
  }
  return undefined;
}

/** Volumes that are not pinned only determine which nodes to try first. */
function preferenceOf(
  view: ClusterView,
  task: Readonly<Task>,
  volumes: readonly TaskVolume[],
): DataPlacement | undefined {
  const { location, own } = volumes.find((volume) => volume.location !== undefined) ?? {};
  if (location !== undefined) {
    return {
      nodeIds: [location.node, own?.standIn].flatMap((node) => (node && resolveNode(view, node)?.id) ?? []),
      waitsFor: `waiting for ${location.node.hostname}, which has volume ${location.volume}`,
    };
  }
  const node = anonymousVolumesNodeOf(view, task);
  return (
    node && {
      nodeIds: [...new Set([node, movedNodeOf(view, task) ?? node].map(({ id }) => id))],
      waitsFor: `waiting for ${node.description.hostname}, which has the replica's anonymous volumes`,
    }
  );
}
