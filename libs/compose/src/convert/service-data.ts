/** The data that a service mounts, and the labels that keep its tasks with that data. */
import {
  isExclusiveMount,
  scaleRangeOf,
  serviceLabels,
  settingsOf,
  type Mount,
  type ServiceSpec,
} from '#libs/model';
import { posix } from 'node:path';
import type { StackService } from './stack.js';

const volumesLabel = serviceLabels.volumes.policy.name;
const togetherLabel = serviceLabels.volumes.together.name;

/** System paths, which exist on every machine and hold no service data. */
const systemPath = /^\/(dev|proc|sys|run|var\/run|lib\/modules|etc\/localtime|etc\/timezone)(\/|$)|\.sock$/;

export interface ServiceData {
  /**
   * `volume`: a directory on a node's disk. `template`: a name with placeholders, which yields one volume per expanded
   * name. `shared`: NFS or a plugin.
   */
  kind: 'volume' | 'template' | 'shared' | 'anonymous' | 'host-path';
  /** A volume's name, a host path, or `SERVICE:TARGET` for an anonymous volume. */
  name: string;
  isWritable: boolean;
  /** The directory in the volume, with a slash at both ends. */
  subpath: string;
  /** This service must be its only writer. */
  isExclusive: boolean;
}

export function mountedDataOf(spec: ServiceSpec): ServiceData[] {
  const { Name, TaskTemplate } = spec;
  return (TaskTemplate.ContainerSpec?.Mounts ?? []).flatMap((mount) => {
    const data = identify(mount, Name);
    const subpath = posix.join('/', mount.VolumeOptions?.Subpath ?? '', '/');
    const isExclusive = isExclusiveMount(spec, mount);
    return data === undefined ? [] : { ...data, isWritable: mount.ReadOnly !== true, subpath, isExclusive };
  });
}

/** What the service writes to, and another task can mount by the same name. */
export function sharableDataOf(spec: ServiceSpec): ServiceData[] {
  return mountedDataOf(spec).filter(
    ({ kind, name, isWritable }) => isWritable && kind !== 'anonymous' && !name.includes('{{'),
  );
}

export const isExclusiveData = (spec: ServiceSpec, name: string): boolean =>
  sharableDataOf(spec).some((data) => data.name === name && data.isExclusive);

/** The names of the data in which both mount the same directory for writing, although one must have it to itself. */
export function contestedDataOf(one: ServiceSpec, other: ServiceSpec): string[] {
  const isContested = (a: ServiceData, b: ServiceData): boolean =>
    a.name === b.name &&
    (a.isExclusive || b.isExclusive) &&
    (a.subpath.startsWith(b.subpath) || b.subpath.startsWith(a.subpath));
  const others = sharableDataOf(other);
  return sharableDataOf(one).flatMap((a) => (others.some((b) => isContested(a, b)) ? a.name : []));
}

function identify(
  { Type, Source, Target, VolumeOptions }: Mount,
  service: string,
): Pick<ServiceData, 'kind' | 'name'> | undefined {
  const driver = VolumeOptions?.DriverConfig;
  const { type, device, o = '' } = driver?.Options ?? {};
  const path = Type === 'bind' ? Source : /(^|,)r?bind(,|$)/.test(o) ? device : undefined;
  if (path !== undefined)
    return systemPath.test(path) ? undefined : { kind: 'host-path', name: posix.resolve('/', path) };
  if (Type !== 'volume' || type === 'tmpfs') return undefined;
  if (!Source) return { kind: 'anonymous', name: `${service}:${Target}` };
  if ((driver?.Name || 'local') !== 'local' || device) return { kind: 'shared', name: Source };
  return { kind: Source.includes('{{') ? 'template' : 'volume', name: Source };
}

/** The most tasks that can run at once. */
export function replicasMaxOf(spec: ServiceSpec): number {
  const { Replicated, ReplicatedJob } = spec.Mode ?? {};
  return (
    (Replicated && (scaleRangeOf(spec)?.max ?? Replicated.Replicas)) ??
    ReplicatedJob?.MaxConcurrent ??
    Infinity
  );
}

export function isPerNode(spec: ServiceSpec): boolean {
  return settingsOf(spec).volumes.policy === 'per-node';
}

/**
 * Returns the label that pins the service's data to one node, or sets `per-node` if the service must run on several
 * nodes. A label that the user wrote is kept.
 */
export function pinLabelOf(spec: ServiceSpec): Record<string, string> {
  const own = spec.Labels?.[volumesLabel];
  if (own !== undefined) return { [volumesLabel]: own };
  const [data, replicas] = [mountedDataOf(spec), replicasMaxOf(spec)];
  if (data.some(({ kind }) => kind === 'volume')) {
    const needsSeveralNodes =
      replicas === Infinity || replicas > (spec.TaskTemplate.Placement?.MaxReplicas ?? Infinity);
    return { [volumesLabel]: needsSeveralNodes ? 'per-node' : 'pinned' };
  }
  return replicas <= 1 && data.some(({ kind, isWritable }) => kind === 'host-path' && isWritable)
    ? { [volumesLabel]: 'pinned' }
    : {};
}

/**
 * Labels each service with the volumes that must be on the same node as its own. Services are created one by one, so if
 * a backup service mounts the volumes of two others, the cluster must learn that before it places those two.
 */
export function withVolumeGroups(services: readonly StackService[]): StackService[] {
  const pinnedBy = ({ spec }: StackService): string[] =>
    isPerNode(spec) ? [] : mountedDataOf(spec).flatMap(({ kind, name }) => (kind === 'volume' ? name : []));
  const groups = new Map<string | undefined, ReadonlySet<string>>();
  for (const service of services) {
    const group = new Set(pinnedBy(service).flatMap((name) => [...(groups.get(name) ?? [name])]));
    for (const name of group) groups.set(name, group);
  }
  return services.map((service) => {
    const own = pinnedBy(service);
    const group = [...(groups.get(own[0]) ?? [])].sort();
    if (group.every((name) => own.includes(name))) return service;
    return {
      ...service,
      spec: { ...service.spec, Labels: { [togetherLabel]: group.join(), ...service.spec.Labels } },
    };
  });
}
