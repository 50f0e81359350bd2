/** What a service's spec says about its volumes. */
import {
  scaleRangeOf,
  serviceLabels,
  settingsOf,
  type Service,
  type ServiceSpec,
  type Task,
} from '#libs/model';

export function hasPinLabel(spec: Readonly<ServiceSpec> | undefined): boolean {
  return spec !== undefined && settingsOf(spec).volumes.policy === 'pinned';
}

/** True for a service that wants a separate directory on each node, even of a volume that another service pins. */
export function isPerNode(spec: Readonly<ServiceSpec> | undefined): boolean {
  return spec !== undefined && settingsOf(spec).volumes.policy === 'per-node';
}

/** True if the task must stop before its successor gets its anonymous volumes, whatever the update order. */
export function holdsExclusiveVolumes(spec: Readonly<ServiceSpec>, task: Readonly<Task>): boolean {
  return task.status.container?.hasAnonymousVolumes === true && settingsOf(spec).volumes.isExclusive;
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

/** True if the replicas cannot all run on one node. */
export function needsSeveralNodes(spec: Readonly<ServiceSpec>): boolean {
  return isGlobalSpec(spec) || replicasMaxOf(spec) > (spec.TaskTemplate.Placement?.MaxReplicas || Infinity);
}

/** A service that needs several nodes cannot have one home. With the label, each of its replicas still waits for its own directory. */
export function pinsVolumes(spec: Readonly<ServiceSpec>): boolean {
  return hasPinLabel(spec) && !needsSeveralNodes(spec);
}

/**
 * True if the user has taken the pin back: with `per-node`, or with an update that only removes the label. A label that gets lost in a
 * larger update, as when `docker stack deploy` follows `enxame deploy`, leaves the volumes pinned.
 */
export function hasUnpinned({
  spec,
  previousSpec,
  revisionId,
  previousRevisionId,
}: Readonly<Service>): boolean {
  if (isPerNode(spec)) return true;
  if (hasPinLabel(spec) || !hasPinLabel(previousSpec) || revisionId !== previousRevisionId) return false;
  return Object.entries(previousSpec?.Labels ?? {}).every(
    ([name, value]) => name === serviceLabels.volumes.policy.name || spec.Labels?.[name] === value,
  );
}
