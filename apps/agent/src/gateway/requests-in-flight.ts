/** The requests that HAProxy's workers are handling, and the removed tasks that still have such requests. */
import { Turns } from '#libs/concurrency';
import { routeOfBackend, taskOfServer, type EndpointsItem } from '#libs/gateway';
import { EnxameError, type RevisionId, type ServiceId, type TaskId } from '#libs/model';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Haproxy } from './haproxy.js';

export interface RequestInFlight {
  /** The name of the request in the worker's commands. */
  id: string;
  worker: number;
  isInOldWorker: boolean;
  route: string;
  serviceId?: ServiceId;
  /** Absent if no task has been chosen yet. */
  taskId?: TaskId;
  revisionId?: RevisionId;
  /** The task has sent no response headers yet. */
  isWaiting?: true;
}

/** HAProxy's `AN_RES_WAIT_HTTP`, which stays among a response's analysers until its headers have arrived. */
const awaitsHeaders = 0x400000;

/**
 * Parses the output of `show sess`, which has a line for each request. Unlike `show stat`, it does not grow with the
 * number of routes. Pure.
 */
export function parseSessions(output: string, worker: number, isInOldWorker: boolean): RequestInFlight[] {
  const lines = output.matchAll(/^(\w+):.*? be=(\S+) srv=(\S+)(?:.* rp\[[^\]]*an=([\da-f]+)h)?/gm);
  return Array.from(lines).flatMap(([, id = '', backend = '', server = '', analysers = '0']) => {
    const isWaiting = (Number.parseInt(analysers, 16) & awaitsHeaders) !== 0;
    const route = routeOfBackend(backend);
    return route === undefined
      ? []
      : { id, worker, isInOldWorker, ...route, ...taskOfServer(server), ...(isWaiting && { isWaiting }) };
  });
}

const noAnswer = (): EnxameError => new EnxameError('unavailable', 'HAProxy did not list its requests');

/**
 * Lists the requests of all workers. Rejects if the master closes the connection without an answer, as it may in a
 * reload, because an empty list would wrongly say that no request is open.
 */
export async function readRequests(
  haproxy: Pick<Haproxy, 'isRunning' | 'workersQuickly' | 'askWorker'>,
): Promise<RequestInFlight[]> {
  if (!haproxy.isRunning) return [];
  const { current, old } = await haproxy.workersQuickly();
  if (current === undefined && old.length === 0) throw noAnswer();
  const requests: RequestInFlight[][] = [];
  // The master answers with an error text for a worker that has just exited, which parses as no request.
  for (const pid of current === undefined ? old : [current, ...old]) {
    const sessions = await haproxy.askWorker(pid, 'show sess');
    if (sessions === '') throw noAnswer();
    requests.push(parseSessions(sessions ?? '', pid, pid !== current));
  }
  return requests.flat();
}

const pollMs = { min: 20, max: 1_000 };
/**
 * The longest that `follow` waits, except in its first call. Meanwhile the gateway applies no changes, so it would keep
 * sending requests to stopped tasks.
 */
const followMsMax = 250;

export interface BusyTasksOptions {
  read(): Promise<readonly RequestInFlight[]>;
  changed(): void;
  /** Called after each check with the requests that the removed tasks still have. */
  remaining?(requests: readonly RequestInFlight[]): void;
}

/**
 * Tracks the removed tasks that still have requests in flight. The leader stops a task only when no gateway lists it.
 */
export class BusyTasks {
  readonly #options: BusyTasksOptions;
  readonly #turns = new Turns();
  /** The tasks that HAProxy may send new requests to. Absent until the first `follow`. */
  #endpoints: ReadonlyMap<TaskId, ServiceId> | undefined;
  #busy = new Map<TaskId, ServiceId | undefined>();
  #removedAtMs = 0;
  #removals = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: BusyTasksOptions) {
    this.#options = options;
  }

  get taskIds(): TaskId[] {
    return [...this.#busy.keys()];
  }

  /**
   * Call it once HAProxy sends new requests only to these endpoints. Resolves when `taskIds` accounts for all removed
   * tasks.
   */
  async follow(items: readonly EndpointsItem[]): Promise<void> {
    const before = this.#endpoints;
    const now = new Map(
      items.flatMap(({ id, endpoints }) => endpoints.map(({ taskId }) => [taskId, id] as const)),
    );
    this.#endpoints = now;
    const removed = [...(before ?? [])].filter(([taskId]) => !now.has(taskId));
    // The first call always checks, because an adopted HAProxy may have requests to tasks removed before this agent
    // started.
    if (before !== undefined && removed.length === 0) return;
    for (const [taskId, serviceId] of removed) this.#busy.set(taskId, serviceId);
    this.#removedAtMs = performance.now();
    const removal = ++this.#removals;
    const checked = this.#turns.take(() => this.#check(removal));
    // The first call must wait, because only HAProxy knows which earlier tasks are busy. Later calls may return sooner,
    // because their removed tasks count as busy until HAProxy answers.
    await (before === undefined ? checked : Promise.race([checked, sleep(followMsMax)]));
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#endpoints = undefined;
    this.#busy.clear();
  }

  /**
   * Skipped if there has been a later removal, which has its own check: a list that was read earlier may lack requests
   * to that removal's tasks.
   */
  async #check(removal: number): Promise<void> {
    if (removal !== this.#removals) return;
    const startedAtMs = performance.now();
    // Without an answer, the tasks stay busy. The leader does not wait for them beyond their grace period.
    const requests = await this.#options.read().catch(() => undefined);
    const endpoints = this.#endpoints;
    if (endpoints === undefined || removal !== this.#removals) return;
    if (requests !== undefined) this.#update(requests, endpoints);
    clearTimeout(this.#timer);
    if (this.#busy.size === 0) return;
    // Poll less often as time passes: most requests end within milliseconds, but a WebSocket may stay for hours.
    const nowMs = performance.now();
    const waitMs =
      Math.min(pollMs.min + (nowMs - this.#removedAtMs) / 10, pollMs.max) + 3 * (nowMs - startedAtMs);
    this.#timer = setTimeout(() => void this.#turns.take(() => this.#check(removal)), waitMs).unref();
  }

  #update(requests: readonly RequestInFlight[], endpoints: ReadonlyMap<TaskId, ServiceId>): void {
    const before = this.#busy;
    const busy = new Map<TaskId, ServiceId | undefined>();
    // The services with a request in an old worker that has no task yet, for example during a password check. Such a
    // request may still go to any task that the worker knew.
    const undecided = new Set<ServiceId | undefined>();
    for (const { taskId, serviceId, isInOldWorker } of requests) {
      if (taskId !== undefined && !endpoints.has(taskId)) busy.set(taskId, serviceId);
      if (taskId === undefined && isInOldWorker) undecided.add(serviceId);
    }
    for (const [taskId, serviceId] of before) if (undecided.has(serviceId)) busy.set(taskId, serviceId);
    this.#busy = busy;
    this.#options.remaining?.(requests.filter(({ taskId }) => taskId !== undefined && busy.has(taskId)));
    if (busy.size !== before.size || [...busy.keys()].some((taskId) => !before.has(taskId)))
      this.#options.changed();
  }
}
