/**
 * Keeps the network namespace of a container that has just died. Without it the kernel takes the namespace apart at
 * once: what the program sent last, even the end of its connections, may never leave it, and a connection that begins
 * before every balancer has heard of the death meets silence and hangs for seconds. With it the kernel refuses such a
 * connection at once, and the client may try again.
 *
 * Holds are released together: taking namespaces apart keeps the kernel's one network lock for as long with a hundred as
 * with one, and containers that start meanwhile wait for it.
 */
import { closeSync, openSync } from 'node:fs';
import type { ContainerNetwork } from '../contract.js';
import type { RuntimeClock } from '../options.js';

/** Time in which every balancer that listens has let go of the container. */
const lingerMs = 3_000;

/**
 * No balancer leads to interfaces on a parent device, and the next container with their address could not begin before the
 * namespace is gone. Network plugins remove their devices themselves, and expect to find them. On a switched network a dead
 * container would go on answering ARP for its addresses, which another one may be about to take over.
 */
export function mayHoldNetwork({ mode, interfaces }: ContainerNetwork): boolean {
  if (interfaces.length > 0 && interfaces.every(({ isSwitched }) => isSwitched)) return false;
  return mode === 'routed' && !interfaces.some(({ parent, plugin }) => parent && !plugin);
}

/** Network namespaces of a node's ended containers, until they are released. */
export class EndedNetworks {
  readonly #clock: RuntimeClock;
  readonly #untilMs = new Map<NetworkHold, number>();
  #cancelTimer: (() => void) | undefined;

  constructor(clock: RuntimeClock) {
    this.#clock = clock;
  }

  add(hold: NetworkHold): void {
    this.#untilMs.set(hold, this.#clock.nowMs() + lingerMs);
    this.#cancelTimer ??= this.#clock.setTimeout(() => this.#release(), lingerMs);
  }

  delete(hold: NetworkHold): void {
    this.#untilMs.delete(hold);
  }

  close(): void {
    this.#cancelTimer?.();
    for (const hold of this.#untilMs.keys()) hold.release();
  }

  #release(): void {
    const nowMs = this.#clock.nowMs();
    for (const [hold, untilMs] of this.#untilMs) if (untilMs <= nowMs) hold.release();
    this.#cancelTimer =
      this.#untilMs.size === 0 ? undefined : this.#clock.setTimeout(() => this.#release(), lingerMs);
  }
}

export class NetworkHold {
  readonly #ended: EndedNetworks;
  #descriptor: number | undefined;

  constructor(ended: EndedNetworks) {
    this.#ended = ended;
  }

  /** Holds the namespace from the start of the container's first process on. */
  take(pid: number): void {
    this.release();
    try {
      this.#descriptor = openSync(`/proc/${pid}/ns/net`, 'r');
    } catch {
      // The process has ended already, or this agent may open no more files: the container dies without a hold.
    }
  }

  /** Releases the namespace a little later, also when the container is removed meanwhile. */
  releaseSoon(): void {
    if (this.#descriptor !== undefined) this.#ended.add(this);
  }

  release(): void {
    this.#ended.delete(this);
    if (this.#descriptor !== undefined) closeSync(this.#descriptor);
    this.#descriptor = undefined;
  }
}
