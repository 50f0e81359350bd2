/**
 * Handles ports that a service publishes while a program or a container of this node uses them. The balancer holds no
 * socket, so the kernel reports no conflict: without this, publishing port 22 would cut off sshd.
 *
 * Whoever was first keeps the port. A port that was in use when it was published is reserved: the service gets it only
 * while nobody else uses it. Reservations are stored, because after a reboot the agent may start before the program.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { dnsServerPort } from '#libs/balancer';
import { replaceWhole } from '#libs/files';
import { describeError, EnxameError, type BalanceItem, type PortConflict } from '#libs/model';
import type { LocalProgram, NodeNetworkOptions, ServicePort } from '../contract.js';
import { containerPorts, portName, readListeners, type PortHolder } from './port-holders.js';
import { readOrEmpty } from '../read-or-empty.js';

/** How often reserved ports are checked for a program that has started or exited. */
const checkIntervalMs = 2_000;
/**
 * How long the IPv6 relay waits before it opens a port that a program has released. The relay's socket would stop that
 * program from binding the port again after a restart.
 */
const relayDelayMs = 10 * 60_000;

export interface SharedPortsOptions
  extends Pick<NodeNetworkOptions, 'stateDir' | 'linkLocalGateway' | 'gatewayPorts' | 'warn'> {
  local(): LocalProgram;
  /** Called when the result of `follow` would change. */
  changed(): void;
}

function nameOf({ protocol, publishedPort }: ServicePort): string {
  return portName({ protocol, port: publishedPort });
}

function placesOf(holders: readonly PortHolder[]): string {
  return [...new Set(holders.map((holder) => `${holder.address} ${portName(holder)}`))].sort().join();
}

export class SharedPorts {
  readonly #options: SharedPortsOptions;
  readonly #file: string;
  #published = new Map<string, ServicePort>();
  #reserved = new Set<string>();
  /** The listening programs on all ports, as last read. */
  #listeners: PortHolder[] = [];
  /** Reserved ports that the IPv6 relay must not open, and when a program last held each. */
  readonly #withoutRelay = new Map<string, number>();
  #timer: NodeJS.Timeout | undefined;

  constructor(options: SharedPortsOptions) {
    this.#options = options;
    this.#file = join(options.stateDir, 'reserved-ports');
  }

