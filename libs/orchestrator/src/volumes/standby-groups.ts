/** Which services and volumes a standby ties together. */
import { isCommandRun, memoized, settingsOf, type ClusterView, type Service } from '#libs/model';
import { fixedVolumesOf } from '../task-data.js';
import { isPerNode } from './pins.js';
import { droppedVolumesOf } from './serving-versions.js';
import { volumeHomes } from './tables.js';
import { servicesAffectedBy, servicesMounting } from './volume-users.js';

export const standbyIntervalOf = ({ spec }: Readonly<Service>): number =>
  settingsOf(spec).standby.intervalMs ?? Infinity;

const followsHomes = ({ spec }: Readonly<Service>): boolean => !isPerNode(spec) && !isCommandRun(spec);

/** The services that ask for a standby, the shortest interval first. */
export const labelledServices = memoized((services: ClusterView['services']) =>
  [...services.all()]
    .filter((service) => standbyIntervalOf(service) < Infinity && followsHomes(service))
    .sort((a, b) => standbyIntervalOf(a) - standbyIntervalOf(b) || (a.spec.Name < b.spec.Name ? -1 : 1)),
);

const servicesDropping = (view: ClusterView, volume: string): Readonly<Service>[] =>
  [...new Set(servicesAffectedBy(view, volume))]
    .flatMap((id) => view.services.get(id) ?? [])
    .filter((service) => droppedVolumesOf(view, service).includes(volume));

export const usersOf = (view: ClusterView, volumes: readonly string[]): Readonly<Service>[] =>
  [
    ...new Set(volumes.flatMap((name) => [...servicesMounting(view, name), ...servicesDropping(view, name)])),
  ].filter(followsHomes);

/**
 * The volumes of the services that ask for a standby, those that other services mount beside them, and so on. Each is
 * given with the service that asks. All of them are pinned, because they are copied and promoted as one.
 */
export const standbyOwners = memoized((view: ClusterView): ReadonlyMap<string, Readonly<Service>> => {
  const owners = new Map<string, Readonly<Service>>();
  for (const owner of labelledServices(view.services)) {
    const services = new Set([owner]);
    // The loop also visits the services that it adds.
    for (const service of services)
      for (const name of [
        ...fixedVolumesOf(service.spec.TaskTemplate).keys(),
        ...droppedVolumesOf(view, service),
      ]) {
        if (owners.has(name)) continue;
        owners.set(name, owner);
        if (!volumeHomes.rows(view).get(name)?.isShared)
          for (const user of usersOf(view, [name])) services.add(user);
      }
  }
  return owners;
});
