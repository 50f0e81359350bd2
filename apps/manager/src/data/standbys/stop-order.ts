/** Orders the stops of a handover, so that the database does not stay down while a slow task exits. Pure. */
import { isTerminal, type ClusterView, type Service, type ServiceId, type ServiceSpec } from '#libs/model';
import { dataMountsOf, fixedVolumesOf, standbyIntervalOf, type NodeReference } from '#libs/orchestrator';
import type { VolumeGroup } from './volume-groups.js';

const usualGraceMs = 10_000;

export const graceMsOf = ({ TaskTemplate }: ServiceSpec): number =>
  (TaskTemplate.ContainerSpec?.StopGracePeriod ?? usualGraceMs * 1e6) / 1e6;

export const hasWritableMount = ({ ContainerSpec }: ServiceSpec['TaskTemplate']): boolean =>
  (ContainerSpec?.Mounts ?? []).some(({ Type, ReadOnly }) => Type !== 'tmpfs' && !ReadOnly);

/**
 * For each step of a handover's stop but the last, the services that run on. Writers that ask for the standby stop
 * after the others, and in both parts those with a long grace period go first.
 */
export function sparedByStep({ services, volumes }: VolumeGroup): ServiceId[][] {
  const isDatabase = (each: Readonly<Service>): boolean =>
    standbyIntervalOf(each) < Infinity &&
    volumes.some((name) => fixedVolumesOf(each.spec.TaskTemplate).get(name));
  const rankOf = (each: Readonly<Service>): number =>
    2 * Number(isDatabase(each)) + Number(graceMsOf(each.spec) <= usualGraceMs);
  return [...new Set(services.map(rankOf))]
    .sort((a, b) => a - b)
    .slice(0, -1)
    .map((rank) => services.flatMap((each) => (rankOf(each) > rank ? each.id : [])));
}

/** True while a task with one of the volumes may still save data, there or anywhere else. */
export const hasWriterOn = (view: ClusterView, volumes: readonly string[], { id }: NodeReference): boolean =>
  view
    .tasksOfNode(id)
    .some(
      (task) =>
        !isTerminal(task.status.state) &&
        dataMountsOf(view, task).some(({ localVolume = '' }) => volumes.includes(localVolume)) &&
        (task.status.container?.hasAnonymousVolumes === true ||
          hasWritableMount(view.revisions.get(task.revisionId)!.taskTemplate)),
    );
