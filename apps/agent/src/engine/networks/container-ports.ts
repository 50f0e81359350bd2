/**
 * Allocates host ports to standalone containers. A container's ports are stored in its record. This class reserves them
 * only from when they are chosen until the record is written.
 */
import { Turns, inTimeSlices } from '#libs/concurrency';
import type { ContainerId, ContainerInterface } from '#libs/model';
import type { NodeNetwork } from '#libs/network';
import type { ContainerConfig, ContainerNetwork, ContainerPort } from '#libs/runtime';
import { setImmediate as othersHaveTheirTurn } from 'node:timers/promises';
import type { LocalNetworks } from './local-networks.js';
import { bridgeOptionsOf } from './network-options.js';
import { bindFailure, placeOf, portInUse, publishingFailure } from './port-check.js';
import {
  openPorts,
  openRequestOf,
  PortIndex,
  choosePorts,
  leavesChoice,
  refuseUnreachable,
  type IsTaken,
  type PortRequest,
} from './port-bindings.js';

/** How often ports are chosen again at a start, if a chosen port has been taken meanwhile. */
const portTries = 4;
/** When checking thousands of ports, yield after this many (a few milliseconds) so that other clients are served. */
const checksAtOnceMax = 100;

export interface ContainerPortsOptions {
  network: Pick<NodeNetwork, 'answersIpv6' | 'publishedPorts'>;
  networks: LocalNetworks;
  /** Containers that run, or are about to. */
  running(): ContainerConfig[];
  /** Writes the container's ports into its record. */
  keep(config: ContainerConfig, ports: ContainerPort[]): Promise<ContainerConfig>;
}

/** The reason why a container cannot have a host port. */
interface Obstacle {
  port: ContainerPort;
  why: string;
  /**
   * True if the port is in use, so that another number may work. Otherwise the address is unavailable, and no number
   * will work.
   */
  isTaken: boolean;
}

export class ContainerPorts {
  readonly #options: ContainerPortsOptions;
  readonly #chosen = new Map<ContainerId, ContainerPort[]>();
  /** Serializes searches for free ports, because concurrent searches would find the same ones. */
  readonly #turns = new Turns();

  constructor(options: ContainerPortsOptions) {
    this.#options = options;
  }

  /**
   * Chooses the host ports of a new container. A port without a number gets a free one. `interfaces` are the
   * container's interfaces.
   */
  async choose(
    id: ContainerId,
    request: PortRequest,
    interfaces: readonly ContainerInterface[],
  ): Promise<ContainerPort[]> {
    const busy = new PortIndex();
    for (;;) {
      const { ports, chosen } = await this.#chooseFree(id, request, interfaces, busy);
      const open = this.open({ ports: chosen, interfaces: [...interfaces] });
      // Check the chosen ports even if no interface can receive them yet, because one may be connected later.
      const obstacles = await this.#find(open.length === 0 ? chosen : open, { isFirstEnough: false });
      const taken = obstacles.filter(({ isTaken }) => isTaken);
      if (taken.length === 0) return ports;
      for (const { port } of taken) busy.add(port);
    }
  }

  /** Called when the runtime has stored the container's record, or has failed to. */
  settled(id: ContainerId): void {
    this.#chosen.delete(id);
  }

