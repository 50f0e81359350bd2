/**
 * The simulated network, which loses, duplicates, delays and reorders messages. Each direction of a link can be cut
 * separately.
 */
import type { SeededRandom } from './random.js';
import type { Scheduler } from './scheduler.js';

export interface NetworkOptions {
  latencyMs: readonly [least: number, most: number];
  dropChance: number;
  duplicateChance: number;
  /** The chance that a message gets an extra delay, so that later messages overtake it. */
  detourChance: number;
  detourMs: number;
}

export class SimNetwork<Packet> {
  readonly #receivers = new Map<string, (from: string, packet: Packet) => void>();
  readonly #cuts = new Set<string>();
  /** While true, no message is lost, duplicated or sent on a detour. */
  isReliable = false;
  /** Lets a plot intercept messages. Returns true for a message that the plot drops or delivers itself. */
  take: ((from: string, to: string, packet: Packet) => boolean) | undefined;
  readonly #scheduler: Scheduler;
  readonly #random: SeededRandom;
  readonly #options: NetworkOptions;

  constructor(scheduler: Scheduler, random: SeededRandom, options: NetworkOptions) {
    this.#scheduler = scheduler;
    this.#random = random;
    this.#options = options;
  }

  attach(id: string, receive: (from: string, packet: Packet) => void): void {
    this.#receivers.set(id, receive);
  }

  detach(id: string): void {
    this.#receivers.delete(id);
  }

  cut(from: string, to: string): void {
    this.#cuts.add(`${from} ${to}`);
  }

  mend(from: string, to: string): void {
    this.#cuts.delete(`${from} ${to}`);
  }

  mendAll(): void {
    this.#cuts.clear();
  }

  isCut(from: string, to: string): boolean {
    return this.#cuts.has(`${from} ${to}`);
  }

  /** With `once`, the packet may be lost, but is never duplicated. */
  send(from: string, to: string, packet: Packet, { once } = { once: false }): void {
    const random = this.#random;
    const options = this.#options;
    if (this.take?.(from, to, packet) === true) return;
    if (!this.isReliable && random.chance(options.dropChance)) return;
    this.#deliverLater(from, to, packet);
    if (!once && !this.isReliable && random.chance(options.duplicateChance))
      this.#deliverLater(from, to, packet);
  }

  /** Delivers a packet that was intercepted earlier. */
  pass(from: string, to: string, packet: Packet): void {
    this.#deliverLater(from, to, packet);
  }

  /** Draws a latency. Streams use this directly, because they keep their order and lose nothing unless they are cut. */
  latencyMs(): number {
    const [least, most] = this.#options.latencyMs;
    return least + this.#random.fraction() * (most - least);
  }

  #deliverLater(from: string, to: string, packet: Packet): void {
    const random = this.#random;
    const options = this.#options;
    const isDetour = !this.isReliable && random.chance(options.detourChance);
    const latencyMs = this.latencyMs() + (isDetour ? random.fraction() * options.detourMs : 0);
    this.#scheduler.after(latencyMs, () => {
      // A cut also drops the messages in flight.
      if (!this.isCut(from, to)) this.#receivers.get(to)?.(from, packet);
    });
  }
}
