/**
 * Assembles a node's HTTP gateway. It lives as long as the agent, and is off while the cluster gives it no assignment.
 */
import { type HangWatch } from '#libs/faults';
import { findHaproxy } from '#libs/configuration';
import { LogLimiter } from '#libs/files';
import {
  clientLeftStatus,
  type EndpointsItem,
  type ForwardAuth,
  type Question,
  type Verdict,
} from '#libs/gateway';
import { throttled, type Log } from '#libs/log';
import type { FaultDomains, NodeConfig, ServiceId } from '#libs/model';
import type { NodeNetwork } from '#libs/network';
import { once } from 'node:events';
import { createConnection, type TcpNetConnectOpts } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { TrafficCounter } from '../traffic/traffic-counter.js';
import type { GatewayAssignment } from './assignment.js';
import { PasswordChecker } from './basic-auth.js';
import { ClosedConnections } from './closed-connections.js';
import { authEntrance, entrancesOf } from './entrances.js';
import { ForwardAuthClient, sourceFor } from './forward-auth.js';
import type { GatewayFolder } from './gateway-folder.js';
import { GatewayReconciler, type GatewayStatus } from './gateway-reconciler.js';
import { Haproxy, haproxyLogFile } from './haproxy.js';
import { HaproxyCallbacks } from './haproxy-callbacks.js';
import { HeldRequests, unavailable } from './held-requests.js';
import { Replacements } from './replacements.js';
import { RequestMonitor } from './request-monitor.js';
import { type HungHelpers } from '../node/hung-helpers.js';
import { PublishedAddress } from './published-address.js';
import { judgeVisitor } from './site-login.js';
import { isDeepStrictEqual } from 'node:util';

const saveDelayMs = 1_000;
const connectMsMax = 1_000;
const haproxyLogBytesMax = 2 ** 20;
/** A request for the health path within this time means that a load balancer watches the node. */
const healthCheckAgeMsMax = 60_000;
/** The time that a load balancer gets to notice the failing health path. */
const shutdownNoticeMs = 30_000;

export interface GatewayOptions {
  config: NodeConfig;
  folder: GatewayFolder;
  network: Pick<NodeNetwork, 'portHolders' | 'updateFirewall' | 'watchWithdrawn'>;
  traffic: TrafficCounter;
  hungHelpers: Pick<HungHelpers, 'note'>;
  nowMs(): number;
  log: Log;
  faults: FaultDomains;
}

export interface GatewayListener {
  statusChanged(): void;
  busyTasksChanged(): void;
}

export class Gateway {
  readonly #options: GatewayOptions;
  readonly #log: Log;
  readonly #reconciler: GatewayReconciler;
  readonly #callbacks: HaproxyCallbacks;
  readonly #monitor: RequestMonitor;
  readonly #passwords = new PasswordChecker();
  readonly #closed = new ClosedConnections();
  readonly #forwardAuth: ForwardAuthClient;
  readonly #held: HeldRequests;
  readonly #replacements: Replacements;
  readonly #haproxyLog: LogLimiter;
  readonly #hangs: HangWatch;
  readonly #published = new PublishedAddress();
  #assignment: GatewayAssignment | undefined;
  #endpoints: ReadonlyMap<ServiceId, EndpointsItem> = new Map();
  #withdrawn: ReadonlySet<string> = new Set();
  #isOn = false;
  /** True until the leader's first assignment. The saved one may be outdated. */
  #isRestored = true;
  #healthCheckedAtMs = Number.NEGATIVE_INFINITY;
  #listener: GatewayListener | undefined;
  #unwatch: (() => void) | undefined;
  #saveTimer: NodeJS.Timeout | undefined;

