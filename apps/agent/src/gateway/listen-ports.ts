/**
 * Decides where the gateway listens. A service that publishes port 80 or 443 always gets that port, and a program that
 * already uses one keeps it.
 */
import type { GatewayPort, NodeNetwork } from '#libs/network';
import { bindFailure, portInUse } from '../engine/networks/port-check.js';
import { gatewayPorts, type GatewayAssignment } from './assignment.js';

const probeIntervalMs = 1_000;
/** A port must be free for this long before the gateway takes it, so that a restarting program gets it back. */
const freeMsMin = 4_000;

export interface ListenPortsOptions {
  /** Absent: all addresses of both families. */
  addresses: readonly string[] | undefined;
  /** See `NodeConfig.gatewayPortOffset`. */
  portOffset?: number;
  network: Pick<NodeNetwork, 'portHolders'>;
}

export class ListenPorts {
  readonly #addresses: readonly string[];
  readonly #portOffset: number;
  readonly #network: ListenPortsOptions['network'];
  /** The ports that something else uses or has just used. */
  readonly #taken = new Map<number, { holder: string; seenAtMs: number; probedAtMs: number }>();

  constructor(options: ListenPortsOptions) {
    this.#addresses = options.addresses ?? ['0.0.0.0', '::'];
    this.#portOffset = options.portOffset ?? 0;
    this.#network = options.network;
  }

  /** True if a port is taken, so that a later `choose` may find it free. */
  get isWaiting(): boolean {
    return this.#taken.size > 0;
  }

  /** `held` lists where the gateway listens now. */
  async choose(
    publishers: GatewayAssignment['publishers'],
    held: readonly GatewayPort[],
  ): Promise<{ listeners: GatewayPort[]; errors: string[] }> {
    const listeners: GatewayPort[] = [];
    const errors: string[] = [];
    for (const port of Object.values(gatewayPorts)) {
      const publisher = publishers.find((each) => each.port === port);
      if (publisher !== undefined) {
        this.#taken.delete(port);
        errors.push(`port ${port} is published by service ${publisher.service}`);
        continue;
      }
      const own = held.filter((each) => each.port === port);
      listeners.push(...(own.length > 0 ? own : await this.#take(port)));
      const holder = this.#taken.get(port)?.holder;
      if (holder !== undefined) errors.push(`port ${port + this.#portOffset} is in use by ${holder}`);
    }
    return { listeners, errors };
  }

  /** Empty if the port is taken. */
  async #take(port: number): Promise<GatewayPort[]> {
    const nowMs = performance.now();
    const known = this.#taken.get(port);
    if (known !== undefined && nowMs - known.probedAtMs < probeIntervalMs) return [];
    const hostPort = port + this.#portOffset;
    const free: GatewayPort[] = [];
    let isBound = false;
    for (const address of this.#addresses) {
      const failure = await bindFailure({ protocol: 'tcp', hostAddress: address, hostPort });
      if (failure === undefined) free.push({ address, port });
      // Only "in use" counts. Any other error means that the machine has no such address, as without IPv6.
      isBound ||= failure === portInUse;
    }
    // Reuse the known holder's name, because looking it up is slow on a node with many processes.
    const holder = isBound && known ? known.holder : await this.#holderOf(hostPort);
    if (isBound || holder !== undefined) {
      this.#taken.set(port, { holder: holder ?? 'another program', seenAtMs: nowMs, probedAtMs: nowMs });
      return [];
    }
    if (known !== undefined && nowMs - known.seenAtMs < freeMsMin) {
      known.probedAtMs = nowMs;
      return [];
    }
    this.#taken.delete(port);
    return free;
  }

  /** Also finds containers with published ports, which have no socket. */
  async #holderOf(port: number): Promise<string | undefined> {
    const overlaps = (address: string | undefined): boolean =>
      address === undefined || this.#addresses.some((own) => own === address || own === '0.0.0.0');
    return (await this.#network.portHolders([port])).find(({ address }) => overlaps(address))?.holder;
  }
}
