/** What a service's spec says about its volumes. */
import {
  isExclusive,
  scaleRangeOf,
  settingsOf,
  stackLabel,
  type Service,
  type ServiceSpec,
  type Task,
} from '#libs/model';

/**
 * Whether the labels pin the service's volumes. The standby label does so by default, because a standby copies one
 * node's directory.
 */
export function hasPinLabel(spec: Readonly<ServiceSpec> | undefined): boolean {
  if (spec === undefined) return false;
  const { volumes, standby } = settingsOf(spec);
  return volumes.policy === undefined ? standby.intervalMs !== undefined : volumes.policy === 'pinned';
}

/** True for a service that wants a separate directory on each node, even of a volume that another service pins. */
export function isPerNode(spec: Readonly<ServiceSpec> | undefined): boolean {
  return spec !== undefined && settingsOf(spec).volumes.policy === 'per-node';
}

/** True if the task must stop before its successor gets its anonymous volumes, whatever the update order. */
export function holdsExclusiveVolumes(spec: Readonly<ServiceSpec>, task: Readonly<Task>): boolean {
  return task.status.container?.hasAnonymousVolumes === true && isExclusive(spec);
}

/** True if the user has chosen that a task runs beside its successor. */
export function allowsOverlap(spec: Readonly<ServiceSpec>): boolean {
  return spec.UpdateConfig?.Order === 'start-first' && !isExclusive(spec);
}

function isGlobalSpec({ Mode: mode }: Readonly<ServiceSpec>): boolean {
  return (mode?.Global ?? mode?.GlobalJob) !== undefined;
}

/** The most replicas that can run at once. */
export function replicasMaxOf(spec: Readonly<ServiceSpec>): number {
  if (isGlobalSpec(spec)) return Infinity;
  const { Replicated, ReplicatedJob } = spec.Mode ?? {};
  return scaleRangeOf(spec)?.max ?? Replicated?.Replicas ?? ReplicatedJob?.MaxConcurrent ?? 1;
}

/** True for a sole replica, which would split its data if it started elsewhere with an empty volume. */
export function waitsForItsData(spec: Readonly<ServiceSpec> | undefined): boolean {
  return spec?.Mode?.Replicated !== undefined && replicasMaxOf(spec) === 1 && !isPerNode(spec);
}

/** True if the replicas cannot all run on one node. */
export function needsSeveralNodes(spec: Readonly<ServiceSpec>): boolean {
  return isGlobalSpec(spec) || replicasMaxOf(spec) > (spec.TaskTemplate.Placement?.MaxReplicas || Infinity);
}

/**
 * True if the service's volumes get a home node. A service that needs several nodes cannot have one, but with the label
 * each replica still waits for the node that has its own directory.
 */
export function pinsVolumes(spec: Readonly<ServiceSpec>): boolean {
  return hasPinLabel(spec) && !needsSeveralNodes(spec);
}

/**
 * True if volumes that the service pinned earlier stay pinned. In a stack, a missing label does not unpin them, because
 * `docker stack deploy` removes the labels that `enxame deploy` has added.
 */
export function keepsEarlierPins(spec: Readonly<ServiceSpec>): boolean {
  return hasPinLabel(spec) || (spec.Labels?.[stackLabel] !== undefined && !isPerNode(spec));
}

/**
 * True if the user has unpinned the service's volumes. Creating a new service with the name of an earlier one does not
 * count.
 */
export function hasUnpinned({ spec, previousSpec }: Pick<Service, 'spec' | 'previousSpec'>): boolean {
  return isPerNode(spec) || (hasPinLabel(previousSpec) && !keepsEarlierPins(spec));
}
