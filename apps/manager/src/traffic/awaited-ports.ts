/**
 * Tells a starting task's node which ports to wait for. A task without a health check would otherwise count as running,
 * take connections and displace its predecessor before its program listens.
 */
import { targetFor } from '#libs/gateway';
import {
  isWanted,
  type AwaitedPorts,
  type ClusterView,
  type ListeningPort,
  type NodeId,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import { isWriter } from '#libs/orchestrator';
import { routesIn } from './gateway/cluster-routes.js';
import { gatewayEndpoints } from './gateway/gateway-endpoints.js';

/** The tasks that start together share one answer from the running task's node. */
const answerLifeMs = 1_000;
/** A program that lets the kernel choose a port gets one from here upwards, and another one at each start. */
const chosenPortMin = 32_768;
const none: AwaitedPorts = { entryPorts: [], otherPorts: [], requiredPorts: [], failsAfterMs: 0 };
/** A task that writes data may be migrating or recovering it, and stopping that could do harm. */
const failsAfterMs = { usual: 300_000, writer: 3_600_000 };

export interface PortAdviserOptions {
  view(): ClusterView;
  /** Asks the task's node. Undefined, or rejects, if the node cannot say. */
  listenersOf(task: Readonly<Task>): Promise<readonly ListeningPort[] | undefined>;
}

export class PortAdviser {
  readonly #options: PortAdviserOptions;
  readonly #answers = new Map<string, Promise<readonly ListeningPort[] | undefined>>();

  constructor(options: PortAdviserOptions) {
    this.#options = options;
  }

  /** `exposedPort` is 0 unless the task's image exposes exactly one port. */
  async answer(nodeId: NodeId, query: { taskId: string; exposedPort: number }): Promise<AwaitedPorts> {
    const view = this.#options.view();
    const task = view.tasks.get(query.taskId);
    const model = task?.nodeId === nodeId ? modelFor(view, task) : undefined;
    if (task === undefined || model === undefined) return none;
    const listeners = await this.#listenersOf(model);
    const open = listeners?.flatMap(({ port, isLoopback }) => (isLoopback ? [] : port));
    return open?.length === 0 ? none : portsOf(view, { task, model, open, exposedPort: query.exposedPort });
  }

  #listenersOf(task: Readonly<Task>): Promise<readonly ListeningPort[] | undefined> {
    let answer = this.#answers.get(task.id);
    if (answer === undefined) {
      answer = this.#options.listenersOf(task).catch(() => undefined);
      this.#answers.set(task.id, answer);
      void answer.then(() => setTimeout(() => this.#answers.delete(task.id), answerLifeMs).unref());
    }
    return answer;
  }
}

const isInSlotOf = (task: Readonly<Task>, other: Readonly<Task>): boolean =>
  other.slot === task.slot && (task.slot !== 0 || other.nodeId === task.nodeId);

/** Returns the running task whose ports the new one should open: its predecessor, else one of the earlier version, else any. */
function modelFor(view: ClusterView, task: Readonly<Task>): Readonly<Task> | undefined {
  const tasks = view.tasksOfService(task.serviceId);
  const runs = (other: Readonly<Task>): boolean => other.id !== task.id && other.status.state === 'running';
  const serves = (other: Readonly<Task>): boolean => runs(other) && isWanted(other);
  return (
    (task.cause === 'scale' ? undefined : tasks.find((other) => serves(other) && isInSlotOf(task, other))) ??
    (task.cause === 'scale'
      ? undefined
      : tasks.find((other) => serves(other) && other.revisionId !== task.revisionId)) ??
    tasks.find(serves) ??
    tasks.find(runs)
  );
}

interface Comparison {
  task: Readonly<Task>;
  model: Readonly<Task>;
  /** The ports that `model` listens on. If they are unknown, it is assumed to serve all routes and published ports. */
  open: readonly number[] | undefined;
  exposedPort: number;
}

function targetPortsOf(spec: ServiceSpec | undefined): number[] {
  return (spec?.EndpointSpec?.Ports ?? []).flatMap(({ Protocol = 'tcp', TargetPort }) =>
    Protocol === 'tcp' && TargetPort ? TargetPort : [],
  );
}

function portsOf(view: ClusterView, { task, model, open, exposedPort }: Comparison): AwaitedPorts {
  const { serviceId } = task;
  const isOpen = (port: number | undefined): boolean => port !== undefined && (open?.includes(port) ?? true);
  const targets = (routesIn(view).get(serviceId)?.routes ?? []).flatMap(({ target }) =>
    target?.serviceId === serviceId ? target : [],
  );
  const endpoint =
    targets.length === 0
      ? undefined
      : gatewayEndpoints(view, serviceId).find(({ taskId }) => taskId === model.id);
  // An update may move a route to another port, so each route has its port before and after.
  const routes = targets
    .map((target) => ({
      before: (endpoint ? targetFor(target, endpoint) : target).port ?? endpoint?.exposedPort,
      after: target.port ?? exposedPort,
    }))
    .filter(({ before, after }) => isOpen(before) && after > 0);
  const routed = routes.map(({ after }) => after);
  const { spec, previousSpec = spec } = view.services.get(serviceId) ?? {};
  const [now, earlier] = [targetPortsOf(spec), targetPortsOf(previousSpec)];
  // An update may also move a published port to another port of the program.
  const left =
    model.revisionId === task.revisionId ? [] : earlier.filter((port) => !now.includes(port) && isOpen(port));
  const moved = left.length === 0 ? [] : now.filter((port) => !earlier.includes(port));
  const published = [...now.filter(isOpen), ...moved];
  const known = new Set([
    ...routed,
    ...published,
    ...routes.map(({ before }) => before),
    ...(moved.length > 0 ? left : []),
  ]);
  // A task on the host's network lists the ports of the whole machine.
  const others = model.networks.length === 0 ? [] : (open ?? []);
  const isUpdate =
    task.cause === 'update' || (task.cause !== 'drain' && model.revisionId !== task.revisionId);
  const mayFail = isUpdate && isWanted(model) && open !== undefined;
  return {
    entryPorts: [...new Set([...routed, ...published])],
    otherPorts: [...new Set(others.filter((port) => port < chosenPortMin && !known.has(port)))],
    requiredPorts: [...new Set(routed)],
    failsAfterMs: mayFail ? failsAfterMs[isWriter(view, task) ? 'writer' : 'usual'] : 0,
  };
}
