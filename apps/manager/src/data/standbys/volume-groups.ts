/** Which volumes get a standby together, and whether their node can send them now. Pure. */
import {
  describeLoss,
  isJob,
  isTerminal,
  isWanted,
  memoized,
  serviceLabels,
  settingsOf,
  wantedReplicas,
  type ClusterView,
  type Node,
  type Service,
  type ServiceSpec,
  type VolumeLoss,
} from '#libs/model';
import {
  dataNodesOf,
  distinctNodes,
  droppedVolumesOf,
  fixedVolumesOf,
  hasTasksToStop,
  heldServices,
  isLostVolume,
  isScheduled,
  labelledServices,
  recordedLossOf,
  resolveNode,
  stableVersion,
  standbyIntervalOf,
  usersOf,
  volumeLocks,
  volumeOperations,
  type NodeReference,
} from '#libs/orchestrator';
import { isForJob } from '../../releases/deployments/deployment-table.js';
import { sharedVolumesOf } from '../volume-backups/backup-sources.js';
import { protectedVersionOf } from './stalled-updates.js';
import { formerHomesOf, homesOf, isStraddling, strayVolumesOf } from './stray-volumes.js';

export { labelledServices, usersOf };

/** Volumes that must be on one node, because services mount them together. */
export interface VolumeGroup {
  /** Sorted. Only those that have held data. */
  volumes: string[];
  /** Those that need a node, in the versions that would run there. */
  services: Readonly<Service>[];
  /** The service with the shortest interval, whose settings count. */
  owner: Readonly<Service>;
  intervalMs: number;
  maxPauseMs: number;
  /** Set if a service asks for an automatic failover, and none forbids it. The lowest limit counts. */
  maxLossMs?: number;
  /** The service whose `enxame.failover=manual` overrules another's `auto`, because a failover loses its writes too. */
  keptManualBy?: string;
}

export const forbidsFailover = (spec: ServiceSpec): boolean =>
  serviceLabels.standby.failover.isSetOn(spec) && settingsOf(spec).standby.failover === 'manual';

export function localVolumeNames(view: ClusterView, service: Readonly<Service>): string[] {
  const shared = sharedVolumesOf(view, service);
  return [...fixedVolumesOf(service.spec.TaskTemplate).keys()].filter((name) => !shared.includes(name));
}

/** True for a job, or a service used as one, that has ended and will not run again by itself. */
export function isFinished(view: ClusterView, service: Readonly<Service>): boolean {
  if (standbyIntervalOf(service) < Infinity || isScheduled(view, service)) return false;
  const restarts = (service.spec.TaskTemplate.RestartPolicy?.Condition ?? 'any') === 'any';
  if (restarts && !isJob(service.spec)) return false;
  const tasks = view.tasksOfService(service.id);
  return (
    tasks.every(({ status }) => isTerminal(status.state)) &&
    tasks.some(({ status }) => isJob(service.spec) || status.state === 'complete')
  );
}

/** The services without which a failover is of no use. A job, a reader, or one that is stopped or never ran must not keep those down. */
export function mainServicesOf(
  view: ClusterView,
  { services, volumes }: Pick<VolumeGroup, 'services' | 'volumes'>,
): Readonly<Service>[] {
  const proven = services.filter((service) => stableVersion(service) !== undefined);
  const main = proven.filter(
    (service) =>
      !isJob(service.spec) &&
      !isScheduled(view, service) &&
      wantedReplicas(service) !== 0 &&
      volumes.some((name) => fixedVolumesOf(service.spec.TaskTemplate).get(name)),
  );
  const askers = services.filter((service) => standbyIntervalOf(service) < Infinity);
  return askers.some((service) => main.includes(service)) ? main : [...new Set([...askers, ...main])];
}

export function groupsOf(view: ClusterView): VolumeGroup[] {
  const groups: VolumeGroup[] = [];
  const seen = new Set<Readonly<Service>>();
  const isHomeless = (each: Readonly<Service>): boolean =>
    isStraddling(view, each) && homesOf(view, each).length > 1;
  const owners = labelledServices(view.services);
  for (const owner of new Set([...owners.filter((each) => !isHomeless(each)), ...owners])) {
    if (seen.has(owner)) continue;
    const [users, names, homes] = [
      new Set([owner]),
      new Set<string>(),
      homesOf(view, protectedVersionOf(view, owner)),
    ];
    const services: Readonly<Service>[] = [];
    for (const service of users) {
      const stray = strayVolumesOf(view, service, homes);
      if (
        stray.length === 0 ||
        service === owner ||
        formerHomesOf(view, service).some((id) => homes.includes(id))
      ) {
        seen.add(service);
        services.push(service);
      }
      const own = localVolumeNames(view, protectedVersionOf(view, service)).filter(
        (name) => !stray.includes(name),
      );
      for (const name of droppedVolumesOf(view, service))
        if (homes.length === 0 || dataNodesOf(view, name).every(({ id }) => homes.includes(id)))
          own.push(name);
      for (const name of own) names.add(name);
      for (const other of usersOf(view, own)) {
        const version = protectedVersionOf(view, other);
        if (version === other || localVolumeNames(view, version).some((name) => own.includes(name)))
          users.add(other);
      }
    }
    const volumes = [...names].filter((name) => dataNodesOf(view, name).length > 0).sort();
    if (groups.some((group) => overlap(group, { volumes }))) continue;
    const members = services
      .filter((service) => !isFinished(view, service))
      .map((service) => protectedVersionOf(view, service));
    const { maxPauseMs } = settingsOf(owner.spec).backup;
    const limits = services
      .map(({ spec }) => settingsOf(spec).standby)
      .flatMap(({ failover, maxLossMs }) => (failover === 'auto' ? maxLossMs : []));
    const keptManualBy = services.find(({ spec }) => forbidsFailover(spec))?.spec.Name;
    const settings = {
      intervalMs: standbyIntervalOf(owner),
      maxPauseMs,
      ...(limits.length > 0 && (keptManualBy ? { keptManualBy } : { maxLossMs: Math.min(...limits) })),
    };
    if (volumes.length > 0) groups.push({ volumes, services: members, owner, ...settings });
  }
  return groups;
}

