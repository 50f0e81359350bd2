/**
 * Tracks the services whose requests this gateway holds because their only task is being replaced. A hold begins when
 * the leader announces the replacement. It ends when the next task accepts connections, when the leader no longer
 * expects one, or when it times out.
 */
import type { EndpointsItem } from '#libs/gateway';
import type { ServiceId } from '#libs/model';
import { setTimeout as sleep } from 'node:timers/promises';

const holdMsMaxDefault = 60_000;
const pollMs = 25;

export interface ReplacementsOptions {
  /** Whether HAProxy has a task of the service, and that task accepts connections. */
  accepts(serviceId: ServiceId): Promise<boolean>;
  ended(): void;
  holdMsMax?: number;
}

export class Replacements {
  readonly #options: ReplacementsOptions;
  readonly #held = new Map<ServiceId, { timer: NodeJS.Timeout; sinceMs: number }>();
  /**
   * The replacements that the leader last announced. A hold that has timed out does not restart while its service stays
   * in this set.
   */
  #announced: ReadonlySet<ServiceId> = new Set();

  constructor(options: ReplacementsOptions) {
    this.#options = options;
  }

  get serviceIds(): ReadonlySet<ServiceId> {
    return new Set(this.#held.keys());
  }

  has(serviceId: ServiceId): boolean {
    return this.#held.has(serviceId);
  }

  /** Zero if the service's requests are not held. */
  heldMs(serviceId: ServiceId): number {
    const hold = this.#held.get(serviceId);
    return hold === undefined ? 0 : performance.now() - hold.sinceMs;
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
    const before = this.#announced;
    this.#announced = new Set(
      [...items.values()].filter(({ isBeingReplaced }) => isBeingReplaced).map(({ id }) => id),
    );
    for (const id of this.#announced) if (!before.has(id) && !this.#held.has(id)) void this.#hold(id);
    for (const id of this.#held.keys())
      if (!this.#announced.has(id) && !items.get(id)?.endpoints.length) this.#end(id);
  }

  stop(): void {
    for (const { timer } of this.#held.values()) clearTimeout(timer);
    this.#held.clear();
    this.#announced = new Set();
  }

  async #hold(id: ServiceId): Promise<void> {
    const { accepts, holdMsMax = holdMsMaxDefault } = this.#options;
    const timer = setTimeout(() => this.#end(id), holdMsMax).unref();
    this.#held.set(id, { timer, sinceMs: performance.now() });
    const isCurrent = (): boolean => this.#held.get(id)?.timer === timer;
    // The announcement is checked twice, in case another replacement began during the probe.
    while (isCurrent() && (this.#announced.has(id) || !(await accepts(id)) || this.#announced.has(id)))
      await sleep(pollMs, undefined, { ref: false });
    if (isCurrent()) this.#end(id);
  }

  #end(id: ServiceId): void {
    clearTimeout(this.#held.get(id)?.timer);
    this.#held.delete(id);
    this.#options.ended();
  }
}
