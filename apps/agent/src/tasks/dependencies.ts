/** Dependencies of a task on its node. */
import type { ImageStore } from '#libs/images';
import type { BalanceItem, FaultDomains, ServiceId, TaskId, TaskSpec, TaskStatusReport } from '#libs/model';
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
  runtime: Pick<ContainerRuntime, 'run' | 'stop' | 'get'>;
  containers: Pick<ContainerEngine, 'check' | 'create' | 'remove'>;
  plugins: Pick<ServicePlugins, 'install' | 'enable' | 'isEnabled' | 'keepOnly' | 'watch'>;
  volumes: Pick<
    ServiceVolumes,
    'findFault' | 'inheritedBy' | 'claim' | 'noteImage' | 'hasAnonymous' | 'taskRemoved'
  >;
  images: Pick<ImageStore, 'pull'>;
  network: Pick<
    NodeNetwork,
    'clusterNetworks' | 'interfacesFor' | 'withdraw' | 'countConnections' | 'requireFreePorts'
  >;
  /** Connections that a container serves, by its process. */
  serverSockets(pid: number): Promise<readonly ServerSocket[]>;
  hasOpenPort(pid: number): Promise<boolean>;
  /** A secret or config that a task of this node refers to, as the leader told it. */
  payload: FindPayload;
  cluster: Pick<ClusterAccess, 'locateImage'>;
  /** Resolves when the kernel has the newest network program this node has been given so far. Never rejects. */
  networkSettled(): Promise<void>;
  /** The service's endpoints. Undefined when no client can find its tasks, as after its removal. */
  balanceOf(serviceId: ServiceId): BalanceItem | undefined;
  /** The cluster's default for services that name no log driver. */
  defaultLogDriver?(): TaskSpec['LogDriver'];
  records: { save(record: TaskRecord): void; remove(taskId: TaskId): void };
  /** `isStep`: nobody waits for it, and the next one comes soon. */
  report(report: TaskStatusReport, isStep: boolean): void;
  /** True while the container of a task that is no longer assigned here still runs and writes to the same data as this one. */
  hasEarlierWriter(container: ContainerState): boolean;
  /** A container could not be made or started, whoever's fault that is. */
  startFailed(): void;
  /** The task's container and record are gone. */
  gone(taskId: TaskId): void;
  /** Every task gets a domain. */
  faults: FaultDomains;
  /** After a fault in the task's domain its controller may wait for ever, and must be replaced. */
  faulted(taskId: TaskId): void;
  nowMs(): number;
  log: Log;
}
