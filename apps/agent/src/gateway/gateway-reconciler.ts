/**
 * The only loop that starts, changes, reloads and stops HAProxy. Nothing else may send it changes, because a reload
 * discards all runtime commands.
 */
import { Reconciler } from '#libs/concurrency';
import type { DesiredState } from '#libs/gateway';
import { throttled, type Log } from '#libs/log';
import { describeError, type NodeConfig, type NodeDescription, type ServiceId } from '#libs/model';
import type { GatewayPort, NodeNetwork } from '#libs/network';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { GatewayAssignment } from './assignment.js';
import { configurationOf, connectionLimit } from './configuration.js';
import type { Configuration, GatewayFolder } from './gateway-folder.js';
import { RefusedConfiguration, type Haproxy } from './haproxy.js';
import { HaproxyUpdater } from './haproxy-updater.js';
import { ListenPorts } from './listen-ports.js';
import { Quarantine } from './quarantine.js';
import { BusyTasks, readRequests } from './requests-in-flight.js';
import { StreamCloser, type StreamCloserOptions } from './stream-closer.js';

export type GatewayStatus = NodeDescription['gateway'];

const watchIntervalMs = 100;
const retryIntervalMs = 1_000;

export interface GatewayReconcilerOptions {
  config: Pick<NodeConfig, 'gatewayAddresses' | 'gatewayPortOffset' | 'network'>;
  folder: GatewayFolder;
  haproxy: Haproxy;
  network: Pick<NodeNetwork, 'portHolders' | 'updateFirewall'>;
  /** Starts the parts of the agent that HAProxy depends on, and `turnOff` stops them. Both calls may be repeated. */
  turnOn(): Promise<void>;
  turnOff(): void;
  /** Tasks to leave out. */
  avoided(assignment: GatewayAssignment): ReadonlySet<string>;
  /** The services whose requests are to be held, and those of their routes that are exempt. */
  holds(): { paused: ReadonlySet<ServiceId>; resumed: ReadonlySet<string> };
  drainOf: StreamCloserOptions['drainOf'];
  statusChanged(): void;
  busyTasksChanged(): void;
  log: Log;
}

