/** The cluster state that a plan needs, in the formats of Docker's API. */
import type { PayloadSpec, ServiceSpec, TaskSpec, TaskState, UpdateState } from '#libs/model';
import type { PayloadKind } from '../convert/stack.js';

export interface LiveService {
  ID: string;
  Version: { Index: number };
  Spec: ServiceSpec;
  UpdateStatus?: { State: UpdateState; Message: string };
  JobStatus?: { JobIteration: { Index: number } };
  ServiceStatus?: { DesiredTasks: number };
  /** Not part of Docker's API. The cluster starts such a service's tasks by its schedule, so a deployment neither runs nor awaits them. */
  isScheduled?: boolean;
  /** Not part of Docker's API. A deployment has stopped the service, and the next one starts it again. */
  isStopped?: boolean;
}

export interface LiveTask {
  ID: string;
  ServiceID: string;
  Slot?: number;
  NodeID?: string;
  Spec: TaskSpec;
  DesiredState: string;
  Status: { State: TaskState; Err?: string };
  JobIteration?: { Index: number };
}

export interface LiveNetwork {
  Id: string;
  Name: string;
  Driver: string;
  Labels: Record<string, string>;
  Internal: boolean;
  Attachable: boolean;
  EnableIPv6: boolean;
  Options: Record<string, string>;
  IPAM: { Config: { Subnet?: string }[] | null };
}

export interface LivePayload {
  kind: PayloadKind;
  ID: string;
  Version: { Index: number };
  Spec: PayloadSpec;
  /** Whether the project has different content under this name. */
  isOutdated: boolean;
}

/** A local volume that a service has used. */
export interface LiveVolume {
  name: string;
  /** Host names. */
  nodes: string[];
  /** The node on which a task waits because the volume is gone, or is only an old copy. */
  missingOn?: string;
}

export interface ClusterState {
  /** The stack's services. */
  services: readonly LiveService[];
  tasks: readonly LiveTask[];
  /** The stack's own networks, and the others that it refers to. */
  networks: readonly LiveNetwork[];
  payloads: readonly LivePayload[];
  /** This field and the following ones are read only for the plan that the user sees. */
  volumes?: readonly LiveVolume[];
  /** The names of the services that have anonymous volumes. Only the cluster knows about an image's `VOLUME`. */
  withAnonymousVolumes?: readonly string[];
  /** Where their tasks mount those volumes, if their nodes report it. */
  anonymousPaths?: readonly { service: string; paths: readonly string[] }[];
  hostnames?: ReadonlyMap<string, string>;
}

/** The tasks of a job's latest run. */
export function tasksOfRun({ ID, JobStatus }: LiveService, tasks: readonly LiveTask[]): LiveTask[] {
  return tasks.filter(
    (task) => task.ServiceID === ID && task.JobIteration?.Index === JobStatus?.JobIteration.Index,
  );
}

export function hasFailed({ Status }: LiveTask): boolean {
  return Status.State === 'failed' || Status.State === 'rejected';
}

/** Whether the task is running or about to run. */
export function isActive(task: LiveTask): boolean {
  const hasEnded = hasFailed(task) || ['complete', 'shutdown', 'orphaned'].includes(task.Status.State);
  return !hasEnded && ['ready', 'running', 'complete'].includes(task.DesiredState);
}

/** Every task that the job needs has exited with 0. */
export function isRunComplete({ Spec }: LiveService, run: readonly LiveTask[]): boolean {
  const completed = run.filter(({ Status }) => Status.State === 'complete');
  const total = Spec.Mode?.ReplicatedJob?.TotalCompletions;
  if (total !== undefined) return completed.length >= total;
  const nodes = new Set(completed.map(({ NodeID }) => NodeID));
  return run.length > 0 && run.every(({ NodeID }) => nodes.has(NodeID));
}
