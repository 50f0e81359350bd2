/** Decides, from successive samples of its connections, when a draining task may get its stop signal. Pure. */
import { publishedPortsOf, type BalanceItem, type RevisionItem, type TaskItem } from '#libs/model';
import type { ConnectionCount, ServerSocket } from '#libs/network';
import { stopGraceMsOf } from './create-request.js';
import { Dialogues } from './dialogues.js';

export interface DrainLimits {
  /** The longest wait for connections. */
  graceMs: number;
  /**
   * Data that a client sent longer ago than this is assumed to expect no response. It equals the whole stop grace
   * period, whereas `graceMs` excludes the part that the gateways have used.
   */
  requestAgeMsMax: number;
  /** How long a proxy that the service's labels configure may keep sending to the task's own address. */
  proxyMs: number;
}

/** One sample of the task's connections. Times count from the start of the drain. */
export interface Look {
  /** When the sampling began and ended. */
  fromMs: number;
  toMs: number;
  connections: ConnectionCount;
  /** Absent if the sockets were not read this time. */
  sockets?: readonly ServerSocket[];
  isLast: boolean;
}

/**
 * How long the task must stay quiet. A connection that a balancer sent just before it removed the task may still be in
 * transit.
 */
const quietMs = 200;
/** The shorter quiet time for a task that has had no connections in the last few minutes. */
const idleQuietMs = 40;
/** A connection that arrives this long after the drain began did not come through a balancer. */
const stragglersMs = 500;
/** How long to wait for the next connection of a client that may know the task's address, and of one that certainly does. */
const directClientMs = { possible: 2_000, certain: 5_000 };
/** How long a service's last task gets to finish its responses. New clients are refused meanwhile. */
const lastTaskMs = 2_000;
/** Traefik reads the tasks' addresses every 15 s, and applies a change up to 2 s later. */
const traefikRefreshMs = 18_000;

export function drainLimitsOf(revision: RevisionItem, leftGateway?: TaskItem['leftGateway']): DrainLimits {
  const requestAgeMsMax = stopGraceMsOf(revision);
  const graceMs = Math.max(0, requestAgeMsMax - (leftGateway?.drainedMs ?? 0));
  const limits = { graceMs, requestAgeMsMax, proxyMs: 0 };
  if (leftGateway?.isOnlyProxy) return limits;
  const labels = Object.entries(revision.serviceLabels).filter(([name]) => /^traefik\./i.test(name));
  const has = (name: RegExp, value: RegExp): boolean =>
    labels.some((label) => name.test(label[0]) && value.test(label[1]));
  const usesVirtualIp = has(/^traefik\.(swarm|docker)\.lbswarm$/i, /^(1|t|true)$/i);
  if (labels.length === 0 || usesVirtualIp || has(/^traefik\.enable$/i, /^(0|f|false)$/i)) return limits;
  // The wait for Traefik may exceed the default grace period, but not a grace period that the user has set.
  const isChosen = revision.taskTemplate.ContainerSpec?.StopGracePeriod !== undefined;
  return { ...limits, proxyMs: isChosen ? Math.min(graceMs, traefikRefreshMs) : traefikRefreshMs };
}

/**
 * Returns whether no other task can take this task's clients. That is always so with a host-mode port, which reaches
 * only one node's task.
 */
export function isLastTask(task: Pick<TaskItem, 'id'>, service: BalanceItem | undefined): boolean {
  if (service === undefined || service.endpoints.every(({ taskId }) => taskId === task.id)) return true;
  return publishedPortsOf(service).some(({ PublishMode }) => PublishMode === 'host');
}

export class DrainProgress {
  readonly #limits: DrainLimits;
  readonly #dialogues = new Dialogues();
  #areAllDialogues = false;
  /** Whether a client is waiting for a response, or for the rest of one, according to the latest socket sample. */
  #isAnswerOwed = false;
  /** When a request from before the drain was last seen unanswered. */
  #oldRequestAtMs = 0;
  #hasOldRequest = false;
  #quietSinceMs: number | undefined;
  #direct: ReadonlySet<string> | undefined;
  #directUntilMs = 0;

  constructor(limits: DrainLimits) {
    this.#limits = limits;
  }

  isDone(look: Look): boolean {
    const { fromMs, toMs, connections, isLast } = look;
    this.#noteSockets(look);
    this.#noteDirectClients(look);
    if (connections.active > 0 || this.#isAnswerOwed) this.#quietSinceMs = undefined;
    else this.#quietSinceMs ??= toMs;
    const isQuiet =
      this.#quietSinceMs !== undefined &&
      fromMs - this.#quietSinceMs >= (connections.known > 0 ? quietMs : idleQuietMs);
    const areConnectionsDone = isQuiet || this.#areAllDialogues || toMs >= this.#limits.graceMs;
    // The service is down while its last task drains, so do not wait for streams, which never end by themselves. Only
    // an unanswered request from before the drain extends the wait.
    if (isLast)
      return areConnectionsDone || (!this.#hasOldRequest && toMs - this.#oldRequestAtMs >= lastTaskMs);
    return areConnectionsDone && toMs >= Math.max(this.#limits.proxyMs, this.#directUntilMs);
  }

  #noteSockets({ sockets, connections, fromMs }: Look): void {
    const seen = connections.known === 0 ? [] : sockets;
    if (seen === undefined) return;
    this.#areAllDialogues = this.#dialogues.areAll(seen, fromMs);
    this.#isAnswerOwed = seen.some(({ awaitsAnswer, hasUnsent }) => awaitsAnswer || hasUnsent);
    // Ignore a client that keeps sending, and one whose last message is so old that it evidently expects no response.
    this.#hasOldRequest = seen.some(
      ({ awaitsAnswer, idleMs }) =>
        awaitsAnswer && idleMs >= fromMs - stragglersMs && idleMs < this.#limits.requestAgeMsMax,
    );
    if (this.#hasOldRequest) this.#oldRequestAtMs = fromMs;
  }

  /**
   * Extends the wait when a new client connects directly to the task. Proxies and clients of `tasks.NAME` keep using
   * the task's address until they look it up again.
   */
  #noteDirectClients({ connections: { direct }, fromMs }: Look): void {
    const before = this.#direct;
    this.#direct = new Set(direct);
    if (direct.every((client) => before?.has(client))) return;
    const isCertain = before !== undefined && fromMs > stragglersMs;
    const untilMs = fromMs + (isCertain ? directClientMs.certain : directClientMs.possible);
    this.#directUntilMs = Math.min(untilMs, this.#limits.graceMs);
  }
}