  /**
   * Checks that a container's ports are free before it starts. If the node chose them and one has been taken, they are
   * chosen again. Otherwise it throws an error that names the port.
   */
  async claim(made: ContainerConfig): Promise<ContainerConfig> {
    const request = openRequestOf(made);
    const busy = new PortIndex();
    let config = made;
    for (let triesLeft = portTries; ; triesLeft--) {
      const [obstacle] = await this.#find(this.open(config.network), {
        isFirstEnough: true,
        own: config.id,
      });
      if (obstacle === undefined) return config;
      const isChosenAnew = request !== undefined && obstacle.isTaken && triesLeft > 0;
      if (!isChosenAnew) throw publishingFailure(config, obstacle.why);
      busy.add(obstacle.port);
      const { ports } = await this.#chooseFree(config.id, request, config.network.interfaces, busy);
      config = await this.#options.keep(config, ports);
    }
  }

  /**
   * Throws if another container or a service has one of the ports. That can change while the container waits for its
   * networks.
   */
  require(config: ContainerConfig): void {
    const port = this.open(config.network).find(this.#promised(config.id));
    if (port !== undefined) throw publishingFailure(config, allocated(port));
  }

  /** Returns the published ports that reach a container, for each address family. */
  open(network: Pick<ContainerNetwork, 'ports' | 'interfaces'>): ContainerPort[] {
    return openPorts(network, this.#options.network);
  }

  /**
   * Returns the ports to show: a standalone container's own, even if a network plugin publishes them, or the host-mode
   * ports of a task's service.
   */
  shown({ labels, network }: ContainerConfig): ContainerPort[] {
    const serviceId = labels['com.docker.swarm.service.id'];
    if (serviceId === undefined) {
      const isByPlugin = network.interfaces.some(({ plugin }) => plugin?.publishes === true);
      return isByPlugin ? [...(network.ports ?? [])] : this.open(network);
    }
    const ports = this.#options.network
      .publishedPorts()
      .filter((port) => port.serviceId === serviceId && port.isHostMode)
      .map(({ protocol, publishedPort, targetPort }) => ({
        protocol,
        containerPort: targetPort,
        hostPort: publishedPort,
      }));
    return this.open({ interfaces: network.interfaces, ports });
  }

  /**
   * `busy` holds the ports that programs on the node are known to use. `chosen` in the result lists the ports whose
   * number was picked here.
   */
  #chooseFree(
    id: ContainerId,
    request: PortRequest,
    interfaces: readonly ContainerInterface[],
    busy: PortIndex,
  ): Promise<{ ports: ContainerPort[]; chosen: ContainerPort[] }> {
    const choose = () => this.#chooseInTurn(id, request, interfaces, busy);
    // A request for specific ports does not need to wait for other searches.
    return leavesChoice(request) ? this.#turns.take(choose) : choose();
  }

  async #chooseInTurn(
    id: ContainerId,
    request: PortRequest,
    interfaces: readonly ContainerInterface[],
    busy: PortIndex,
  ): Promise<{ ports: ContainerPort[]; chosen: ContainerPort[] }> {
    const main = interfaces.find(({ defaultRoute }) => defaultRoute)?.network?.id;
    const { hostAddress } = bridgeOptionsOf(
      (main === undefined ? undefined : this.#options.networks.find(main)?.options) ?? {},
    );
    // Discard the previous choice, because other containers may have chosen ports while it was being checked.
    this.#chosen.delete(id);
    let isPromised: IsTaken | undefined;
    const free = new Set<string>();
    const asked = hostAddress === undefined ? request : { hostAddress, ...request };
    const steps = choosePorts(asked, (port) => {
      // Computed lazily, because most containers need no port and it scans all other containers.
      isPromised ??= this.#promised(id, [...this.#chosen.values()].flat());
      const isTaken = isPromised(port) || busy.has(port);
      if (!isTaken) free.add(placeOf(port) + port.protocol);
      return isTaken;
    });
    const ports = await inTimeSlices(steps);
    refuseUnreachable(ports, interfaces);
    this.#chosen.set(id, ports);
    if (free.size === 0) return { ports, chosen: [] };
    return { ports, chosen: ports.filter((port) => free.has(placeOf(port) + port.protocol)) };
  }

  /**
   * Returns a test for whether another container or a service has a port. Stopped containers reserve no ports: they
   * choose again at their start if necessary.
   */
  #promised(own: ContainerId, more: readonly ContainerPort[] = []): IsTaken {
    const others = this.#options.running().filter(({ id }) => id !== own);
    const held = new PortIndex([...more, ...others.flatMap(({ network }) => network.ports ?? [])]);
    const ofServices = new Set(
      this.#options.network.publishedPorts().map((port) => `${port.publishedPort}/${port.protocol}`),
    );
    return (port) => held.has(port) || ofServices.has(`${port.hostPort}/${port.protocol}`);
  }

  /**
   * Finds the ports that cannot be published. It tries to bind each one, and with `own` also checks other containers
   * and services.
   */
  async #find(
    open: readonly ContainerPort[],
    { isFirstEnough, own }: { isFirstEnough: boolean; own?: ContainerId },
  ): Promise<Obstacle[]> {
    const found: Obstacle[] = [];
    if (open.length === 0) return found;
    const isPromised = own === undefined ? () => false : this.#promised(own);
    for (const [index, port] of open.entries()) {
      // Yield explicitly, because binding a UDP port never returns to the event loop.
      if (index % checksAtOnceMax === checksAtOnceMax - 1) await othersHaveTheirTurn();
      const obstacle = isPromised(port)
        ? { port, why: allocated(port), isTaken: true }
        : await obstacleAt(port);
      if (obstacle === undefined) continue;
      found.push(obstacle);
      if (isFirstEnough) return found;
    }
    return found;
  }
}

function allocated(port: ContainerPort): string {
  return `Bind for ${placeOf(port)} failed: port is already allocated`;
}

async function obstacleAt(port: ContainerPort): Promise<Obstacle | undefined> {
  const failure = await bindFailure(port);
  if (failure === undefined) return undefined;
  const why = `failed to bind host port for ${placeOf(port)}/${port.protocol}: ${failure}`;
  return { port, why, isTaken: failure === portInUse };
}
