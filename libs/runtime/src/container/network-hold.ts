/**
 * Keeps the network namespace of an exited container alive for a short time. Otherwise the kernel destroys it at once:
 * the program's last packets, even its FINs, may never be sent, and a connection that starts before every balancer
 * knows of the exit gets no reply and hangs for seconds. With the namespace alive, such a connection is refused at once
 * and the client can retry. Holds are released in batches: destroying a hundred namespaces holds the kernel's global
 * network lock no longer than destroying one, and starting containers wait for that lock.
 */
import { closeSync, openSync } from 'node:fs';
import type { ContainerNetwork } from '../contract.js';
import type { RuntimeClock } from '../options.js';

/** How long a namespace is held: long enough for every connected balancer to remove the container. */
const lingerMs = 3_000;

/**
 * Whether to keep the network namespace after the container exits. It is not kept if an interface is on a parent
 * device: no balancer uses those, and the next container with that address could not start until the namespace is gone.
 * A network plugin's devices are the exception, because the plugin expects them to exist until it removes them. It is
 * not kept either if all interfaces are switched, because it would answer ARP for addresses that another container may
 * take.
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

  /** Opens the network namespace of the container's first process, which keeps it alive after that process exits. */
  take(pid: number): void {
    this.release();
    try {
      this.#descriptor = openSync(`/proc/${pid}/ns/net`, 'r');
    } catch {
      // The process has already exited, or the agent is out of file descriptors. The container runs without a hold.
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
