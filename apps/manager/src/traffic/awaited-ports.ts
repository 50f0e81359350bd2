/**
 * Tells a starting task's node which ports to wait for. A task without a health check would otherwise count as running,
 * take connections and displace its predecessor before its program listens.
 */
import {
  answeredKey,
  anyPort,
  isWanted,
  reachablePorts,
  type AwaitedPorts,
  type ClusterView,
  type ListeningPort,
  type NodeId,
  type Service,
  type Task,
} from '#libs/model';
import { isRescue, isWriter, portSpecOf, stableVersion } from '#libs/orchestrator';
import { greetingsOf, portsLike, usualPortsOf, type Model } from './entry-ports.js';

/** The tasks that start together share one answer from the running task's node. */
const answerLifeMs = 1_000;
const none: AwaitedPorts = {
  entryPorts: [],
  otherPorts: [],
  requiredPorts: [],
  greetings: [],
  failsAfterMs: 0,
};
/** Longer than the rollout's own limits (`rollouts/ports.ts`), so a node gives up only on a task that no rollout judges. */
const failsAfterMs = { usual: 900_000, writer: 4_500_000, backEnd: 300_000 };

export interface PortAdviserOptions {
  view(): ClusterView;
  /** Asks the task's node. Undefined, or rejects, if the node cannot say. */
  listenersOf(task: Readonly<Task>): Promise<readonly ListeningPort[] | undefined>;
  /** What the version served that the service's rollout replaces, if that is known. */
  oldVersionOf(service: Readonly<Service>): Model | undefined;
  /** The ports on which a deployment's other services will call the task. */
  calledPortsOf?(task: Readonly<Task>): number[];
  /** The greetings that a deployment adds. */
  greetingsFor?(task: Readonly<Task>, exposedPort: number): Promise<string[]>;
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
    const service = task?.nodeId === nodeId ? view.services.get(task.serviceId) : undefined;
    if (task === undefined || service === undefined) return none;
    const [ports, more = []] = await Promise.all([
      task.cause === 'create' ? none : this.#portsOf(view, service, task, query),
      this.#options.greetingsFor?.(task, query.exposedPort),
    ]);
    const named = this.#options.calledPortsOf?.(task) ?? [];
    // A renamed site has no caller, but must open the ports on which it is greeted.
    const isHeir = named.length === 0 && task.cause !== 'update' && stableVersion(service) === undefined;
    const called = isHeir ? [...new Set(more.map((greeting) => Number(greeting.split(':')[1])))] : named;
    const limitMs = called.length === 0 ? 0 : this.#listenLimitMs(view, service, task);
    return { ...withCalledPorts(ports, called, limitMs), greetings: [...ports.greetings, ...more] };
  }

  /** How long a back end may listen nowhere before it fails. 0 unless it is new, or its earlier version listened. */
  #listenLimitMs(view: ClusterView, service: Readonly<Service>, task: Readonly<Task>): number {
    const mustListen = stableVersion(service) === undefined || this.#options.oldVersionOf(service);
    if (!mustListen || isRescue(service)) return 0;
    return failsAfterMs[isWriter(view, task) ? 'writer' : 'backEnd'];
  }

  async #portsOf(
    view: ClusterView,
    service: Readonly<Service>,
    task: Readonly<Task>,
    query: { exposedPort: number },
  ): Promise<AwaitedPorts> {
    // A task of an earlier version, as beside a canary, must not wait for the ports of the new one.
    const isEarlier =
      task.cause !== 'update' &&
      task.revisionId !== service.revisionId &&
      portSpecOf(view, service, task) !== service.spec;
    const peer = peerOf(view, task, isEarlier);
    // A sole task runs at once, because the gateways hold its requests until it listens.
    const isSole = !view.tasksOfService(service.id).some((other) => other.id !== task.id && isWanted(other));
    const old =
      task.cause === 'update' && (peer || !isSole) ? this.#options.oldVersionOf(service) : undefined;
    const model = old ?? (peer && (await this.#modelOf(peer, service)));
    if (model?.open && task.cause === 'update')
      model.open = usualPortsOf(view, service, model.task, model.open);
    if (model === undefined || model.open?.length === 0) return none;
    const { routed, published, others } = portsLike(view, service, model, {
      exposedPort: query.exposedPort,
      side: isEarlier ? 'before' : 'after',
    });
    // A replica of the same version shows nothing, because it may be the elected one.
    const isUpdate = task.cause !== 'drain' && model.task.revisionId !== task.revisionId;
    const mayFail = isUpdate && peer !== undefined && isWanted(peer) && model.open !== undefined;
    // The last old task may be the elected one, and only the record shows that the others did not listen.
    const { servedPorts: served = {}, kind } = service.rollouts?.at(-1) ?? {};
    const isElected = (port: number): boolean =>
      (served[port] ?? (port === query.exposedPort && served['exposed'])) === 'some';
    const entryPorts = [...new Set([...routed, ...published])].filter(
      (port) => !isUpdate || !isElected(port),
    );
    // A rescue must arrive, also if one of the earlier routes never worked.
    const mayGreet = mayFail && !isRescue(service);
    const greetings = greetingsOf(view, service, ({ port: named, protocol }) => {
      const port = named ?? query.exposedPort;
      // A server of plain HTTP may ignore the test requests, so it must answer only if its predecessors did.
      const mustAnswer = protocol !== 'http' || answeredKey(named ?? 'exposed') in served;
      return mayGreet && mustAnswer && entryPorts.includes(port) ? port : undefined;
    });
    // A version that has failed may have opened ports that the one before it never had.
    const followsFailure = isUpdate && kind === 'rollback' && service.previousSpec === undefined;
    // A back end has no entry port, and would take connections at once while its peer's agent restarts.
    const isUnknown = task.cause === 'update' && model.open === undefined && task.networks.length > 0;
    if (isUnknown && entryPorts.length === 0) others.push(anyPort);
    return {
      entryPorts,
      otherPorts: followsFailure && entryPorts.length > 0 ? [] : others,
      requiredPorts: entryPorts,
      greetings,
      failsAfterMs: mayFail ? failsAfterMs[isWriter(view, task) ? 'writer' : 'usual'] : 0,
    };
  }

  async #modelOf(task: Readonly<Task>, { revisionId }: Readonly<Service>): Promise<Model> {
    const listeners = await this.#listenersOf(task);
    return { task, open: listeners && reachablePorts(listeners), isEarlier: task.revisionId !== revisionId };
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

/**
 * A back end that is new, or changes its port, has no predecessor to show where it will listen. It needs one of the called
 * ports. A URL without a port may get it from another variable, so any port will do in place of 80.
 */
function withCalledPorts(ports: AwaitedPorts, called: number[], limitMs: number): AwaitedPorts {
  const known = [...ports.entryPorts, ...ports.otherPorts];
  if (called.includes(anyPort)) return known.length === 0 ? { ...ports, entryPorts: called } : ports;
  if (called.length === 0 || called.some((port) => known.includes(port))) return ports;
  return {
    ...ports,
    ...(known.length === 0 &&
      ports.failsAfterMs === 0 && {
        entryPorts: limitMs === 0 || called.includes(80) ? [anyPort] : called,
        failsAfterMs: limitMs,
      }),
    otherPorts: called,
  };
}

const isInSlotOf = (task: Readonly<Task>, other: Readonly<Task>): boolean =>
  other.slot === task.slot && (task.slot !== 0 || other.nodeId === task.nodeId);

/** Returns the running task whose ports the new one should open: its predecessor, else one of the earlier version, else any. */
function peerOf(
  view: ClusterView,
  task: Readonly<Task>,
  ownVersionOnly: boolean,
): Readonly<Task> | undefined {
  const tasks = view
    .tasksOfService(task.serviceId)
    .filter(({ revisionId }) => !ownVersionOnly || revisionId === task.revisionId);
  const runs = (other: Readonly<Task>): boolean =>
    other.id !== task.id &&
    other.status.state === 'running' &&
    view.nodes.get(other.nodeId ?? '')?.status.state !== 'down';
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
