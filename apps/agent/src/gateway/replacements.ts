/**
 * Tracks the services whose requests this gateway holds because their only task is being replaced. A hold begins when
 * the leader announces the replacement. It ends for each entrance when the next task accepts connections there. It ends
 * for all when the leader no longer expects a task, or a minute after the old task has exited.
 */
import type { EndpointsItem } from '#libs/gateway';
import type { ServiceId } from '#libs/model';
import { setTimeout as sleep } from 'node:timers/promises';

const holdMsMaxDefault = 60_000;
const pollMs = 25;
/** The longest delay that `setTimeout` accepts. With a longer one, the timer would fire at once. */
const timerMsMax = 2 ** 31 - 1;

/** The time between an old task's removal from the gateway and its exit. */
export interface OldTaskDrain {
  elapsedMs: number;
  graceMs: number;
}

export interface ReplacementsOptions {
  /** The names of the service's entrances: see `entrances.ts`. */
  entrancesOf(serviceId: ServiceId): readonly string[];
  /** Returns those of these entrances that accept connections, on a task that HAProxy has. */
  probe(serviceId: ServiceId, entrances: readonly string[]): Promise<readonly string[]>;
  /** Called when a hold has ended for some or all entrances. */
  released(): void;
  holdMsMax?: number;
}

export class Replacements {
  readonly #options: ReplacementsOptions;
  readonly #held = new Map<ServiceId, { open: Set<string>; timer?: NodeJS.Timeout }>();
  readonly #drains = new Map<ServiceId, { sinceMs: number; graceMs: number }>();
  /**
   * The replacements that the leader last announced. A hold that has timed out does not restart while its service stays
   * in this set.
   */
  #announced: ReadonlySet<ServiceId> = new Set();

  constructor(options: ReplacementsOptions) {
    this.#options = options;
  }

  /** The services with a hold, and their entrances for which it has ended. */
  get state(): { paused: ReadonlySet<ServiceId>; resumed: ReadonlySet<string> } {
    const resumed = new Set([...this.#held.values()].flatMap(({ open }) => [...open]));
    return { paused: new Set(this.#held.keys()), resumed };
  }

  has(serviceId: ServiceId): boolean {
    return this.#held.has(serviceId);
  }

  holds(serviceId: ServiceId, entrance: string): boolean {
    return this.#held.get(serviceId)?.open.has(entrance) === false;
  }

  /**
   * Undefined unless the service's next task is waiting for the old one to exit. A service can be in that state without
   * its requests being held, for example during a restore.
   */
  drainOf(serviceId: ServiceId): OldTaskDrain | undefined {
    const drain = this.#drains.get(serviceId);
    return drain && { elapsedMs: performance.now() - drain.sinceMs, graceMs: drain.graceMs };
  }

  /**
   * Holds the requests of the services whose tasks were all replaced while the agent was away, until the new tasks
   * accept connections.
   */
  catchUp(before: ReadonlyMap<ServiceId, EndpointsItem>, now: ReadonlyMap<ServiceId, EndpointsItem>): void {
    for (const { id, endpoints } of now.values()) {
      const known = new Set(before.get(id)?.endpoints.map(({ taskId }) => taskId));
      const areAllNew = endpoints.length > 0 && !endpoints.some(({ taskId }) => known.has(taskId));
      if (known.size > 0 && areAllNew && !this.#held.has(id)) void this.#hold(id);
    }
  }

  follow(items: ReadonlyMap<ServiceId, EndpointsItem>): void {
    this.#followDrains(items);
    const before = this.#announced;
    this.#announced = new Set(
      [...items.values()].filter(({ isBeingReplaced }) => isBeingReplaced).map(({ id }) => id),
    );
    for (const id of this.#announced) if (!before.has(id)) void this.#hold(id);
    for (const id of this.#held.keys())
      if (!this.#announced.has(id) && !items.get(id)?.endpoints.length) this.#end(id);
  }

  stop(): void {
    for (const { timer } of this.#held.values()) clearTimeout(timer);
    this.#held.clear();
    this.#drains.clear();
    this.#announced = new Set();
  }

  #followDrains(items: ReadonlyMap<ServiceId, EndpointsItem>): void {
    for (const id of this.#drains.keys()) {
      if (items.get(id)?.oldTaskGraceMs !== undefined) continue;
      this.#drains.delete(id);
      this.#limit(id);
    }
    for (const { id, oldTaskGraceMs: graceMs } of items.values()) {
      if (graceMs === undefined || this.#drains.has(id)) continue;
      this.#drains.set(id, { sinceMs: performance.now(), graceMs });
      this.#limit(id);
    }
  }

  /** Restarts the time limit of the service's hold, if it has one. */
  #limit(id: ServiceId): void {
    const hold = this.#held.get(id);
    if (hold === undefined) return;
    const { holdMsMax = holdMsMaxDefault } = this.#options;
    const drain = this.#drains.get(id);
    // The leader may never report the old task's exit. That task can take a minute to leave all gateways, one grace
    // period to drain, and another to stop.
    const limitMs = drain === undefined ? holdMsMax : 2 * (holdMsMax + drain.graceMs);
    clearTimeout(hold.timer);
    hold.timer = setTimeout(() => this.#end(id), Math.min(limitMs, timerMsMax)).unref();
  }

  /** Replaces the service's earlier hold, which a route to a wrong port may have kept until now. */
  async #hold(id: ServiceId): Promise<void> {
    const { entrancesOf, probe, released } = this.#options;
    clearTimeout(this.#held.get(id)?.timer);
    const hold = { open: new Set<string>() };
    this.#held.set(id, hold);
    this.#limit(id);
    const isCurrent = (): boolean => this.#held.get(id) === hold;
    const closed = (): string[] => entrancesOf(id).filter((name) => !hold.open.has(name));
    for (; isCurrent(); await sleep(pollMs, undefined, { ref: false })) {
      if (this.#announced.has(id)) continue;
      const opened = await probe(id, closed());
      if (!isCurrent()) return;
      for (const name of opened) hold.open.add(name);
      if (closed().length === 0) return this.#end(id);
      if (opened.length > 0) released();
    }
  }

  #end(id: ServiceId): void {
    clearTimeout(this.#held.get(id)?.timer);
    this.#held.delete(id);
    this.#options.released();
  }
}
