/**
 * Keeps the homes of pinned volumes in line with services and tasks: pins and unpins volumes, adopts those that were in use before they
 * were pinned, and notes when a home has data. `DataPlanner` chooses the home of a new volume.
 */
import {
  isJob,
  serviceLabels,
  type Change,
  type ClusterView,
  type Draft,
  type Service,
  type ServiceId,
  type Task,
} from '#libs/model';
import { dataMountsOf, fixedVolumesOf, mayHaveData } from '../task-data.js';
import { isAssigned, isLive, isLost } from '../task-predicates.js';
import { hasUnpinned, isPerNode, pinsVolumes } from './pins.js';
import { standbyOwners, usersOf } from './standby-groups.js';
import { hasStandbyOrLease } from './standbys.js';
import {
  homeOf,
  isNode,
  isSameNode,
  locationsOfVolume,
  referenceTo,
  resolveNode,
  volumeHomes,
  type NodeReference,
  type VolumeHome,
} from './tables.js';
import { hasUsedHome } from './task-volumes.js';

type Home = Draft<VolumeHome>;

/** A service with those of its tasks that mount one volume. */
interface Use {
  service: Readonly<Service>;
  tasks: Readonly<Task>[];
  /** False if only tasks in the service's history mount the volume. */
  isCurrent: boolean;
}

export function planVolumeHomes(view: ClusterView, services: Iterable<ServiceId>): Change[] {
  const uses = usesByVolume(view, withStandbyGroups(view, services));
  return [...uses.keys()].sort().flatMap((volume) => planHome(view, volume, uses.get(volume)!));
}

/** A label or a mount of one service can pin the volumes of all others in its standby's group. */
function withStandbyGroups(view: ClusterView, services: Iterable<ServiceId>): Set<ServiceId> {
  const [ids, owners] = [new Set(services), standbyOwners(view)];
  const unpinned = [...owners.keys()].filter((name) => volumeHomes.rows(view).get(name) === undefined);
  for (const { id } of usersOf(view, unpinned)) ids.add(id);
  return ids;
}

function usesByVolume(view: ClusterView, services: Iterable<ServiceId>): Map<string, Use[]> {
  const uses = new Map<string, Use[]>();
  for (const id of services) {
    const service = view.services.get(id);
    if (service === undefined || !view.revisionsOfService(id).some(mayHaveData)) continue;
    const useOf = (volume: string): Use => {
      const all = uses.get(volume) ?? [];
      if (all.at(-1)?.service !== service) all.push({ service, tasks: [], isCurrent: false });
      uses.set(volume, all);
      return all.at(-1)!;
    };
    for (const volume of fixedVolumesOf(service.spec.TaskTemplate).keys()) useOf(volume).isCurrent = true;
    for (const task of view.tasksOfService(id)) {
      for (const { localVolume } of dataMountsOf(view, task)) {
        if (localVolume === undefined) continue;
        const use = useOf(localVolume);
        use.tasks.push(task);
        use.isCurrent ||= isLive(task);
      }
    }
  }
  return uses;
}

function planHome(view: ClusterView, volume: string, uses: readonly Use[]): Change[] {
  const stored = volumeHomes.rows(view).get(volume);
  const pinnedBy = pinnersOf(view, stored?.pinnedBy ?? [], uses);
  const owner = standbyOwners(view).get(volume);
  if (pinnedBy.length === 0 && owner === undefined)
    return stored === undefined ? [] : planUnpinning(view, stored, uses);
  const pinners = pinnedBy.length > 0 ? pinnedBy : usersOf(view, [volume]).map(({ spec }) => spec.Name);
  const tasks = uses
    .filter(({ service }) => stored?.node !== undefined || pinners.includes(service.spec.Name))
    .flatMap((use) => use.tasks)
    .filter((task) => hasUsedHome(task, stored));
  const fields: Partial<Home> = pinnedBy === stored?.pinnedBy ? {} : { pinnedBy };
  if (stored?.node === undefined) {
    const adopted = recordedNode(view, volume, pinners, owner) ?? assignedNode(view, uses, pinners);
    if (adopted !== undefined) fields.node = adopted;
  }
  const isHome = (nodeId: Task['nodeId']): boolean => isNode(view, stored?.node ?? fields.node, nodeId);
  const atHome = tasks.filter(({ nodeId }) => isHome(nodeId));
  if (!stored?.isShared && atHome.some(({ status }) => status.container?.sharedVolumes?.includes(volume)))
    fields.isShared = true;
  // The user has replaced it with a plain volume.
  const running = tasks.filter((task) => isLive(task) && task.status.container !== undefined);
  const present = stored?.isShared && view.nodes.get(running[0]?.nodeId ?? '');
  // Another node creates an empty one by itself, so that counts only if the user has sent the service there.
  const isSent = owner?.spec.TaskTemplate.Placement?.Constraints?.some((each) =>
    /^node\.(id|hostname)\s*==/.test(each),
  );
  if (present && (isSent || isHome(present.id)))
    if (
      running.every(
        ({ nodeId, status }) => nodeId === present.id && !status.container!.sharedVolumes?.includes(volume),
      )
    )
      Object.assign(fields, { isShared: undefined, node: referenceTo(present) });
  if (
    !stored?.hasData &&
    (atHome.length > 0 || locationsOfVolume(view, volume).some(({ node }) => isHome(node.id)))
  )
    fields.hasData = true;
  if (stored === undefined) return [volumeHomes.put({ id: volume, pinnedBy, ...fields })];
  return Object.keys(fields).length === 0 ? [] : [volumeHomes.patch(stored, fields)];
}

