/** A task as Docker's API shows it, with the template of its own revision. */
import { rfc3339Nano } from '#libs/docker-api';
import {
  extended,
  isTerminal,
  isWanted,
  memoized,
  shownGenericResources,
  shownTaskSpec,
  type ClusterView,
  type Network,
  type Revision,
  type Task,
} from '#libs/model';
import { dataWarningOf, handoverNoteOf, isOnTrial, phaseText, taskErrorOf } from '#libs/orchestrator';
import { presentMeta } from '../../api/edge/present.js';
import { presentNetwork } from '../networks/network.presenter.js';
import { shownAddresses } from '../services/service.presenter.js';

/** Set `forProgress` for the progress bars of `docker service update`. */
export function presentTask(
  view: ClusterView,
  task: Readonly<Task>,
  { forProgress = false } = {},
): Record<string, unknown> {
  const revision = view.revisions.get(task.revisionId);
  return extended(presentMeta(task), {
    Labels: {},
    Spec: revision === undefined ? {} : shownTemplate(revision),
    ServiceID: task.serviceId,
    ...(task.slot === 0 ? {} : { Slot: task.slot }),
    ...(task.nodeId === undefined ? {} : { NodeID: task.nodeId }),
    Status: presentStatus(view, task, forProgress),
    DesiredState: task.desiredState,
    ...(task.networks.length === 0 ? {} : { NetworksAttachments: presentAttachments(view, task) }),
    ...(revision?.jobIteration === undefined ? {} : { JobIteration: { Index: revision.jobIteration } }),
    GenericResources: task.genericResources ? shownGenericResources(task.genericResources) : null,
    Volumes: null,
  });
}

/** The rollout's progress, for a running task of a version that is still being tested. */
function trialNoteOf(view: ClusterView, task: Readonly<Task>): string | undefined {
  const service = view.services.get(task.serviceId);
  if (service?.rollout?.revisionId !== task.revisionId || !isOnTrial(service)) return undefined;
  return task.status.state === 'running' && isWanted(task) ? phaseText(service.rollout) : undefined;
}

function presentStatus(
  view: ClusterView,
  task: Readonly<Task>,
  forProgress: boolean,
): Record<string, unknown> {
  const { status } = task;
  const note = trialNoteOf(view, task);
  // Show warnings as the task's error, because `docker service ps` has no other column for them.
  const error =
    taskErrorOf(view, task) ??
    (isWanted(task)
      ? (task.waitsFor ?? dataWarningOf(view, task) ?? handoverNoteOf(view, task) ?? note)
      : undefined);
  return {
    Timestamp: rfc3339Nano(status.atMs),
    // Show a task on trial as starting. Otherwise the docker CLI would report success once every slot runs the new
    // version.
    State: forProgress && note !== undefined ? 'starting' : status.state,
    Message: status.message,
    ...(error === undefined ? {} : { Err: error }),
    // Ansible reads `ContainerStatus` from every task that has ended, including one that never got a container.
    ...((status.container !== undefined || isTerminal(status.state)) && {
      ContainerStatus: {
        ContainerID: status.container?.id ?? '',
        PID: status.container?.pid ?? 0,
        ExitCode: status.container?.exitCode ?? 0,
      },
    }),
    PortStatus: presentHostPorts(view, task),
  };
}

/** Returns the host-mode ports of a running task. Ingress ports are shown on its service. */
function presentHostPorts(view: ClusterView, task: Readonly<Task>): Record<string, unknown> {
  // On the host network there is nothing to publish.
  if (task.status.state !== 'running' || task.networks.length === 0) return {};
  const ports = view.services
    .get(task.serviceId)
    ?.endpoint?.ports.filter(({ PublishMode }) => PublishMode === 'host');
  return ports === undefined || ports.length === 0 ? {} : { Ports: ports };
}

function presentAttachments(view: ClusterView, task: Readonly<Task>): unknown[] {
  return task.networks.map(({ networkId, address }) => {
    const network = view.networks.get(networkId);
    return {
      Network: network === undefined ? { ID: networkId } : attachedNetwork(network),
      Addresses: shownAddresses(view, networkId, address),
    };
  });
}

/** Cached, because the tasks of a list share only a few revisions. */
const shownTemplate = memoized(({ taskTemplate }: Readonly<Revision>) => shownTaskSpec(taskTemplate));

/** Inside a task a network has the shape of a cluster object, unlike in `/networks`. */
const attachedNetwork = memoized((network: Readonly<Network>): Record<string, unknown> => {
  const shown = presentNetwork(network);
  return {
    ...presentMeta(network),
    Spec: {
      Name: network.spec.Name,
      Labels: network.spec.Labels ?? {},
      DriverConfiguration: { Name: 'overlay' },
      ...(network.spec.Ingress === true ? { Ingress: true } : {}),
      IPAMOptions: { Driver: { Name: 'default' } },
      Scope: 'swarm',
    },
    DriverState: { Name: 'overlay', Options: shown['Options'] },
    IPAMOptions: { Driver: { Name: 'default' }, Configs: (shown['IPAM'] as { Config: unknown }).Config },
  };
});
