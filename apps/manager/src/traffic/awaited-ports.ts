/**
 * Tells a starting task's node which ports and which check to wait for. The task would otherwise count as running, take
 * connections and displace its predecessor before its program is ready.
 */
import {
  anyPort,
  isWanted,
  publishedTargetsOf,
  reachablePorts,
  type AwaitedPorts,
  type ClusterView,
  type ListeningPort,
  type NodeId,
  type Service,
  type Task,
} from '#libs/model';
import { isRescue, latestRollout, portSpecOf, takesRequests } from '#libs/orchestrator';
import { checkRequestOf, skipsCheck } from './check-request.js';
import { keyOf, portsLike, routedTargets, type Model } from './entry-ports.js';

/** The tasks that start together share one answer from the running task's node. */
const answerLifeMs = 1_000;
/** A value for `failsAfterMs` that the node never reaches, because the rollout decides when the wait ends. */
const untilJudgedMs = 2 ** 31 - 1;

type Ports = Pick<AwaitedPorts, 'requiredPorts' | 'otherPorts' | 'failsAfterMs'>;
const none: Ports = { requiredPorts: [], otherPorts: [], failsAfterMs: 0 };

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
    const service = task?.nodeId === nodeId ? view.services.get(task.serviceId) : undefined;
    if (task === undefined || service === undefined) return { ...none, entryPorts: [], mustPass: false };
    // A task of an earlier version, as beside a canary, must not wait for the ports or the check of the new one.
    const isCurrent = task.revisionId === service.revisionId;
    const spec = isCurrent || task.cause === 'update' ? service.spec : portSpecOf(view, service, task);
    const check = skipsCheck(service, task)
      ? undefined
      : checkRequestOf(spec, query.exposedPort || undefined);
    const isEarlier = spec !== service.spec;
    const peer = task.cause === 'create' ? undefined : peerOf(view, task, isEarlier);
    const model = peer && (await this.#modelOf(peer, service));
    const ports = portsOf(view, service, task, { model, isEarlier, exposedPort: query.exposedPort });
    const requiredPorts = [...new Set([...ports.requiredPorts, ...(check ? [check.port] : [])])];
    const mustPass = isCurrent && service.stableRevisionId !== service.revisionId;
    return { ...ports, requiredPorts, entryPorts: requiredPorts, check, mustPass };
  }

  async #modelOf(task: Readonly<Task>, { revisionId }: Readonly<Service>): Promise<Model> {
    let answer = this.#answers.get(task.id);
    if (answer === undefined) {
      answer = this.#options.listenersOf(task).catch(() => undefined);
      this.#answers.set(task.id, answer);
      void answer.then(() => setTimeout(() => this.#answers.delete(task.id), answerLifeMs).unref());
    }
    const listeners = await answer;
    return { task, open: listeners && reachablePorts(listeners), isEarlier: task.revisionId !== revisionId };
  }
}

/** A task of an update waits for the ports that its rollout judges. Any other task waits for those of `model`. */
function portsOf(
  view: ClusterView,
  service: Readonly<Service>,
  task: Readonly<Task>,
  { model, isEarlier, exposedPort }: { model: Model | undefined; isEarlier: boolean; exposedPort: number },
): Ports {
  const { id, stage, servedPorts = {}, awaitsAnyPort } = latestRollout(service);
  // A service without a route or a published port waits for the ports that its old tasks had, because no gateway holds
  // its requests.
  const isReplacement = task.rolloutId === id && (stage === 'replacing' || awaitsAnyPort);
  if (model === undefined && isReplacement && !takesRequests(view, service)) {
    const known = Object.keys(servedPorts).map(Number).filter(Boolean);
    return { ...none, otherPorts: known.length === 0 && awaitsAnyPort ? [anyPort] : known };
  }
  // Any other sole task runs at once, because the gateways hold its requests until it listens.
  const isSole = !view.tasksOfService(service.id).some((other) => other.id !== task.id && isWanted(other));
  if (task.cause === 'create' || (isSole && model === undefined)) return none;
  const like =
    model && portsLike(view, service, model, { exposedPort, side: isEarlier ? 'before' : 'after' });
  const { routed = [], published = [], others = [] } = like ?? {};
  const entries = [...routed, ...published];
  // If the peer's ports are unknown, as while its agent restarts, a task without entry ports waits for any port. It
  // would otherwise take connections at once.
  const isUnknown = task.cause === 'update' && model && model.open === undefined && task.networks.length > 0;
  const otherPorts = isUnknown && entries.length === 0 ? [anyPort] : others;
  // A rollback adopts a starting task that differs only in its constraints.
  const isOfRollout = task.revisionId === service.revisionId || task.rolloutId === id;
  if (!isOfRollout || (stage !== 'replacing' && stage !== 'paused'))
    return { requiredPorts: entries, otherPorts, failsAfterMs: 0 };
  const requiredPorts: number[] = [];
  for (const target of [...routedTargets(view, service), ...publishedTargetsOf(service.spec)]) {
    const port = typeof target === 'number' ? target : (target.port ?? exposedPort);
    const servedBy = servedPorts[keyOf(target)];
    // Do not wait for a port that only some tasks served, because only an elected replica listens on it.
    if (port === 0 || servedBy === 'some') continue;
    // A rescue waits only for ports that were served before, so that a route that never worked cannot block it.
    if (servedBy || (typeof target !== 'number' && !isRescue(service))) requiredPorts.push(port);
    else if (entries.includes(port)) otherPorts.push(port);
  }
  // After a failed version, do not wait for its other ports, because the version before it may never have had them.
  const followsFailure = isRescue(service) && requiredPorts.length > 0;
  return { requiredPorts, otherPorts: followsFailure ? [] : otherPorts, failsAfterMs: untilJudgedMs };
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
  const serving = tasks.filter((other) => runs(other) && isWanted(other));
  const earlier =
    serving.find((other) => isInSlotOf(task, other)) ??
    serving.find((other) => other.revisionId !== task.revisionId);
  return (task.cause === 'scale' ? undefined : earlier) ?? serving[0] ?? tasks.find(runs);
}
