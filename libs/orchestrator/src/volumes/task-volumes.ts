/** Where a task's local volumes are, and what follows from that for its placement and for the user. */
import {
  isWanted,
  satisfiesConstraints,
  settingsOf,
  type ClusterView,
  type NodeId,
  type Revision,
  type Task,
} from '#libs/model';
import { dataMountsOf, mayHaveData } from '../task-data.js';
import { hasEnded, isAssigned } from '../task-predicates.js';
import {
  isActiveMove,
  isNode,
  locationId,
  resolveNode,
  volumeLocations,
  volumeMoves,
  type VolumeLocation,
  type VolumeMove,
} from './tables.js';

export interface TaskVolume {
  key: Pick<VolumeLocation, 'volume' | 'slot' | 'service'>;
  /** The slot's own record. */
  own?: Readonly<VolumeLocation>;
  /** The slot's own record, or else that of another service with the same volume. Absent: the volume has no data yet. */
  location?: Readonly<VolumeLocation>;
}

const none: readonly TaskVolume[] = [];

/** Writable volumes first. Empty for global services, whose tasks never change nodes. */
export function localVolumesOf(view: ClusterView, task: Readonly<Task>): readonly TaskVolume[] {
  const revision = view.revisions.get(task.revisionId);
  if (revision === undefined || !mayHaveData(revision)) return none;
  const isJob = view.services.get(task.serviceId)?.spec.Mode?.ReplicatedJob !== undefined;
  const slot = isJob ? task.slot + 1 : task.slot;
  if (slot === 0) return none;
  const shared = task.status.container?.sharedVolumes;
  return dataMountsOf(view, task)
    .toSorted((a, b) => Number(b.isWritable) - Number(a.isWritable))
    .flatMap(({ localVolume: volume }): TaskVolume[] => {
      if (volume === undefined || shared?.includes(volume)) return [];
      const key = { volume, slot, service: revision.serviceName };
      const own = volumeLocations.rows(view).get(locationId(key));
      const location = own ?? inheritedLocation(view, { task, revision, key });
      return [{ key, ...(own && { own }), ...(location && { location }) }];
    });
}

/** A renamed service, or a second one with the same volume, goes where the data is. Replicas of one service keep their own nodes. */
function inheritedLocation(
  view: ClusterView,
  { task, revision, key }: { task: Readonly<Task>; revision: Readonly<Revision>; key: TaskVolume['key'] },
): Readonly<VolumeLocation> | undefined {
  const prefix = key.slot === 1 ? `${key.volume}/` : `${key.volume}/${key.slot}/`;
  return volumeLocations
    .rows(view)
    .startingWith(prefix)
    .find((location) => {
      if (location.service === key.service) return false;
      // A task that is older than the record has data of its own.
      if (isAssigned(task) && task.createdAtMs <= location.createdAtMs) return false;
      // Services that are constrained to different nodes only share the name.
      const node = resolveNode(view, location.node);
      return node !== undefined && satisfiesConstraints(node, revision.taskTemplate.Placement?.Constraints);
    });
}

/** True if the move takes this location's data along, or replaces it with the stand-in's. */
export function isMovedBy(
  view: ClusterView,
  location: Readonly<VolumeLocation>,
  { from, to }: Pick<VolumeMove, 'from' | 'to'>,
): boolean {
  return (
    isNode(view, location.node, from.id) ||
    (isNode(view, location.node, to.id) && isNode(view, location.standIn, from.id))
  );
}

/** True if the task uses the data that this move copies or replaces. */
export function isHeldBy(
  view: ClusterView,
  task: Readonly<Task>,
  move: Pick<VolumeMove, 'id' | 'from' | 'to'>,
): boolean {
  return localVolumesOf(view, task).some(
    ({ key, location }) =>
      key.volume === move.id &&
      (task.nodeId === move.from.id || (location !== undefined && isMovedBy(view, location, move))),
  );
}

/** The move during which this task must not run, if there is one. */
export function moveHolding(view: ClusterView, task: Readonly<Task>): Readonly<VolumeMove> | undefined {
  const moves = volumeMoves.rows(view);
  if (moves.size === 0) return undefined;
  return localVolumesOf(view, task)
    .map(({ key }) => moves.get(key.volume))
    .find((move) => isActiveMove(move) && isHeldBy(view, task, move));
}

/** A task with several volumes of which only some have been moved waits for the others, instead of starting with empty ones. */
function waitForOtherVolumes(view: ClusterView, volumes: readonly TaskVolume[]): DataPlacement | undefined {
  for (const { key, location } of volumes) {
    const move = volumeMoves.rows(view).get(key.volume);
    if (move?.state !== 'done' || location?.node.id !== move.to.id) continue;
    const left = volumes.find((other) => isNode(view, other.location?.node, move.from.id))?.key.volume;
    if (left === undefined) continue;
    return {
      nodeIds: [],
      waitsFor: `volume ${move.id} is on ${move.to.hostname}, but volume ${left} is still on ${move.from.hostname}`,
      wayOut: `Move volume ${left} too: enxame volume move ${left} --to ${move.to.hostname}`,
    };
  }
  return undefined;
}

/** The scheduler's view of a task's data. */
export interface DataPlacement {
  /** The nodes to try first, in this order. */
  nodeIds: NodeId[];
  /** Begins the explanation of a wait for the first of them. */
  waitsFor: string;
  /** If set, the task may not go to any other node, and this ends the explanation. */
  wayOut?: string;
}

export function dataPlacementOf(view: ClusterView, task: Readonly<Task>): DataPlacement | undefined {
  const move = moveHolding(view, task);
  if (move !== undefined) {
    const waitsFor = `volume ${move.id} is being moved to ${move.to.hostname}`;
    return { nodeIds: [], waitsFor, wayOut: 'The task starts when the volume move has ended' };
  }
  const volumes = localVolumesOf(view, task);
  const split = volumes.length > 1 ? waitForOtherVolumes(view, volumes) : undefined;
  if (split !== undefined) return split;
  const { location, own } = volumes.find((volume) => volume.location !== undefined) ?? {};
  if (location === undefined) return undefined;
  const { volume } = location;
  const home = resolveNode(view, location.node);
  const waitsFor = `waiting for ${location.node.hostname}, which has volume ${volume}`;
  const nodeIds = home === undefined ? [] : [home.id];
  if (settingsOf(view.services.get(task.serviceId)?.spec ?? {}).volumes.policy !== 'pinned') {
    const standIn = own?.standIn && resolveNode(view, own.standIn);
    return { nodeIds: standIn === undefined ? nodeIds : [...nodeIds, standIn.id], waitsFor };
  }
  const wayOut =
    home === undefined || home.status.state === 'down'
      ? `Bring the node back, or start without the data: enxame volume forget ${volume}`
      : `Make sure that the node can run the task, or move the data: enxame volume move ${volume} --to NODE`;
  return { nodeIds, waitsFor, wayOut };
}

/** A warning for a task that was placed away from its data. It starts with the node, because `docker service ps` truncates it. */
export function dataWarningOf(view: ClusterView, task: Readonly<Task>): string | undefined {
  if (!isWanted(task) || !isAssigned(task) || hasEnded(task)) return undefined;
  for (const { location } of localVolumesOf(view, task)) {
    if (location === undefined || isNode(view, location.node, task.nodeId)) continue;
    return `data is on ${location.node.hostname}: this task uses a separate volume that is also named ${location.volume}. See "enxame status"`;
  }
  return undefined;
}
