/** Plans the effects of a deployment on volumes and host paths. */
import {
  becomesExclusive,
  firstFilesDirectory,
  formerName,
  isJob,
  secondWriterWarning,
  serviceLabels,
  type ServiceSpec,
} from '#libs/model';
import { ComposeError } from '../contract.js';
import { byText } from '../convert/field.js';
import {
  isPerNode,
  mountedDataOf,
  replicasMaxOf,
  sharableDataOf,
  type ServiceData,
} from '../convert/service-data.js';
import type { StackService } from '../convert/stack.js';
import { isActive, type ClusterState, type LiveService } from './cluster.js';
import type { ServicePlan } from './service-plan.js';
import type { SpecChange } from './sites.js';

export interface DataPlan extends Pick<ServiceData, 'kind' | 'name'> {
  /**
   * `new`: no service has used the volume yet. `found`: like `new`, but `nodes` already have files in it. `missing`:
   * its node no longer has it. `node-removed`: its node has left the cluster. `unmounted`: no service of the project
   * mounts it any more.
   */
  state: 'kept' | 'new' | 'found' | 'missing' | 'node-removed' | 'unmounted';
  /** A node that could not be asked may have files in this new volume, or the next image may lack this `VOLUME`. */
  isUnchecked?: boolean;
  /** The service returns to a mode whose anonymous volumes a failed deployment has left. */
  isRevived?: boolean;
  /** Those of `nodes` on which its services get no task. */
  leftNodes?: string[];
  /** For a volume without its data: a backup that has the data, and the command that restores it. */
  backup?: { description: string; command: string };
  /** For a volume without its data: the node of its standby, and the command that promotes it. */
  standby?: { node: string; command: string; warning?: string };
  /** Host names, where they are known. */
  nodes: string[];
  /** Tasks on different nodes see different files. */
  isPerNode: boolean;
  /** While the volume is new, files of the project are copied into it. */
  hasFirstFiles: boolean;
  services: string[];
}

/** The service `by` is about to write data that a service removed from the project is still writing. */
export interface Takeover {
  data: string;
  by: StackService;
}

/** `departed`: the services that have left the project. */
export function planData(
  services: readonly ServicePlan[],
  departed: readonly LiveService[],
  cluster: ClusterState,
): DataPlan[] {
  const before = usersByData(
    [...services.flatMap(({ live }) => live ?? []), ...departed].map(({ Spec }) => Spec),
    cluster,
  );
  const after = usersByData(
    services.map(({ spec }) => spec),
    cluster,
  );
  const known = new Map(cluster.volumes?.map(({ name, nodes }) => [name, nodes]));
  // These services get new anonymous volumes: a recreated service has a new ID, which the volumes are tied to, and a
  // job or scheduled service gets new ones for each run.
  const afresh = new Set(
    services.flatMap(({ action, spec }) =>
      action === 'recreate' || isJob(spec) || serviceLabels.cron.schedule.isSetOn(spec) ? spec : [],
    ),
  );
  return [...new Map([...before, ...after])]
    .flatMap(([name, { kind, users }]): DataPlan[] => {
      const isSpread = users.some((spec) =>
        kind === 'host-path'
          ? replicasMaxOf(spec) > 1 || isPerNode(spec)
          : kind === 'volume' && isPerNode(spec),
      );
      const data = {
        kind,
        name,
        nodes: known.get(name) ?? (kind === 'shared' ? [] : nodesOf(before.get(name)?.users ?? [], cluster)),
        hasFirstFiles: users.some((spec) => hasFirstFiles(spec, name)),
        isPerNode: isSpread,
        services: users.map(({ Name }) => Name),
      };
      if (!after.has(name)) return [{ ...data, state: 'unmounted' }];
      if (kind === 'anonymous' && users.some((spec) => afresh.has(spec))) {
        const isRevived = users.some((spec) =>
          cluster.services.some(({ Spec }) => Spec.Name === formerNameOf(spec)),
        );
        return [{ ...data, state: 'new', ...(isRevived && { isRevived }) }];
      }
      return [{ ...data, state: known.has(name) || before.has(name) ? 'kept' : 'new' }];
    })
    .sort(byText(({ name }) => name));
}

const formerNameOf = ({ Name, Mode }: ServiceSpec): string =>
  formerName(Name, Mode?.Global ? 'global' : 'replicated');

function nodesOf(specs: readonly ServiceSpec[], { services, tasks, hostnames }: ClusterState): string[] {
  const ids = new Set(services.filter(({ Spec }) => specs.includes(Spec)).map(({ ID }) => ID));
  const running = tasks
    .filter(({ ServiceID, Status }) => ids.has(ServiceID) && Status.State === 'running')
    .filter(isActive);
  return [...new Set(running.flatMap(({ NodeID = '' }) => hostnames?.get(NodeID) ?? []))].sort();
}

function hasFirstFiles({ TaskTemplate }: ServiceSpec, volume: string): boolean {
  const { Secrets = [], Configs = [] } = TaskTemplate.ContainerSpec ?? {};
  return [...Secrets, ...Configs].some(({ File }) =>
    File?.Name?.startsWith(`${firstFilesDirectory}/${volume}/`),
  );
}