export const groupsIn = memoized(groupsOf);

export const overlap = (a: { volumes: readonly string[] }, b: { volumes: readonly string[] }): boolean =>
  a.volumes.some((name) => b.volumes.includes(name));

export const isUp = (node: Readonly<Node> | undefined): node is Readonly<Node> =>
  node?.status.state === 'ready';

/** True for five minutes after a node has announced its reboot. */
export const isRebooting = (view: ClusterView, node: NodeReference): boolean =>
  resolveNode(view, node)?.status.stopping === 'reboot';

export type Source =
  | { state: 'usable'; home: NodeReference; node: Readonly<Node> }
  /** `down`: the node is down or has left. `missing`: it is up, but has lost the data. `busy`: this ends by itself. */
  | { state: 'down' | 'busy'; home: NodeReference; reason: string }
  | { state: 'missing'; home: NodeReference; reason: string; loss: VolumeLoss }
  | { state: 'unclear'; home?: undefined; reason: string };

export function sourceOf(view: ClusterView, volumes: readonly string[]): Source {
  const [home, other] = distinctNodes(
    view,
    volumes.flatMap((name) => dataNodesOf(view, name)),
  );
  if (home === undefined) return { state: 'unclear', reason: 'the cluster has no record of its node' };
  if (other !== undefined)
    return {
      state: 'unclear',
      reason: `its services have data on both ${home.hostname} and ${other.hostname}`,
    };
  const node = resolveNode(view, home);
  if (node === undefined || node.status.state === 'down')
    return {
      state: 'down',
      home,
      reason: `node ${home.hostname} ${node ? 'is down' : 'has left the cluster'}`,
    };
  if (node.status.state !== 'ready')
    return { state: 'busy', home, reason: `node ${home.hostname} is reconnecting` };
  for (const name of volumes) {
    const lock = volumeLocks.rows(view).get(name);
    // Wait for a restore or an import: it replaces volumes one by one, so a round could copy a mix of old and new data.
    // That begins only once the tasks have stopped, and they write until then.
    if (
      lock?.stopsTasksOn !== undefined &&
      lock.operation !== 'promotion' &&
      !hasTasksToStop(view, name, node.id)
    )
      return { state: 'busy', home, reason: `volume ${name} is being ${volumeOperations[lock.operation]}` };
  }
  // A stack's undo gives up its locks when the leader changes, perhaps with only some volumes replaced.
  const holds = usersOf(view, volumes).flatMap(({ id }) => heldServices.rows(view).get(id) ?? []);
  if (holds.some((hold) => !hold.allowsCurrent && !isForJob(view, hold)))
    return { state: 'busy', home, reason: "an undo is replacing its stack's data" };
  const faults = usersOf(view, volumes)
    .flatMap(({ id }) => view.tasksOfService(id))
    .flatMap((task) => (isWanted(task) && task.nodeId === node.id ? (task.status.volumeFault ?? []) : []));
  const moved = faults.find(({ movedTo }) => movedTo !== undefined);
  if (moved !== undefined)
    return { state: 'unclear', reason: `${home.hostname} has only an old copy of volume ${moved.volume}` };
  const missing = volumes.find(
    (name) => isLostVolume(view, name) || faults.some(({ volume }) => volume === name),
  );
  const recorded = recordedLossOf(view, volumes, home)?.loss;
  // A round knows more about a disk than a task does.
  const isOfDisk = recorded?.how === 'disk-failed' || recorded?.how === 'unmounted';
  const loss: VolumeLoss | undefined =
    missing === undefined || isOfDisk
      ? recorded
      : { volume: missing, hostname: home.hostname, how: 'missing' };
  return loss
    ? { state: 'missing', home, loss, reason: describeLoss(loss) }
    : { state: 'usable', home, node };
}
