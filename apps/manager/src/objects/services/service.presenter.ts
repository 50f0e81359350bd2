/** A service as Docker's API shows it. */
import { rfc3339Nano } from '#libs/docker-api';
import {
  isJob,
  restartDefaults,
  shownEndpointSpec,
  shownServiceSpec,
  stopGracePeriodDefault,
  taskStateOrder,
  updateDefaults,
  wantedReplicas,
  type ClusterView,
  type Service,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import { partWith, subnetsOf, twinAddress } from '#libs/network';
import { hasLostSchedule, lastRunOf, restsBetweenRuns, withReplicas } from '#libs/orchestrator';
import { presentMeta } from '../../api/edge/present.js';
import { isServing } from '../../cluster/sessions/assignment-items.js';

// Docker leaves out the durations that are 0.
const { Window: _window, ...restartShown } = restartDefaults;
const { Delay: _delay, ...updateShown } = updateDefaults;

export function presentService(
  view: ClusterView,
  service: Readonly<Service>,
  options: { insertDefaults: boolean; withStatus: boolean },
): Record<string, unknown> {
  const { insertDefaults } = options;
  return {
    ...presentMeta(service),
    Spec: presentSpec(withReplicas(service.spec, wantedReplicas(service)), insertDefaults),
    ...(service.previousSpec && { PreviousSpec: presentSpec(service.previousSpec, insertDefaults) }),
    Endpoint: presentEndpoint(view, service),
    ...(service.updateStatus && { UpdateStatus: presentUpdateStatus(service.updateStatus) }),
    ...(restsBetweenRuns(view, service) ? { UpdateStatus: presentScheduled(view, service) } : {}),
    ...presentJobStatus(view, service),
    ...(options.withStatus ? { ServiceStatus: serviceStatus(view, service) } : {}),
  };
}

function presentSpec(spec: ServiceSpec, insertDefaults: boolean): Record<string, unknown> {
  const shown = shownServiceSpec(spec);
  if (!insertDefaults) return { ...shown };
  const { TaskTemplate: task } = shown;
  return {
    ...shown,
    TaskTemplate: {
      ...task,
      ContainerSpec: task.ContainerSpec && {
        StopGracePeriod: stopGracePeriodDefault,
        DNSConfig: {},
        ...task.ContainerSpec,
      },
      Resources: task.Resources ?? {},
      RestartPolicy: { ...restartShown, ...task.RestartPolicy },
      Placement: task.Placement ?? {},
    },
    ...(isJob(spec)
      ? {}
      : {
          UpdateConfig: { ...updateShown, ...shown.UpdateConfig },
          RollbackConfig: { ...updateShown, ...shown.RollbackConfig },
        }),
    EndpointSpec: { Mode: 'vip', ...shown.EndpointSpec },
  };
}

/** `JobStatus`: its presence tells Docker's clients that the service is a job. */
function presentJobStatus(view: ClusterView, service: Readonly<Service>): Record<string, unknown> {
  if (!isJob(service.spec)) return {};
  const { jobIteration = 0, createdAtMs = 0 } = view.revisions.get(service.revisionId) ?? {};
  return { JobStatus: { JobIteration: { Index: jobIteration }, LastExecution: rfc3339Nano(createdAtMs) } };
}

function presentEndpoint(view: ClusterView, service: Readonly<Service>): Record<string, unknown> {
  const { endpoint, spec } = service;
  // Docker shows no endpoint spec where the user gave none.
  const Spec = spec.EndpointSpec === undefined ? {} : shownEndpointSpec(spec.EndpointSpec);
  if (endpoint === undefined) return { Spec };
  return {
    Spec,
    ...(endpoint.ports.length === 0 ? {} : { Ports: endpoint.ports }),
    ...(endpoint.virtualIps.length === 0 || endpoint.mode === 'dnsrr'
      ? {}
      : {
          VirtualIPs: endpoint.virtualIps.flatMap(({ networkId, address }) =>
            shownAddresses(view, networkId, address).map((Addr) => ({ NetworkID: networkId, Addr })),
          ),
        }),
  };
}

/** Returns the address with its prefix length, followed by the matching IPv6 address if the network has IPv6. */
export function shownAddresses(view: ClusterView, networkId: string, address: string): string[] {
  const network = view.networks.get(networkId);
  if (network?.subnet === undefined) return [`${address}/32`];
  const subnets = partWith(subnetsOf({ ...network, subnet: network.subnet }), address);
  const lengthOf = (cidr: string): string => cidr.split('/')[1] ?? '';
  const own = `${address}/${lengthOf(subnets.subnet)}`;
  if (subnets.ipv6Subnet === undefined) return [own];
  return [own, `${twinAddress(subnets, address)}/${lengthOf(subnets.ipv6Subnet)}`];
}

function presentUpdateStatus(status: NonNullable<Service['updateStatus']>): Record<string, unknown> {
  return {
    State: status.state,
    StartedAt: rfc3339Nano(status.startedAtMs),
    ...(status.completedAtMs === undefined ? {} : { CompletedAt: rfc3339Nano(status.completedAtMs) }),
    Message: status.message,
  };
}

/**
 * Shows a scheduled service's update as completed. Deploying it starts no task, and the docker CLI would otherwise wait
 * for one.
 */
function presentScheduled(view: ClusterView, service: Readonly<Service>): Record<string, unknown> {
  const atMs = service.updatedAtMs;
  const message = hasLostSchedule(view, service)
    ? 'the service is stopped because its schedule was removed'
    : 'the service runs on a schedule: see "enxame cron ls"';
  return presentUpdateStatus({ state: 'completed', startedAtMs: atMs, completedAtMs: atMs, message });
}

interface ServiceStatus {
  RunningTasks: number;
  DesiredTasks: number;
  CompletedTasks: number;
}

/**
 * Like Docker, counts the running tasks on nodes that are up. The desired count is the replicas that the spec or the
 * autoscaler sets, or a global service's wanted tasks. For a job, only the current run counts, and a replicated job's
 * desired count is its concurrency limit. For a scheduled service, it is the number of wanted tasks in its runs.
 */
export function serviceStatus(view: ClusterView, service: Readonly<Service>): ServiceStatus {
  const all = view.tasksOfService(service.id);
  const hasSchedule = restsBetweenRuns(view, service);
  const lastRun = hasSchedule ? lastRunOf(view, service.id)?.number : undefined;
  const isOfRun = (task: Readonly<Task>): boolean =>
    hasSchedule ? task.run === lastRun || taskIsWanted(task) : task.revisionId === service.revisionId;
  const tasks = hasSchedule || isJob(service.spec) ? all.filter(isOfRun) : all;
  const wanted = tasks.filter((task) => taskIsWanted(task));
  const running = tasks.filter(
    (task) =>
      isServing(task) && task.nodeId !== undefined && view.nodes.get(task.nodeId)?.status.state !== 'down',
  );
  return {
    RunningTasks: running.length,
    DesiredTasks: hasSchedule
      ? wanted.length
      : (wantedReplicas(service) ?? service.spec.Mode?.ReplicatedJob?.MaxConcurrent ?? wanted.length),
    CompletedTasks: tasks.filter((task) => task.status.state === 'complete').length,
  };
}

function taskIsWanted(task: Readonly<Task>): boolean {
  return (
    ['running', 'ready', 'complete'].includes(task.desiredState) &&
    taskStateOrder[task.status.state] <= taskStateOrder.running
  );
}