/** Returns one entry for all of an image's `VOLUME` directories, because no spec has their paths. */
function imageVolumesOf(spec: ServiceSpec, { services, withAnonymousVolumes }: ClusterState): ServiceData[] {
  const live =
    withAnonymousVolumes?.includes(spec.Name) && services.find(({ Spec }) => Spec.Name === spec.Name)?.Spec;
  if (!live || mountedDataOf(live).some(({ kind }) => kind === 'anonymous')) return [];
  return [
    { kind: 'anonymous', name: `${spec.Name}:VOLUME`, isWritable: true, subpath: '/', isExclusive: false },
  ];
}

function usersByData(
  specs: readonly ServiceSpec[],
  cluster: ClusterState,
): Map<string, { kind: ServiceData['kind']; users: ServiceSpec[] }> {
  const found = new Map<string, { kind: ServiceData['kind']; users: ServiceSpec[] }>();
  for (const spec of specs) {
    for (const { kind, name, isWritable } of [...mountedDataOf(spec), ...imageVolumesOf(spec, cluster)]) {
      if (kind === 'host-path' && !isWritable) continue;
      found.set(name, { kind, users: [...new Set(found.get(name)?.users).add(spec)] });
    }
  }
  return found;
}

/**
 * Finds a service that would start writing the departed service's data. Services that already write to that data do not
 * count, because they share it on purpose.
 */
export function findTakeover(
  departed: LiveService,
  services: readonly ServicePlan[],
  { tasks }: ClusterState,
): Takeover | undefined {
  const { ID, Spec } = departed;
  const mayStart = departed.isScheduled || (!isJob(Spec) && replicasMaxOf(Spec) > 0);
  if (!mayStart && !tasks.some((task) => task.ServiceID === ID && isActive(task))) return undefined;
  for (const { name } of mountedDataOf(Spec).filter(({ isWritable }) => isWritable)) {
    const next = services.findLast((each) => startsWriting(each, name));
    if (next !== undefined) return { data: name, by: next.service };
  }
  return undefined;
}

/**
 * Throws if the volume has different copies on several nodes. The new service would get the copy on the volume's home
 * node, which may not be the one that its predecessor wrote.
 */
export function refuseSplitTakeover({ data: name, by }: Takeover, { volumes }: ClusterState): void {
  const nodes = volumes?.find((volume) => volume.name === name)?.nodes ?? [];
  if (nodes.length < 2 || isPerNode(by.spec)) return;
  throw new ComposeError(
    by.at,
    `service ${by.key} takes over volume ${name}, which has different files on ${nodes.join(' and ')}. Nothing was changed. Choose one copy first: "enxame status" shows how`,
  );
}

/**
 * A service that takes over data from another service of the project is deployed after that service, unless that
 * service depends on it.
 */
export function withHandovers(services: readonly ServicePlan[]): ServicePlan[] {
  const after = new Map(services.map(({ service }) => [service.key, [...service.after]]));
  for (const { service: giver, spec, live } of services) {
    const given = (live ? mountedDataOf(live.Spec) : []).filter(
      ({ name }) => writes(live?.Spec, name) && !writes(spec, name),
    );
    if (given.length === 0) continue;
    const earlier = new Set([giver.key]);
    for (const key of earlier) for (const each of after.get(key) ?? []) earlier.add(each.key);
    for (const taker of services) {
      if (!earlier.has(taker.service.key) && given.some(({ name }) => startsWriting(taker, name)))
        after.get(taker.service.key)?.push({ key: giver.key, isRequired: true });
    }
  }
  return services.map((each) => ({
    ...each,
    service: { ...each.service, after: after.get(each.service.key) ?? [] },
  }));
}

/** The cluster's warnings about a service, without those about volumes that the project shares on purpose. */
export function unexpectedWarnings(
  { data }: { data: readonly DataPlan[] },
  second: string,
  warnings: readonly string[],
): string[] {
  return warnings.filter(
    (warning) =>
      !data.some(({ name: volume, services }) =>
        services.some((first) => warning === secondWriterWarning({ volume, first, second })),
      ),
  );
}

function startsWriting({ spec, live }: ServicePlan, data: string): boolean {
  return writes(spec, data) && !writes(live?.Spec, data);
}

/** True if one service declares its volumes exclusive from now on, and the other gives up one that they have shared. */
export function claimsVolume({ before, after }: SpecChange, giver: SpecChange): boolean {
  if (!after || !becomesExclusive(before, after)) return false;
  return sharableDataOf(after).some(
    ({ name, isExclusive }) =>
      isExclusive && writes(after, name) && writes(giver.before, name) && !writes(giver.after, name),
  );
}

export function writes(spec: ServiceSpec | undefined, data: string): boolean {
  if (spec === undefined || (replicasMaxOf(spec) === 0 && !serviceLabels.cron.schedule.isSetOn(spec)))
    return false;
  return mountedDataOf(spec).some(
    ({ name, isWritable }) =>
      isWritable && (`${data}/`.startsWith(`${name}/`) || name.startsWith(`${data}/`)),
  );
}
