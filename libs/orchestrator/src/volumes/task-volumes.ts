/** Locates a task's local volumes, and derives placement rules and warnings from that. */
import {
  isWanted,
  satisfiesConstraints,
  type ClusterView,
  type GuardedVolume,
  type Revision,
  type Task,
} from '#libs/model';
import { dataMountsOf, mayHaveData } from '../task-data.js';
import { hasEnded, isAssigned, isLive, wasPrepared } from '../task-predicates.js';
import { lockHolding } from './locks.js';
import { holdOn } from './stack-snapshots.js';
import { isPerNode } from './pins.js';
import {
  homeOf,
  isNode,
  locationId,
  resolveNode,
  stopsTasks,
  volumeLocations,
  volumeMoves,
  volumeHomes,
  type NodeReference,
  type VolumeHome,
  type VolumeLocation,
  type VolumeMove,
} from './tables.js';

export interface TaskVolume {
  key: Pick<VolumeLocation, 'volume' | 'slot' | 'service'>;
  isWritable: boolean;
  /** The slot's own record. */
  own?: Readonly<VolumeLocation>;
  /**
   * The slot's own record if it has one. Otherwise the first replica's record if the volume is pinned, or another
   * service's record if it is not.
   */
  location?: Readonly<VolumeLocation>;
  /** Set if the volume is pinned, unless the task's service is per-node. */
  home?: Readonly<VolumeHome>;
}

/** Where the task's data is. A slot's record differs from the home only if the volume was split before it was pinned. */
export function nodeOf({ location, home }: TaskVolume): NodeReference | undefined {
  return location?.node ?? home?.node;
}

const none: readonly TaskVolume[] = [];

/** Writable volumes first. The tasks of a global service have slot 0 and no records: they never change nodes. */
export function localVolumesOf(view: ClusterView, task: Readonly<Task>): readonly TaskVolume[] {
  const revision = view.revisions.get(task.revisionId);
  if (revision === undefined || !mayHaveData(revision)) return none;
  const spec = view.services.get(task.serviceId)?.spec;
  const isJob = spec?.Mode?.ReplicatedJob !== undefined;
  const slot = isJob ? task.slot + 1 : task.slot;
  const shared = task.status.container?.sharedVolumes;
  return dataMountsOf(view, task)
    .toSorted((a, b) => Number(b.isWritable) - Number(a.isWritable))
    .flatMap(({ localVolume: volume, isWritable }): TaskVolume[] => {
      if (volume === undefined || shared?.includes(volume)) return [];
      const key = { volume, slot, service: revision.serviceName };
      const own = volumeLocations.rows(view).get(locationId(key));
      const home = isPerNode(spec) ? undefined : homeOf(view, volume);
      const mayInherit = home === undefined && slot > 0 && !isPerNode(spec);
      const first =
        home && slot > 1 ? volumeLocations.rows(view).get(locationId({ ...key, slot: 1 })) : undefined;
      const location =
        own ?? first ?? (mayInherit ? inheritedLocation(view, { task, revision, key }) : undefined);
      return [{ key, isWritable, ...(own && { own }), ...(location && { location }), ...(home && { home }) }];
    });
}

/**
 * Returns another service's record for the volume, so that a renamed service, or a second one with the same volume,
 * goes where the data is. Replicas of one service do not inherit each other's records.
 */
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
      // If the constraints rule out that node, the two services have separate volumes of the same name.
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
  return localVolumesOf(view, task).some(({ key, location, home }) => {
    if (key.volume !== move.id || (key.slot === 0 && home === undefined)) return false;
    if (task.nodeId === move.from.id) return true;
    return location === undefined ? isNode(view, home?.node, move.from.id) : isMovedBy(view, location, move);
  });
}

/** The move during which this task must not run, if there is one. */
export function moveHolding(view: ClusterView, task: Readonly<Task>): Readonly<VolumeMove> | undefined {
  const moves = volumeMoves.rows(view);
  if (moves.size === 0) return undefined;
  return localVolumesOf(view, task)
    .map(({ key }) => moves.get(key.volume))
    .find((move) => stopsTasks(move) && isHeldBy(view, task, move));
}

/**
 * True if the task proves that its node has the volume. Ended tasks from before the last change of the home prove
 * nothing.
 */
export function hasUsedHome(task: Readonly<Task>, home: Readonly<VolumeHome> | undefined): boolean {
  if (!wasPrepared(task)) return false;
  return (
    isLive(task) || (home !== undefined && task.version > home.version && task.desiredState !== 'remove')
  );
}

/**
 * True if the task is not on the node that has its pinned volume. A task that ran elsewhere before the volume was
 * pinned may stay.
 */
export function isAwayFromHome(view: ClusterView, task: Readonly<Task>, volume: TaskVolume): boolean {
  const node = volume.home && nodeOf(volume);
  return node !== undefined && !isNode(view, node, task.nodeId) && volume.own?.standInTask !== task.id;
}

/** The pinned volumes that the task's node must check before it creates the container. */
export function guardedVolumesOf(view: ClusterView, task: Readonly<Task>): GuardedVolume[] {
  if (volumeHomes.rows(view).size === 0) return [];
  return localVolumesOf(view, task).flatMap(({ key, location, home: followed }) => {
    const home = homeOf(view, key.volume);
    const isHome = isNode(view, home?.node, task.nodeId);
    // A per-node service must not create an empty directory at the home either.
    if (followed === undefined && !isHome) return [];
    return {
      name: key.volume,
      mustExist: home?.hasData === true && (isHome || isNode(view, location?.node, task.nodeId)),
    };
  });
}

/**
 * True if the task must be replaced because a volume is moving or its data is being replaced, or because the user has
 * given a volume another home.
 */
export function mustFollowVolume(view: ClusterView, task: Readonly<Task>): boolean {
  if (!isAssigned(task)) return false;
  if (isStoppedForData(view, task)) return true;
  const { volumeFault: fault } = task.status;
  if (fault !== undefined) {
    const guard = guardedVolumesOf(view, task).find(({ name }) => name === fault.volume);
    if (guard === undefined || (fault.movedTo === undefined && !guard.mustExist)) return true;
  }
  if (volumeHomes.rows(view).size === 0) return false;
  // A global service's prepared tasks stay. They may predate the pin, and global tasks have no location record to
  // check.
  return localVolumesOf(view, task).some(
    (volume) => (volume.key.slot > 0 || !wasPrepared(task)) && isAwayFromHome(view, task, volume),
  );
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

/** True while an operation on its data keeps the task, and any successor, from running. */
export const isStoppedForData = (view: ClusterView, task: Readonly<Task>): boolean =>
  (moveHolding(view, task) ?? lockHolding(view, task) ?? holdOn(view, task)) !== undefined;