  /**
   * Loads the stored reservations. `ports` were published before this agent started. Those without a reservation stay
   * with their service, because any program that uses one came later.
   */
  restore(ports: readonly ServicePort[]): void {
    this.#reserved = new Set(readOrEmpty(this.#file).split('\n').filter(Boolean));
    for (const name of this.#reserved) this.#withoutRelay.set(name, performance.now());
    // Treat reserved ports as newly published, so that `follow` checks them before it publishes anything.
    const settled = ports.filter((port) => !this.#reserved.has(nameOf(port)));
    this.#published = new Map(settled.map((port) => [nameOf(port), port]));
  }

  start(): void {
    this.#timer ??= setInterval(() => void this.#check().catch(() => undefined), checkIntervalMs).unref();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  async remove(): Promise<void> {
    this.#published.clear();
    this.#reserved.clear();
    await rm(this.#file, { force: true });
  }

  /** Takes the ports that services publish now, and returns those that the balancer must leave alone. */
  async follow(ports: readonly ServicePort[]): Promise<PortHolder[]> {
    const published = new Map(ports.map((port) => [nameOf(port), port]));
    const added = new Set([...published.keys()].filter((name) => !this.#published.has(name)));
    const reserved = new Set([...this.#reserved].filter((name) => published.has(name)));
    if (added.size > 0) {
      this.#listeners = await this.#readListeners(false);
      for (const holder of [...this.#listeners, ...containerPorts(this.#options.local())])
        if (added.has(portName(holder))) reserved.add(portName(holder));
    }
    this.#published = published;
    this.#reserve(reserved);
    const kept = this.#kept();
    this.#updateRelay(kept);
    return kept;
  }

  /** Those of the ports that the IPv6 relay may open. */
  relayed(ports: readonly ServicePort[]): ServicePort[] {
    return ports.filter((port) => !this.#withoutRelay.has(nameOf(port)));
  }

  async conflicts(services: readonly BalanceItem[]): Promise<PortConflict[]> {
    const holders = await this.holdersOf(this.#published);
    const conflicts = holders.flatMap((holder) => {
      const serviceId = this.#published.get(portName(holder))?.serviceId;
      const service = services.find(({ id }) => id === serviceId)?.name;
      const isKept = this.#reserved.has(portName(holder));
      return service === undefined ? [] : { ...holder, service, isKept };
    });
    // Report each port once, because a server may have many sockets.
    return [...new Map(conflicts.map((conflict) => [portName(conflict), conflict])).values()];
  }

  async requireFree(ports: readonly Pick<PortHolder, 'protocol' | 'port'>[]): Promise<void> {
    const [used] = await this.holdersOf(new Set(ports.map(portName)));
    if (used === undefined) return;
    const place = `${used.address ?? '0.0.0.0'}:${portName(used)}`;
    throw new EnxameError(
      'conflict',
      `failed to bind host port for ${place}: address already in use by ${used.holder}`,
    );
  }

  async holdersOf(names: { has(name: string): boolean; size: number }): Promise<PortHolder[]> {
    if (names.size === 0) return [];
    const isWanted = (holder: PortHolder): boolean => names.has(portName(holder));
    const listeners = (await this.#readListeners(false)).some(isWanted)
      ? await this.#readListeners(true)
      : [];
    return [...containerPorts(this.#options.local()), ...listeners].filter(isWanted);
  }

  /**
   * Excludes the node's DNS server, whose port the balancer never takes, and the HTTP gateway, which yields its ports
   * to services.
   */
  async #readListeners(withNames: boolean): Promise<PortHolder[]> {
    // Only warn on a failure, because the balancer and the tasks must keep working.
    const listeners = await readListeners(withNames).catch((error: unknown) => {
      this.#options.warn?.(`cannot check whether published ports are in use: ${describeError(error)}`);
      return [];
    });
    const own = this.#options.gatewayPorts?.() ?? [];
    const isGateway = ({ protocol, port, address = '0.0.0.0' }: PortHolder): boolean =>
      protocol === 'tcp' && own.some((each) => each.port === port && each.address === address);
    const isDns = ({ address, port }: PortHolder): boolean =>
      address === this.#options.linkLocalGateway && port === dnsServerPort;
    return listeners.filter((listener) => !isDns(listener) && !isGateway(listener));
  }

  #kept(): PortHolder[] {
    if (this.#reserved.size === 0) return [];
    return this.#onReserved([...this.#listeners, ...containerPorts(this.#options.local())]);
  }

  /**
   * Keeps the relay off ports that a program holds on 127.0.0.1, where the relay connects to reach the service. A
   * program on another address does not interfere.
   */
  #updateRelay(kept: readonly PortHolder[]): void {
    const nowMs = performance.now();
    for (const [name, atMs] of this.#withoutRelay)
      if (!this.#reserved.has(name) || nowMs - atMs > relayDelayMs) this.#withoutRelay.delete(name);
    for (const holder of kept) this.#withoutRelay.delete(portName(holder));
    for (const holder of kept)
      if ((holder.address ?? '127.0.0.1') === '127.0.0.1') this.#withoutRelay.set(portName(holder), nowMs);
  }

  #onReserved(holders: readonly PortHolder[]): PortHolder[] {
    return holders.filter((holder) => this.#reserved.has(portName(holder)));
  }

  #reserve(reserved: Set<string>): void {
    const added = [...reserved].filter((name) => !this.#reserved.has(name));
    if (added.length === 0 && reserved.size === this.#reserved.size) return;
    this.#reserved = reserved;
    for (const name of added)
      this.#options.warn?.(
        `a service publishes port ${name}, but that port is already in use on this node; see "enxame status"`,
      );
    try {
      replaceWhole(this.#file, [...reserved].join('\n'));
    } catch (error) {
      // Only warn, because a full disk must not stop the balancer.
      this.#options.warn?.(`cannot save ${this.#file}: ${describeError(error)}`);
    }
  }

  async #check(): Promise<void> {
    if (this.#reserved.size === 0) return;
    const listeners = await this.#readListeners(false);
    const isSame = placesOf(this.#onReserved(listeners)) === placesOf(this.#onReserved(this.#listeners));
    this.#listeners = listeners;
    const closed = this.#withoutRelay.size;
    this.#updateRelay(this.#kept());
    if (!isSame || closed !== this.#withoutRelay.size) this.#options.changed();
  }
}
