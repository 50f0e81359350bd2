/**
 * Volumes that are connected through services with a backup schedule are backed up at one instant. Otherwise the latest
 * backup of a shared volume would match the other volumes of only one of its services. Pure.
 */
import { serviceLabels, settingsOf, type ClusterView, type Service, type ServiceSpec } from '#libs/model';
import { dataNodesOf, isLostVolume, isOnlyOn, servicesMounting } from '#libs/orchestrator';
import { volumeSetsOf, type setWith } from './backup-sources.js';

export type BackupSet = ReturnType<typeof setWith>;

const makesDumps = (spec: Readonly<ServiceSpec> | undefined): boolean =>
  settingsOf(spec ?? {}).backup.command !== undefined;

/** The services that back up this volume's files on a schedule. */
function copiersOf(view: ClusterView, volume: string): Readonly<Service>[] {
  return servicesMounting(view, volume).filter(
    ({ spec }) => settingsOf(spec).backup.schedule !== undefined && !makesDumps(spec),
  );
}

/**
 * Appends the connected volumes to a service's own. A dump is always taken alone. Another service's volumes join only
 * if all of them have data on the same node, so that a service that cannot run does not stop the others' backups.
 */
export function withConnected(view: ClusterView, own: BackupSet): BackupSet {
  const [node] = dataNodesOf(view, own.volumes[0]!);
  if (node === undefined || makesDumps(view.serviceByName(own.service ?? '')?.spec)) return own;
  const isHere = (volume: string): boolean => !isLostVolume(view, volume) && isOnlyOn(view, volume, node);
  const volumes = new Set(own.volumes);
  const setsOf = new Map<Readonly<Service>, string[][]>();
  // The loop also visits the volumes that it adds.
  for (const volume of volumes)
    for (const service of copiersOf(view, volume)) {
      if (!setsOf.has(service)) setsOf.set(service, volumeSetsOf(view, service));
      for (const set of setsOf.get(service)!)
        if (set.includes(volume) && set.every(isHere)) for (const name of set) volumes.add(name);
    }
  return { ...own, volumes: [...volumes] };
}

/** The service that a backup was requested for, and then the others whose schedules cover its volumes. */
export function servicesOf(view: ClusterView, { volumes, service = '' }: BackupSet): Readonly<Service>[] {
  const own = view.serviceByName(service);
  const others = makesDumps(own?.spec) ? [] : volumes.flatMap((name) => copiersOf(view, name));
  return [...new Set([...(own ? [own] : []), ...others])];
}

/** The service whose name and image are recorded with the backup of this volume. */
export function ownerOf(view: ClusterView, set: BackupSet, volume: string): Readonly<Service> | undefined {
  const [users, services] = [servicesMounting(view, volume), servicesOf(view, set)];
  return services.find((service) => users.includes(service)) ?? services[0];
}

/** All of the services are paused together, so the lowest limit that any of them has set applies. */
export function maxPauseMsOf(view: ClusterView, set: BackupSet): number {
  const limits = servicesOf(view, set).flatMap(({ spec }) =>
    serviceLabels.backup.maxPauseMs.isSetOn(spec) ? settingsOf(spec).backup.maxPauseMs : [],
  );
  return limits.length > 0 ? Math.min(...limits) : settingsOf({}).backup.maxPauseMs;
}

/** The other services whose scheduled backups go to this volume, each with whether it stores dumps there. */
export function otherBackersOf(
  view: ClusterView,
  volume: string,
  name: string,
): { service: string; isDump: boolean }[] {
  return servicesMounting(view, volume)
    .filter(({ spec }) => spec.Name !== name && settingsOf(spec).backup.schedule !== undefined)
    .filter((service) => volumeSetsOf(view, service).flat().includes(volume))
    .map(({ spec }) => ({ service: spec.Name, isDump: makesDumps(spec) }));
}
