/** Finds the services that mount a volume, including those that have no tasks. */
import { memoized, type ClusterView, type Revision, type Service, type ServiceId } from '#libs/model';
import { fixedVolumesOf, hasTemplatedMounts, mayHaveData } from '../task-data.js';
import { locationsOfVolume } from './tables.js';

/** Built on demand, and kept until a revision is added or removed. */
const indexOf = memoized((revisions: ClusterView['revisions']) => {
  const byVolume = new Map<string, Readonly<Revision>[]>();
  const templated: Readonly<Revision>[] = [];
  for (const revision of revisions.all()) {
    if (!mayHaveData(revision)) continue;
    if (hasTemplatedMounts(revision.taskTemplate)) templated.push(revision);
    for (const volume of fixedVolumesOf(revision.taskTemplate).keys()) {
      if (!byVolume.has(volume)) byVolume.set(volume, []);
      byVolume.get(volume)!.push(revision);
    }
  }
  return { byVolume, templated };
});

/** The services whose current spec mounts the volume. A name with a template counts once a replica has used it. */
export function servicesMounting(view: ClusterView, volume: string): Readonly<Service>[] {
  const found = new Set<Readonly<Service>>();
  for (const { id, serviceId } of indexOf(view.revisions).byVolume.get(volume) ?? []) {
    const service = view.services.get(serviceId);
    if (service?.revisionId === id) found.add(service);
  }
  for (const location of locationsOfVolume(view, volume)) {
    const service = view.serviceByName(location.service);
    if (service !== undefined && hasTemplatedMounts(service.spec.TaskTemplate)) found.add(service);
  }
  return [...found].sort((a, b) => (a.spec.Name < b.spec.Name ? -1 : 1));
}

/** Every service that may have a task with the volume, also one of an earlier revision. */
export function servicesAffectedBy(view: ClusterView, volume: string): ServiceId[] {
  const { byVolume, templated } = indexOf(view.revisions);
  return [...(byVolume.get(volume) ?? []), ...templated].map(({ serviceId }) => serviceId);
}
