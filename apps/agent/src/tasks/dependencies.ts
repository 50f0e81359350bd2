/** Dependencies of a task on its node. */
import type { ImageStore } from '#libs/images';
import type {
  AwaitedPorts,
  CheckRequest,
  CheckResult,
  BalanceItem,
  FaultDomains,
  ListeningPort,
  ServiceId,
  TaskId,
  TaskItem,
  TaskSpec,
  TaskStatusReport,
} from '#libs/model';
import type { NodeNetwork, ServerSocket } from '#libs/network';
import type { ContainerRuntime, ContainerState } from '#libs/runtime';
import type { Log } from '#libs/log';
import type { ClusterAccess } from '../node/cluster-access.js';
import type { ContainerEngine } from '../engine/containers/index.js';
import type { ServicePlugins } from '../engine/plugins/index.js';
import type { TaskNode } from './create-request.js';
import type { FindPayload } from './payload-files.js';
import type { ServiceVolumes } from './service-volumes.js';
import type { TaskRecord } from './task-records.js';

export interface TaskDependencies {
  node: TaskNode;
  runtime: Pick<ContainerRuntime, 'run' | 'stop' | 'get' | 'exec'>;
  containers: Pick<ContainerEngine, 'check' | 'create' | 'remove'>;
  plugins: Pick<ServicePlugins, 'install' | 'enable' | 'isEnabled' | 'keepOnly' | 'watch'>;
  volumes: Pick<ServiceVolumes, 'findFault' | 'inherit' | 'noteImage' | 'anonymousStatusOf' | 'taskRemoved'>;
  images: Pick<ImageStore, 'pull' | 'find'>;
  network: Pick<
    NodeNetwork,
    | 'clusterNetworks'
    | 'interfacesFor'
    | 'rememberService'
    | 'isAheadOfStack'
    | 'withdraw'
    | 'countConnections'
    | 'requireFreePorts'
  >;
  /** Returns the connections that a container is serving, given its PID. */
  serverSockets(pid: number): Promise<readonly ServerSocket[]>;
  hasOpenPort(pid: number): Promise<boolean>;
  listenersOf(container: ContainerState): Promise<readonly ListeningPort[]>;
  /** Sends the request once. Never rejects. */
  check(
    container: ContainerState,
    listeners: readonly ListeningPort[],
    request: CheckRequest,
  ): Promise<CheckResult>;
  /** Undefined if no leader answers. */
  awaitedPorts(taskId: TaskId, exposedPort: number | undefined): Promise<AwaitedPorts | undefined>;
  /** Looks up a secret or config that the leader has sent for this node's tasks. */
  payload: FindPayload;
  cluster: Pick<ClusterAccess, 'locateImage'>;
  /** Resolves when the kernel has the newest network program this node has been given so far. Never rejects. */
  networkSettled(): Promise<void>;
  /** The service's endpoints. Undefined when no client can find its tasks, as after its removal. */
  balanceOf(serviceId: ServiceId): BalanceItem | undefined;
  /** The cluster's default for services that name no log driver. */
  defaultLogDriver?(): TaskSpec['LogDriver'];
  /** Whether the cluster is a rehearsal that must not reach the outside. */
  blocksOutside?(): boolean;
  records: { save(record: TaskRecord): void; remove(taskId: TaskId): void };
  /** `isStep` marks an intermediate state that nothing waits for and that is soon superseded. */
  report(report: TaskStatusReport, isStep: boolean): void;
  /** True while an earlier task on this node still has the data or the ports that this one needs. */
  isBlocked(task: TaskItem, container: ContainerState): boolean;
  /** A volume that the container writes to, and on which this node's lease has ended. */
  endedLeaseOf?(container: ContainerState): string | undefined;
  /** Called when a container could not be created or started, whatever the cause. */
  startFailed(): void;
  /** Called when the task's container and record have been removed. */
  gone(taskId: TaskId): void;
  /** Every task runs in its own fault domain. */
  faults: FaultDomains;
  /** Called after a fault in the task's domain. Its controller may be stuck forever, and must be replaced. */
  faulted(taskId: TaskId): void;
  nowMs(): number;
  /** A clock that nobody can set, for durations. */
  steadyNowMs(): number;
  log: Log;
}