/**
 * The home of a volume that had a standby stays, with an empty `pinnedBy`, until its node is known to be up. It also
 * outlasts a drain, or giving up a handover would start the database on an empty volume.
 */
function planUnpinning(view: ClusterView, home: Readonly<VolumeHome>, uses: readonly Use[]): Change[] {
  const { id, node, pinnedBy, version } = home;
  const isWaiting = pinnedBy.length === 0;
  const { status, spec } = (node && resolveNode(view, node)) ?? {};
  const isAway =
    status?.state !== 'ready' ||
    (spec?.Availability === 'drain' && uses.some(({ service }) => !isPerNode(service.spec)));
  const stays = node !== undefined && (hasStandbyOrLease(view, id) || (isWaiting && isAway));
  if (!stays) return [volumeHomes.delete(id, version)];
  return isWaiting ? [] : [volumeHomes.patch(home, { pinnedBy: [] })];
}

/**
 * Returns `known` itself if nothing has changed. Removed services stay on the list until it changes for another reason.
 */
function pinnersOf(view: ClusterView, known: string[], uses: readonly Use[]): string[] {
  const added: string[] = [];
  const removed: string[] = [];
  for (const { service, isCurrent } of uses) {
    const { Name: name } = service.spec;
    if (!known.includes(name) && isCurrent && pinsVolumes(service.spec)) added.push(name);
    if (known.includes(name) && hasUnpinned(service)) removed.push(name);
  }
  if (added.length + removed.length === 0) return known;
  const kept = known.filter((name) => !removed.includes(name) && view.serviceByName(name) !== undefined);
  return [...kept, ...added].sort();
}

/**
 * If a volume already has copies on several nodes, a copy that a service writes to becomes the home. Among those, one
 * beside the volumes of the standby's `owner` comes first.
 */
function recordedNode(
  view: ClusterView,
  volume: string,
  pinnedBy: string[],
  owner: Readonly<Service> | undefined,
): NodeReference | undefined {
  const [near] = [...fixedVolumesOf(owner?.spec.TaskTemplate ?? {}).keys()].flatMap(
    (name) => homeOf(view, name)?.node ?? [],
  );
  const locations = locationsOfVolume(view, volume);
  const writers = locations.filter(({ service }) => {
    const spec = view.serviceByName(service)?.spec;
    // A backup or a migration may have run on an empty copy.
    if (spec === undefined || isJob(spec) || serviceLabels.cron.schedule.isSetOn(spec)) return false;
    return !isPerNode(spec) && fixedVolumesOf(spec.TaskTemplate).get(volume);
  });
  const chosen =
    writers.find(({ node, service }) => near && pinnedBy.includes(service) && isSameNode(view, node, near)) ??
    writers.find(({ service }) => pinnedBy.includes(service)) ??
    writers[0] ??
    locations.find(({ service }) => pinnedBy.includes(service)) ??
    locations.find(({ service }) => view.serviceByName(service) !== undefined) ??
    locations[0];
  return chosen?.node;
}

/**
 * Returns the node of a live task of a service that pins the volume. A task that was placed before the volume was
 * pinned may start there at any moment.
 */
function assignedNode(
  view: ClusterView,
  uses: readonly Use[],
  pinnedBy: string[],
): NodeReference | undefined {
  const task = uses
    .filter(({ service: { spec } }) => pinnedBy.includes(spec.Name))
    .flatMap(({ tasks }) => tasks)
    .find((each) => isLive(each) && isAssigned(each) && !isLost(view, each) && !each.status.volumeFault);
  const node = view.nodes.get(task?.nodeId ?? '');
  return node && referenceTo(node);
}
