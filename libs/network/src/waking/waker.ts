/**
 * Holds this node's lookups of sleeping services and its connections to them, and reports which services are wanted.
 *
 * The balancer logs and drops the first packet of a connection to a sleeping service. The waker sends that packet again once the
 * service has an endpoint, so the connection is an ordinary one and never passes through the agent. If the agent restarts or a
 * limit is reached, the client's own retransmission takes its place.
 */
import { describeError, type CallReport, type ServiceId } from '#libs/model';
import type { NetworkProgram, NodeNetworkOptions } from '../contract.js';
import type { ConnectionTable } from '../kernel/connection-table.js';
import { readFirstPacket } from './first-packet.js';
import { PacketLog } from './packet-log.js';
import { hasSleepers, Sleepers } from './sleepers.js';
import { UseSampler } from './use-sampler.js';

const tickMs = 250;
/** The resolvers of glibc, musl and Go give up on a question after 5 s. */
const lookupHoldMs = 4_000;
const packetHoldMs = 60_000;
const heldPerServiceMax = 1_000;

interface Held {
  untilMs: number;
  release(isAwake: boolean): void;
}

export class Waker {
  readonly #warn: NodeNetworkOptions['warn'];
  readonly #log: PacketLog;
  readonly #sampler: UseSampler;
  readonly #listeners = new Set<(report: CallReport) => void>();
  readonly #held = new Map<ServiceId, Map<string | symbol, Held>>();
  readonly #lookedUp = new Set<ServiceId>();
  #sleepers = new Sleepers();
  #timer: NodeJS.Timeout | undefined;
  #isSampling = false;
  #hasWarned = false;

  constructor(node: NodeNetworkOptions, connections: ConnectionTable) {
    this.#warn = node.warn;
    this.#log = new PacketLog(node, (packet) => this.#holdPacket(packet));
    this.#sampler = new UseSampler(connections);
  }

  /** The group to which the balancer should log first packets. Undefined if it should refuse them. */
  async logGroupFor(program: NetworkProgram): Promise<number | undefined> {
    return hasSleepers(program) ? this.#log.open() : undefined;
  }

  /** Call once the kernel and DNS have the program. */
  follow(program: NetworkProgram): void {
    this.#sleepers = new Sleepers(program);
    this.#release(performance.now());
    if (hasSleepers(program)) this.#timer ??= setInterval(() => this.#tick(), tickMs).unref();
    else this.#stopTimer();
  }

  watch(listener: (report: CallReport) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Call for each lookup of a service that may sleep. Resolves to whether the service has an endpoint, as soon as it has one. */
  async wake(id: ServiceId): Promise<boolean> {
    this.#lookedUp.add(id);
    return new Promise((resolve) => this.#hold(id, Symbol(), lookupHoldMs, resolve));
  }

  async close(): Promise<void> {
    this.#stopTimer();
    await this.#log.close();
    this.#release(Infinity);
  }

  #stopTimer(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #holdPacket(bytes: Buffer): void {
    const packet = readFirstPacket(bytes);
    const id = packet && this.#sleepers.byVirtualAddress.get(packet.destination);
    if (packet === undefined || id === undefined) return;
    this.#hold(id, packet.flow, packetHoldMs, (isAwake) => {
      if (isAwake && packet.resendable) this.#log.send(packet.resendable);
    });
  }

  #hold(id: ServiceId, key: string | symbol, holdMs: number, release: Held['release']): void {
    if (!this.#sleepers.asleep.has(id)) return release(true);
    const held = this.#held.get(id) ?? new Map<string | symbol, Held>();
    if (held.size >= heldPerServiceMax) return release(false);
    if (held.size === 0) this.#report([id], 'waiting');
    this.#held.set(id, held.set(key, { untilMs: performance.now() + holdMs, release }));
  }

  #release(nowMs: number): void {
    for (const [id, held] of this.#held) {
      const isAwake = !this.#sleepers.asleep.has(id);
      for (const [key, { untilMs, release }] of held) {
        if (!isAwake && untilMs > nowMs) continue;
        held.delete(key);
        release(isAwake);
      }
      if (held.size === 0) this.#held.delete(id);
    }
  }

  #tick(): void {
    this.#release(performance.now());
    // Reports are lost while there is no leader, so they are repeated.
    this.#report(this.#held.keys(), 'waiting');
    this.#report(this.#lookedUp, 'used');
    this.#lookedUp.clear();
    // Restarts the program if it has exited.
    void this.#log.open();
    if (!this.#isSampling) void this.#sample();
  }

  async #sample(): Promise<void> {
    this.#isSampling = true;
    try {
      this.#report(await this.#sampler.sample(this.#sleepers, performance.now()), 'used');
    } catch (error) {
      if (!this.#hasWarned)
        this.#warn?.(
          `connections to this node's tasks do not keep their services awake: ${describeError(error)}`,
        );
      this.#hasWarned = true;
    } finally {
      this.#isSampling = false;
    }
  }

  #report(ids: Iterable<ServiceId>, state: CallReport[ServiceId]): void {
    const entries = Array.from(ids, (id) => [id, state] as const);
    if (entries.length > 0) for (const listener of this.#listeners) listener(Object.fromEntries(entries));
  }
}
