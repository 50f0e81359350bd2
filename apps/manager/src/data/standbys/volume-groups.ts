/**
 * Which volumes stay together. A group is stored as the `volumes` of its standbys, and follows the services' mounts only
 * after its home has answered, so it neither splits nor merges while that node is lost. Pure.
 */
import {
  isJob,
  isTerminal,
  memoized,
  serviceLabels,
  settingsOf,
  wantedReplicas,
  type Change,
  type ClusterView,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import {
  dataNodesOf,
  discard,
  droppedVolumesOf,
  fixedVolumesOf,
  isScheduled,
  labelledServices,
  stableVersion,
  standbyIntervalOf,
  standbys,
  usersOf,
} from '#libs/orchestrator';
import { protectedVersionOf } from './stalled-updates.js';
import { localVolumeNames, nodeIdsOf, overlap, storedSetsIn } from './volume-sets.js';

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

const withData = (view: ClusterView, volumes: Iterable<string>): string[] =>
  [...volumes].filter((name) => dataNodesOf(view, name).length > 0).sort();

/** Those of the version that needs the standby, and those that an earlier version still uses. */
export const volumesUsedBy = (view: ClusterView, service: Readonly<Service>): string[] => [
  ...localVolumeNames(view, protectedVersionOf(view, service)),
  ...droppedVolumesOf(view, service),
];

/**
 * The groups that the services' mounts call for: the volumes of a service that asks for a standby, those that other
 * services mount beside them, and so on. A volume on another node never joins.
 */
export const wantedSetsIn = memoized((view: ClusterView): { volumes: string[] }[] => {
  const sets: { volumes: string[] }[] = [];
  for (const owner of labelledServices(view.services)) {
    const own = { volumes: withData(view, volumesUsedBy(view, owner)) };
    if (own.volumes.length === 0 || sets.some((set) => overlap(set, own))) continue;
    const stored = storedSetsIn(view).find((set) => overlap(set, own))?.volumes ?? [];
    const first = own.volumes.find((name) => stored.includes(name)) ?? own.volumes[0]!;
    const [volumes, homes] = [new Set([first]), nodeIdsOf(view, [first])];
    // The loop also visits the volumes that it adds.
    for (const name of volumes)
      for (const used of usersOf(view, [name]).map((user) => volumesUsedBy(view, user)))
        for (const other of used.includes(name) ? used : [])
          if (stored.includes(other) || nodeIdsOf(view, [other]).every((id) => homes.includes(id)))
            volumes.add(other);
    sets.push({ volumes: withData(view, volumes) });
  }
  return sets;
});

/** Stores the group as its services want it. A standby goes with the volumes that it has copied, and ends if none is wanted. */
export function planRegrouped(view: ClusterView, group: { volumes: readonly string[] }): Change[] {
  return [...standbys.rows(view).all()].flatMap((row) => {
    if (row.isDiscarded || !overlap(row, group)) return [];
    const copy = row.copy ?? row.handedOver;
    const wanted = wantedSetsIn(view).find((set) =>
      overlap(set, copy ? { volumes: Object.keys(copy.volumes) } : row),
    );
    if (wanted === undefined) return discard(row, { isLast: true });
    return wanted.volumes.join() === row.volumes.join() ? [] : standbys.patch(row, wanted);
  });
}

/** True until a volume that the services have added is stored. A transfer would leave it behind. */
export const isGrowing = (view: ClusterView, group: { volumes: readonly string[] }): boolean =>
  wantedSetsIn(view).some(
    (set) => overlap(set, group) && set.volumes.some((name) => !group.volumes.includes(name)),
  );

/** The stored groups for which a service still asks, and those that have yet to get their first standby. */
export const groupsIn = memoized((view: ClusterView): VolumeGroup[] => {
  const stored = storedSetsIn(view);
  const fresh = wantedSetsIn(view).filter((wanted) => !stored.some((set) => overlap(set, wanted)));
  return [...stored, ...fresh]
    .flatMap(({ volumes }) => groupOf(view, withData(view, volumes)) ?? [])
    .sort((a, b) => a.volumes[0]!.localeCompare(b.volumes[0]!));
});

function groupOf(view: ClusterView, volumes: string[]): VolumeGroup | undefined {
  const homes = nodeIdsOf(view, volumes);
  // A service that also needs another node cannot start, and must not hold up those that can.
  const users = usersOf(view, volumes).filter((service) => {
    const used = volumesUsedBy(view, service);
    const mayRun =
      standbyIntervalOf(service) < Infinity || nodeIdsOf(view, used).every((id) => homes.includes(id));
    return mayRun && overlap({ volumes: used }, { volumes });
  });
  const owner = labelledServices(view.services).find((service) => users.includes(service));
  if (owner === undefined) return undefined;
  const limits = users
    .map(({ spec }) => settingsOf(spec).standby)
    .flatMap(({ failover, maxLossMs }) => (failover === 'auto' ? maxLossMs : []));
  const keptManualBy = users.find(({ spec }) => forbidsFailover(spec))?.spec.Name;
  return {
    volumes,
    services: [...new Set([owner, ...users])]
      .filter((service) => !isFinished(view, service))
      .map((service) => protectedVersionOf(view, service)),
    owner,
    intervalMs: standbyIntervalOf(owner),
    maxPauseMs: settingsOf(owner.spec).backup.maxPauseMs,
    ...(limits.length > 0 && (keptManualBy ? { keptManualBy } : { maxLossMs: Math.min(...limits) })),
  };
}