export class GatewayReconciler {
  readonly #options: GatewayReconcilerOptions;
  readonly #log: Log;
  readonly #updater: HaproxyUpdater;
  readonly #ports: ListenPorts;
  readonly #busy: BusyTasks;
  readonly #quarantine = new Quarantine();
  readonly #reconciler: Reconciler;
  /** Undefined if the gateway should be off. */
  #assignment: GatewayAssignment | undefined;
  /** True if the assignment was saved by an earlier agent, and so may be older than HAProxy's configuration. */
  #isRestored = false;
  #isShuttingDown = false;
  #isAway = false;
  /** Callers of `apply` whose assignment no run has picked up yet. */
  #waiting: (() => void)[] = [];
  #rendered: DesiredState | undefined;
  #applied: GatewayAssignment | undefined;
  #status: GatewayStatus;
  #retry: NodeJS.Timeout | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: GatewayReconcilerOptions) {
    this.#options = options;
    const { haproxy, folder, config, network, log } = options;
    this.#log = throttled(log);
    this.#updater = new HaproxyUpdater(haproxy, folder, log);
    this.#ports = new ListenPorts({
      addresses: config.gatewayAddresses,
      portOffset: config.gatewayPortOffset,
      network,
    });
    const streams = new StreamCloser({ haproxy, drainOf: options.drainOf });
    this.#busy = new BusyTasks({
      read: () => readRequests(haproxy),
      changed: options.busyTasksChanged,
      remaining: (requests) => void streams.close(requests),
    });
    this.#reconciler = new Reconciler({
      name: 'gateway',
      run: () => this.#run(),
      retryMs: { first: 100, max: retryIntervalMs },
      failed: (error) => this.#log('error', 'cannot update the gateway; retrying', { error }),
      nowMs: () => performance.now(),
    });
  }

  get status(): GatewayStatus {
    return this.#status;
  }

  get busyTaskIds(): string[] {
    return this.#busy.taskIds;
  }

  /** The newest assignment whose tasks have been applied to HAProxy. */
  get applied(): GatewayAssignment | undefined {
    return this.#applied;
  }

  /** The desired and the loaded state, in that order. They differ while HAProxy is reloading or cannot reload. */
  get states(): DesiredState[] {
    return [this.#rendered, this.#updater.loaded?.state].filter((state) => state !== undefined);
  }

  start(restored: GatewayAssignment | undefined): void {
    this.#assignment = restored;
    this.#isRestored = true;
    this.#options.haproxy.adopt();
    this.#reconciler.start();
  }

  /** Stops the loop, but leaves HAProxy running. */
  async stop(): Promise<void> {
    await this.#reconciler.stop();
    this.#endWatch();
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /**
   * Resolves when HAProxy has been updated as far as possible. Never rejects: failures are retried, and shown in
   * `status`.
   */
  apply(assignment: GatewayAssignment | undefined): Promise<void> {
    const staysOff = !this.#isRestored && assignment === undefined && this.#assignment === undefined;
    this.#assignment = assignment;
    this.#isRestored = false;
    if (!this.#reconciler.isOn || (staysOff && !this.#options.haproxy.isRunning)) return Promise.resolve();
    this.kick('assignment');
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Makes the health path fail from now on. */
  announceShutdown(): void {
    this.#isShuttingDown = true;
    if (this.#assignment !== undefined) this.kick('shutdown');
  }

  setAway(isAway: boolean): void {
    if (isAway === this.#isAway) return;
    this.#isAway = isAway;
    if (this.#assignment !== undefined) this.kick('health path');
  }

  kick(cause: string): void {
    this.#reconciler.kick(cause);
  }

  async #run(): Promise<void> {
    const waiting = this.#waiting.splice(0);
    const assignment = this.#assignment;
    try {
      if (assignment !== undefined && (await this.#serve(assignment)) === 'again') {
        this.#waiting.push(...waiting.splice(0));
        this.kick('reload');
      }
      // Keep an adopted HAProxy running until the cluster has said whether it is wanted, even without a saved
      // assignment.
      if (assignment === undefined && !this.#isRestored) await this.#turnOff();
    } catch (error) {
      if (assignment !== undefined) this.#publish([describeError(error)]);
      throw error;
    } finally {
      for (const resolve of waiting) resolve();
    }
  }

  async #serve(assignment: GatewayAssignment): Promise<'done' | 'again'> {
    const { haproxy, folder, config, avoided, log } = this.#options;
    const isRestored = this.#isRestored;
    // Read together with the assignment, which may be replaced during the waits below.
    const holds = this.#options.holds();
    await this.#options.turnOn();
    haproxy.onExit = () => this.kick('HAProxy has exited');
    if (haproxy.isAdopted) this.#timer ??= setInterval(() => this.#watch(), watchIntervalMs).unref();
    if (haproxy.hasDied) log('warn', 'HAProxy has exited; starting it again');
    const held = haproxy.isRunning || haproxy.hasDied ? folder.listeners : [];
    const { listeners, errors } = await this.#ports.choose(assignment.publishers, held);
    const { errors: refusals, ...accepted } = this.#quarantine.filter(assignment);
    const node = {
      listeners,
      portOffset: config.gatewayPortOffset,
      source: config.network.linkLocalGateway,
      connectionsMax: connectionLimit(),
      avoided: avoided(assignment),
      ...holds,
      isShuttingDown: this.#isShuttingDown || this.#isAway,
    };
    const wanted = configurationOf({ ...assignment, ...accepted }, node, this.#rendered);
    this.#rendered = wanted.state;
    const pauseMs = this.#updater.pauseMsBefore(wanted);
    if (pauseMs > 0) return sleep(pauseMs, 'again');
    let hasFailed = false;
    const recorded = folder.listeners;
    // Record new ports before HAProxy binds them. If this agent is killed in between, the next one would otherwise take
    // its own HAProxy for another program, and stop it.
    const added = wanted.listeners.filter(
      (each) => !recorded.some((known) => isDeepStrictEqual(known, each)),
    );
    if (added.length > 0) folder.listeners = [...recorded, ...added];
    try {
      if (!isRestored || !haproxy.isRunning || node.isShuttingDown) await this.#update(wanted);
    } catch (error) {
      if (error instanceof RefusedConfiguration && this.#quarantine.blame(error.alert, wanted, assignment)) {
        await this.#recordListeners(recorded);
        return 'again';
      }
      hasFailed = true;
      errors.push(describeError(error));
    }
    this.#applied = assignment;
    await this.#recordListeners(recorded);
    this.#publish([...errors, ...refusals]);
    if (!isRestored) await this.#busy.follow(assignment.endpoints);
    if (haproxy.isRunning) await this.#updater.deleteRetired(this.#busy.taskIds);
    const isUnfinished =
      hasFailed || this.#ports.isWaiting || this.#updater.hasRetiredServers || node.avoided.size > 0;
    clearTimeout(this.#retry);
    if (isUnfinished) this.#retry = setTimeout(() => this.kick('retry'), retryIntervalMs).unref();
    return 'done';
  }

  #update(wanted: Configuration): Promise<void> {
    return wanted.listeners.length === 0 ? this.#updater.stop() : this.#updater.update(wanted);
  }

  /** `before` is the record from before this run, which the firewall has. */
  async #recordListeners(before: readonly GatewayPort[]): Promise<void> {
    const { haproxy, folder, network } = this.#options;
    const listeners = haproxy.isRunning ? (this.#updater.loaded?.listeners ?? before) : [];
    if (!isDeepStrictEqual(listeners, folder.listeners)) folder.listeners = listeners;
    if (!isDeepStrictEqual(listeners, before)) await network.updateFirewall();
  }

  async #turnOff(): Promise<void> {
    const { folder, network, statusChanged } = this.#options;
    const hadListeners = folder.listeners.length > 0;
    this.#endWatch();
    await this.#updater.stop();
    this.#options.turnOff();
    folder.remove();
    this.#rendered = undefined;
    this.#applied = undefined;
    this.#status = undefined;
    statusChanged();
    this.#options.busyTasksChanged();
    if (hadListeners) await network.updateFirewall();
  }

  #watch(): void {
    if (this.#options.haproxy.hasDied) this.kick('HAProxy has exited');
    if (!this.#options.haproxy.isAdopted) clearInterval(this.#timer);
  }

  #endWatch(): void {
    this.#options.haproxy.onExit = undefined;
    clearTimeout(this.#retry);
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.#busy.stop();
  }

  #publish(errors: string[]): void {
    const ports = [...new Set(this.#options.folder.listeners.map(({ port }) => port))];
    const status = { ports, ...(errors.length === 0 ? {} : { errors }) };
    if (isDeepStrictEqual(status, this.#status)) return;
    this.#status = status;
    this.#log(errors.length === 0 ? 'info' : 'warn', 'gateway status changed', status);
    this.#options.statusChanged();
  }
}
