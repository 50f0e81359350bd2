/**
 * Records which node has each slot's local volumes, from the tasks that have started. It reads tasks instead of placements, so tasks from
 * before an upgrade are recorded too, and a node on which a task never started is not.
 */
import {
  compareTaskStates,
  failedAtStart,
  isCommandRun,
  isWanted,
  type Change,
  type ClusterView,
  type ServiceId,
  type Task,
} from '#libs/model';
import { mayHaveData } from '../task-data.js';
import { hasEnded } from '../task-predicates.js';
import { isNode, locationId, referenceTo, volumeLocations, type VolumeLocation } from './tables.js';
import { hasUsedHome, isAwayFromHome, localVolumesOf } from './task-volumes.js';

export function planVolumeLocations(view: ClusterView, services: Iterable<ServiceId>): Change[] {
  const changes = new Map<string, Change>();
  for (const serviceId of services) {
    if (!view.revisionsOfService(serviceId).some(mayHaveData)) continue;
    // An `enxame run` command borrows its service's volumes. Its name is new every time, so its records would pile up.
    if (isCommandRun(view.services.get(serviceId)?.spec)) continue;
    for (const task of oldestOfEachSlot(view.tasksOfService(serviceId))) {
      const node = view.nodes.get(task.nodeId ?? '');
      if (node === undefined) continue;
      const here = referenceTo(node);
      for (const { id, version } of sharedLocationsOf(view, task))
        changes.set(id, volumeLocations.delete(id, version));
      for (const volume of localVolumesOf(view, task)) {
        const { key, own, location, home } = volume;
        if (key.slot === 0) continue;
        // Record a pinned volume only at its home, because a record of another node would split the volume.
        if (home !== undefined && (!hasUsedHome(task, home) || isAwayFromHome(view, task, volume))) continue;
        const id = locationId(key);
        const isHome = location === undefined || isNode(view, location.node, node.id);
        if (own === undefined) {
          const place = isHome
            ? { node: here }
            : { node: location.node, standIn: here, standInTask: task.id };
          changes.set(id, volumeLocations.put({ id, ...key, ...place }));
        } else if (
          !isHome &&
          !hasEnded(task) &&
          (own.standIn?.id !== node.id || own.standInTask !== task.id)
        ) {
          changes.set(id, volumeLocations.patch(own, { standIn: here, standInTask: task.id }));
        }
      }
    }
  }
  return [...changes.values()];
}

/** Returns the records of volumes that turn out to be on shared storage. */
function sharedLocationsOf(view: ClusterView, task: Readonly<Task>): Readonly<VolumeLocation>[] {
  const { container, ...status } = task.status;
  const shared = container?.sharedVolumes;
  if (shared === undefined) return [];
  return localVolumesOf(view, { ...task, status }).flatMap(({ own }) =>
    own !== undefined && shared.includes(own.volume) && isNode(view, own.node, task.nodeId) ? [own] : [],
  );
}

/** Returns each slot's oldest started task. A slot has two during a start-first handover. */
function oldestOfEachSlot(tasks: readonly Readonly<Task>[]): Iterable<Readonly<Task>> {
  const bySlot = new Map<number, Readonly<Task>>();
  for (const task of tasks) {
    if (!hasStarted(task)) continue;
    const other = bySlot.get(task.slot);
    if (other === undefined || task.createdAtMs < other.createdAtMs) bySlot.set(task.slot, task);
  }
  return bySlot.values();
}

/**
 * Only wanted tasks count, so that old tasks in the history do not bring back a location that the user has told the
 * cluster to forget.
 */
function hasStarted(task: Readonly<Task>): boolean {
  if (!isWanted(task) || task.desiredState === 'ready') return false;
  const { state, message } = task.status;
  if (state === 'failed') return message !== failedAtStart;
  return state !== 'rejected' && compareTaskStates(state, 'ready') >= 0;
}