  constructor(options: GatewayOptions) {
    this.#options = options;
    const { config, folder, network, traffic, faults, log } = options;
    this.#log = throttled(log);
    const haproxy = new Haproxy(folder, findHaproxy());
    const endpointsOf = (serviceId: ServiceId): EndpointsItem | undefined => this.#endpoints.get(serviceId);
    this.#hangs = haproxy.hangWatch(() => options.hungHelpers.note('HAProxy'));
    this.#haproxyLog = new LogLimiter(folder.pathOf(haproxyLogFile), haproxyLogBytesMax);
    this.#forwardAuth = new ForwardAuthClient({
      source: config.network.linkLocalGateway,
      endpointsOf,
      blocksOutside: () => this.#assignment?.blocksOutside === true,
    });
    this.#held = new HeldRequests({
      verdict: (serviceId, entrance) => this.#verdictOnHeld(serviceId, entrance),
      isBeingReplaced: (serviceId) => this.#replacements.has(serviceId),
      // Count held requests only for services that can sleep. Requests held for a replacement must not add replicas.
      counted: (serviceId, held) => traffic.setHeld(serviceId, this.#canSleep(serviceId) ? held : 0),
    });
    this.#replacements = new Replacements({
      entrancesOf: (serviceId) => [...entrancesOf(this.#assignment, serviceId).keys()],
      probe: (serviceId, entrances) => this.#probe(serviceId, entrances),
      released: () => {
        this.#held.recheck();
        this.#reconciler.kick('end of a hold');
      },
    });
    this.#monitor = new RequestMonitor({
      haproxy,
      traffic,
      accessLogFile: join(config.stateDir, 'gateway-access.log'),
      endpointsOf,
      backends: () => this.#reconciler.states.at(-1)?.backends,
      changed: () => faults.outside(() => this.#reconciler.kick('ejection')),
      nowMs: options.nowMs,
      log,
    });
    this.#callbacks = new HaproxyCallbacks({
      folder,
      answer: (question, gone) => this.#answer(question, gone),
      finished: (record) => {
        if (record.isHealthCheck) this.#healthCheckedAtMs = performance.now();
        else this.#monitor.finished(record);
      },
      challenges: () => new Map(this.#assignment?.challenges.map((item) => [item.id, item])),
      faults,
      log: this.#log,
    });
    this.#reconciler = new GatewayReconciler({
      config,
      folder,
      haproxy,
      network,
      turnOn: () => this.#turnOn(),
      turnOff: () => this.#turnOff(),
      avoided: ({ endpoints }) => new Set([...this.#withdrawn, ...this.#monitor.ejected(endpoints)]),
      holds: () => this.#replacements.state,
      drainOf: (serviceId) => this.#replacements.drainOf(serviceId),
      statusChanged: () => this.#listener?.statusChanged(),
      busyTasksChanged: () => this.#listener?.busyTasksChanged(),
      log,
    });
  }

  get status(): GatewayStatus {
    return this.#reconciler.status;
  }

  /** Tasks that have left this gateway but still have requests in flight. */
  get busyTaskIds(): string[] {
    return this.#reconciler.busyTaskIds;
  }

  /** There is one listener at a time: the session. Returns a function that stops watching. */
  watch(listener: GatewayListener): () => void {
    this.#listener = listener;
    return () => {
      if (this.#listener === listener) this.#listener = undefined;
    };
  }

  /** Resumes from an earlier agent's saved assignment, without waiting for the cluster. */
  start(): void {
    const { folder, network } = this.#options;
    this.#unwatch = network.watchWithdrawn((taskIds) => {
      const before = this.#withdrawn;
      this.#withdrawn = new Set(taskIds);
      if (!isDeepStrictEqual(this.#withdrawn, before) && this.#isOn)
        this.#reconciler.kick('unreachable tasks');
    });
    this.#take(folder.savedAssignment());
    this.#reconciler.start(this.#assignment);
  }

  /** Undefined turns the gateway off. Resolves when no new request goes to a task that the assignment lacks. Never rejects. */
  apply(assignment: GatewayAssignment | undefined): Promise<void> {
    const before = this.#endpoints;
    this.#take(assignment);
    if (this.#isRestored) this.#replacements.catchUp(before, this.#endpoints);
    this.#isRestored = false;
    if (assignment !== undefined) this.#saveTimer ??= setTimeout(() => this.#save(), saveDelayMs).unref();
    return this.#reconciler.apply(assignment).then(() => this.#held.recheck());
  }

  /** Makes the health path fail, and keeps serving. Resolves when visitors have had time to go to other nodes. */
  async announceShutdown(): Promise<void> {
    this.#reconciler.announceShutdown();
    if (this.#assignment?.failover) return this.#published.untilForgotten(this.#log);
    if (!this.#isOn || performance.now() - this.#healthCheckedAtMs > healthCheckAgeMsMax) return;
    this.#log('info', 'the gateway keeps serving until its load balancer has noticed the shutdown', {
      waitMs: shutdownNoticeMs,
    });
    await sleep(shutdownNoticeMs, undefined, { ref: false });
  }

  /** The health path fails while the node stays out of its cluster, because its routes go out of date. */
  setAway(isAway: boolean): void {
    this.#reconciler.setAway(isAway);
  }

  /** Called when the agent exits. HAProxy keeps serving, unless it was turned off first. */
  async stop(): Promise<void> {
    this.#unwatch?.();
    // Stop the replacements last. Otherwise their held requests would get 503 instead of waiting for the next agent.
    await this.#reconciler.stop();
    this.#save();
    this.#turnOff();
    this.#replacements.stop();
  }

  #take(assignment: GatewayAssignment | undefined): void {
    this.#assignment = assignment;
    this.#endpoints = new Map(assignment?.endpoints.map((item) => [item.id, item]));
    this.#replacements.follow(this.#endpoints);
    this.#published.follow(assignment);
  }

  #save(): void {
    clearTimeout(this.#saveTimer);
    this.#saveTimer = undefined;
    try {
      if (this.#assignment !== undefined) this.#options.folder.saveAssignment(this.#assignment);
    } catch (error) {
      this.#log('warn', "cannot save the gateway's routes to disk", { error });
    }
  }

  async #turnOn(): Promise<void> {
    if (this.#isOn) return;
    this.#options.folder.create();
    await this.#callbacks.start();
    this.#monitor.start();
    this.#haproxyLog.start();
    this.#hangs.start();
    this.#isOn = true;
  }

  #turnOff(): void {
    this.#isOn = false;
    this.#callbacks.stop();
    this.#held.stop();
    this.#monitor.stop();
    this.#haproxyLog.stop();
    this.#hangs.stop();
    this.#passwords.stop();
    this.#forwardAuth.stop();
  }

  async #answer(question: Question, gone: AbortSignal): Promise<Verdict> {
    if (question.kind === 'hold') return this.#hold(question.serviceId, question.route, question, gone);
    const [check] = this.#reconciler.states.flatMap(({ checks }) => checks.get(question.checkId) ?? []);
    if (check === undefined) return unavailable;
    if (check.kind === 'login') return judgeVisitor(check, question);
    if (check.kind === 'forward-auth') return this.#askAuth(check, question, gone);
    return this.#passwords.verify(check, question.headers.find(([name]) => name === 'authorization')?.[1]);
  }

  async #hold(
    serviceId: ServiceId,
    entrance: string,
    { client }: Question,
    gone: AbortSignal,
  ): Promise<Verdict> {
    const verdict = await this.#held.hold(serviceId, entrance, gone);
    const hasLeft = verdict.isAllowed && client && (await this.#closed.has(client));
    return hasLeft ? { isAllowed: false, status: clientLeftStatus } : verdict;
  }

  /** Holds the request while the auth service sleeps or its only task is replaced. */
  async #askAuth(
    auth: ForwardAuth,
    check: Extract<Question, { kind: 'check' }>,
    gone: AbortSignal,
  ): Promise<Verdict> {
    const { serviceId } = auth;
    if (serviceId === undefined) return this.#forwardAuth.ask(auth, check);
    const mustWait = (): boolean =>
      (this.#replacements.has(serviceId) && this.#replacements.holds(serviceId, authEntrance(auth))) ||
      (!this.#endpoints.get(serviceId)?.endpoints.length && this.#canSleep(serviceId));
    try {
      if (!mustWait()) return await this.#forwardAuth.ask(auth, check);
    } catch (error) {
      // Hold the request if a replacement began while the auth server was being asked.
      if (!mustWait()) throw error;
    }
    const verdict = await this.#hold(serviceId, authEntrance(auth), check, gone);
    return verdict.isAllowed ? this.#forwardAuth.ask(auth, check) : verdict;
  }

  #canSleep(serviceId: ServiceId): boolean {
    return [...entrancesOf(this.#assignment, serviceId).values()].some(({ wakes }) => wakes);
  }

  async #verdictOnHeld(serviceId: ServiceId, entrance: string): Promise<Verdict | undefined> {
    if (this.#replacements.holds(serviceId, entrance)) return undefined;
    if (this.#canSleep(serviceId))
      return (await this.#probe(serviceId, [entrance])).length === 0 ? undefined : { isAllowed: true };
    // After a restart, keep holding until the leader's first assignment. An agent that was killed may not have saved
    // that a hold began, so the saved assignment cannot show that it is over.
    if (this.#isRestored) return undefined;
    return this.#endpoints.get(serviceId)?.endpoints.length ? { isAllowed: true } : unavailable;
  }

  /**
   * Returns the entrances at which one of the service's tasks accepts connections, or that lead to no port. A task
   * without a health check counts as running before its program listens.
   */
  async #probe(serviceId: ServiceId, names: readonly string[]): Promise<string[]> {
    const { applied } = this.#reconciler;
    const current = new Set(this.#endpoints.get(serviceId)?.endpoints.map(({ taskId }) => taskId));
    const endpoint = applied?.endpoints
      .find(({ id }) => id === serviceId)
      ?.endpoints.find(({ taskId }) => current.has(taskId));
    if (endpoint === undefined) return [];
    const ports = names.map((name) => entrancesOf(applied, serviceId).get(name)?.portOf(endpoint));
    const localAddress = sourceFor(endpoint, this.#options.config.network.linkLocalGateway);
    const open = new Set<number | undefined>();
    await Promise.all(
      Array.from(new Set(ports), async (port) => {
        if (port === undefined || (await connects({ host: endpoint.address, port, localAddress })))
          open.add(port);
      }),
    );
    return names.filter((_name, index) => open.has(ports[index]));
  }
}

function connects(to: TcpNetConnectOpts): Promise<boolean> {
  const socket = createConnection(to);
  return once(socket, 'connect', { signal: AbortSignal.timeout(connectMsMax) })
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}
