/**
 * Manages the networks of standalone containers. A container's addresses are stored in its record, so they survive an
 * agent restart and are freed when the record is removed. This class reserves them only from when they are chosen until
 * the record is written.
 */
import { Turns } from '#libs/concurrency';
import {
  describeError,
  EnxameError,
  type ContainerId,
  type ContainerInterface,
  type NetworkItem,
  type NodeLocalNetwork,
} from '#libs/model';
import type { NodeNetwork } from '#libs/network';
import {
  type ContainerConfig,
  type ContainerNetwork,
  type ContainerRuntime,
  type ContainerState,
  type NodePlugins,
  type RuntimeEvent,
} from '#libs/runtime';
import { existingContainer } from '../events/container-lookup.js';
import type { FoundNetwork } from '../../node/cluster-access.js';
import { isOfCluster, type ClusterNetworks } from './cluster-networks.js';
import {
  addressesOf,
  freeIndex,
  defaultNetworkName,
  isDefaultNetwork,
  isUnresolved,
  interfaceOn,
  newInterface,
  requireOwnNames,
  requireOwnNetwork,
  withDefaultRoutes,
  type AttachRequest,
} from './container-interfaces.js';
import { unlessEnded } from './exited-containers.js';
import { ContainerPorts } from './container-ports.js';
import type { NetworkMaker } from './network-maker.js';
import { unresolvedInterface, requestOfUnresolved } from './unresolved-networks.js';
import type { LocalNetworks } from './local-networks.js';
import { isIsolated, localProgramOf } from './local-program.js';
import type { PredefinedIds } from './network-events.js';
import { TakenAddresses } from './taken-addresses.js';

export interface ContainerNetworksOptions {
  predefined: PredefinedIds;
  /** True if the node's configuration has `"bridge": "none"`. */
  hasNoBridge?: boolean;
  runtime: Pick<ContainerRuntime, 'get' | 'list' | 'update' | 'watch'>;
  network: Pick<
    NodeNetwork,
    | 'answersIpv6'
    | 'applyLocal'
    | 'clusterNetworks'
    | 'localNetwork'
    | 'localInterface'
    | 'nameservers'
    | 'plug'
    | 'publishedPorts'
    | 'ready'
    | 'unplug'
  >;
  networks: LocalNetworks;
  plugins: Pick<NodePlugins, 'networks'>;
  cluster: ClusterNetworks;
  maker: Pick<NetworkMaker, 'require' | 'settled'>;
  log(error: unknown, what: string): void;
}

/** Networks that an interface does not refer to by ID: the node's `bridge`, and the overlay networks of tasks. */
export interface UnnamedNetworks {
  /** The ID of the node's default bridge. */
  bridgeId: string;
  /** The cluster networks and the default bridge. A task's interface is matched to one of them by its subnet. */
  ofTasks: readonly (Pick<NetworkItem, 'name' | 'subnet' | 'moreSubnets'> & { id: string })[];
}

export interface TaskPlaces {
  /** Interfaces on overlays, with addresses from the leader. */
  interfaces: readonly ContainerInterface[];
  nodeLocal: readonly { network: NodeLocalNetwork; request: Omit<AttachRequest, 'network'> }[];
}

export class ContainerNetworks {
  readonly #options: ContainerNetworksOptions;
  readonly #taken = new TakenAddresses();
  readonly ports: ContainerPorts;
  /** Containers that are starting. Their ports and DNS names are set up before their first process runs. */
  readonly #starting = new Map<ContainerId, ContainerConfig>();
  /** Serializes the changes to each container's networks, so that each starts from the previous one's result. */
  readonly #turns = new Map<ContainerId, Turns>();
  /** The program that was last applied to the kernel, or is being applied. */
  #applied: { program: string; done: Promise<void> } | undefined;
  #unwatch: (() => void) | undefined;

  constructor(options: ContainerNetworksOptions) {
    this.#options = options;
    this.ports = new ContainerPorts({
      ...options,
      running: () => this.running(),
      keep: (config, ports) => this.#update(config, { ports }),
    });
  }

  unnamed(): UnnamedNetworks {
    const { predefined, network } = this.#options;
    const { subnet } = network.localNetwork() ?? {};
    const bridge = subnet === undefined ? [] : [{ id: predefined.bridge, name: defaultNetworkName, subnet }];
    return { bridgeId: predefined.bridge, ofTasks: [...network.clusterNetworks(), ...bridge] };
  }

  /** Call it after the runtime has loaded its containers, and before the node's network starts. */
  start(): void {
    this.#unwatch = this.#options.runtime.watch((event) => {
      if (event.type === 'create' || event.type === 'networks') this.#noteAddresses(event.id);
      if (event.type === 'destroy') this.#forget(event.id);
      if (this.#changesKernel(event)) this.#refresh();
    });
    for (const { config } of this.#options.runtime.list()) this.#noteAddresses(config.id);
    this.#refresh();
  }

  stop(): void {
    this.#unwatch?.();
  }

  /**
   * Applies the current local networks and containers to the kernel. Does nothing if the program is unchanged, as it is
   * for most containers.
   */
  apply(): Promise<void> {
    const program = localProgramOf(this.#options.networks.list(), this.running());
    const text = JSON.stringify(program);
    if (this.#applied?.program === text) return this.#applied.done;
    const applied = { program: text, done: this.#options.network.applyLocal(program) };
    this.#applied = applied;
    applied.done.catch(() => {
      if (this.#applied === applied) this.#applied = undefined;
    });
    return applied.done;
  }

  attach(id: ContainerId, requests: readonly AttachRequest[]): Promise<{ interfaces: ContainerInterface[] }> {
    return this.#attach(id, requests, { given: [], isTask: false });
  }

  /** `given` lists interfaces that the container already has. */
  async #attach(
    id: ContainerId,
    requests: readonly AttachRequest[],
    { given, isTask }: { given: readonly ContainerInterface[]; isTask: boolean },
  ): Promise<{ interfaces: ContainerInterface[] }> {
    const { network } = this.#options;
    const links = [...given];
    for (const request of requests) {
      if (this.#isMissingBridge(request)) continue;
      const index = links.length;
      const link = await this.#find(id, request, index, isTask);
      links.push(link ?? unresolvedInterface(request, index, network.nameservers()[0] ?? ''));
    }
    requireOwnNames(links);
    return { interfaces: withDefaultRoutes(links) };
  }

  #isMissingBridge({ network }: AttachRequest): boolean {
    return this.#options.hasNoBridge === true && isDefaultNetwork(network);
  }

  /**
   * Connects a task to its node-local networks in addition to its overlay networks, creating the former if necessary.
   */
  async attachTask(id: ContainerId, task: TaskPlaces): Promise<{ interfaces: ContainerInterface[] }> {
    const { interfaces, nodeLocal } = task;
    await this.#options.maker.require(
      id,
      nodeLocal.map(({ network }) => network).filter(({ id }) => !isDefaultNetwork(id)),
    );
    const requests = nodeLocal.map(({ network, request }) => ({ ...request, network: network.id }));
    return this.#attach(id, requests, { given: interfaces, isTask: true });
  }

  /** Creates the interface for a request. Undefined if neither the node nor the cluster knows the network. */
  async #find(
    containerId: ContainerId,
    request: AttachRequest,
    index: number,
    isTask = false,
  ): Promise<ContainerInterface | undefined> {
    const { network: reference } = request;
    // Wait, because a node that has just started may not have received the cluster's networks yet.
    await this.#options.network.ready();
    // Skip the lookup for tasks. The cluster assigns their networks, including non-attachable ones, and those exist by
    // now.
    const ofCluster = isTask ? undefined : await this.#findOfCluster(reference, containerId);
    const isHere = isDefaultNetwork(reference) || this.#options.networks.find(reference) !== undefined;
    if (ofCluster === undefined && !isHere) return undefined;
    const link = newInterface(this.#options, request, { containerId, taken: this.#taken, index, ofCluster });
    // Reserve the address at once, because other containers may choose theirs while this one's next network is looked
    // up.
    this.#taken.add(containerId, addressesOf([link]));
    return link;
  }

  /** Resolves the networks that did not exist when the container was created. */
  async #resolveNetworks(config: ContainerConfig): Promise<ContainerConfig> {
    if (!config.network.interfaces.some(isUnresolved)) return config;
    const links: ContainerInterface[] = [];
    for (const link of config.network.interfaces) {
      if (!isUnresolved(link)) {
        links.push(link);
        continue;
      }
      const { request, index } = requestOfUnresolved(link);
      const found = await this.#find(config.id, request, index);
      if (found === undefined) throw new EnxameError('not-found', `network ${request.network} not found`);
      links.push(found);
    }
    return this.#update(config, { interfaces: withDefaultRoutes(links) });
  }

  async #update(config: ContainerConfig, change: Partial<ContainerNetwork>): Promise<ContainerConfig> {
    const network = { ...config.network, ...change };
    await this.#options.runtime.update(config.id, { network });
    return { ...config, network };
  }

  /** Undefined for a local or unknown network. */
  async #findOfCluster(reference: string, containerId: ContainerId): Promise<FoundNetwork | undefined> {
    const { networks, cluster, maker } = this.#options;
    if (isDefaultNetwork(reference)) return undefined;
    const own = networks.find(reference);
    if (own !== undefined && !own.ofCluster) return undefined;
    const found = await cluster.find(reference);
    if (found?.nodeLocal === undefined) return found;
    // Create the network on this node. From here on, it is treated as a local network.
    await maker.require(containerId, [found.nodeLocal]);
    return undefined;
  }

  /** Connects a running or stopped container to another network. Returns the new interface. */
  connect(id: ContainerId, request: AttachRequest): Promise<ContainerInterface> {
    return this.inTurn(id, (state) => this.#connect(state, request));
  }

  /** Disconnects a container from a network. Returns the removed interface. */
  disconnect(id: ContainerId, network: string): Promise<ContainerInterface> {
    return this.inTurn(id, (state) => this.#disconnect(state, network));
  }

  /** Disconnects running containers from cluster networks when the node leaves the cluster. */
  async leaveCluster(): Promise<void> {
    const { runtime, log } = this.#options;
    for (const { config, pid } of runtime.list()) {
      const left = config.network.interfaces.flatMap(({ network }) => (network?.cluster ? [network.id] : []));
      for (const id of pid === 0 ? [] : left)
        await this.disconnect(config.id, id).catch((error: unknown) =>
          log(error, `cannot disconnect container ${config.id} from network ${id}`),
        );
    }
  }

  /**
   * Runs a change to a container's networks after all earlier changes have finished. Starts are queued in the same way.
   */
  inTurn<T>(id: ContainerId, change: (state: ContainerState) => Promise<T>): Promise<T> {
    const turns = this.#turns.get(id) ?? new Turns();
    this.#turns.set(id, turns);
    return turns.take(async () => change(existingContainer(this.#options.runtime, id)));
  }

  async #connect(state: ContainerState, request: AttachRequest): Promise<ContainerInterface> {
    const { config, pid } = state;
    const { runtime, network, networks, cluster } = this.#options;
    requireOwnNetwork(config);
    if (this.#isMissingBridge(request)) throw new EnxameError('not-found', 'network bridge not found');
    const had = config.network.interfaces;
    await network.ready();
    const ofCluster = await this.#findOfCluster(request.network, config.id);
    const known = interfaceOn(config, ofCluster?.id ?? request.network, networks);
    // A stopped container may be connected again, which replaces its settings. A running one may not.
    if (known !== undefined && pid !== 0) {
      if (ofCluster !== undefined)
        throw new EnxameError('conflict', `${config.name} is already attached to network ${ofCluster.name}`);
      throw new EnxameError(
        'forbidden',
        `endpoint with name ${config.name} already exists in network ${request.network}`,
      );
    }
    const others = had.filter((link) => link !== known);
    const at = known === undefined ? had.length : had.indexOf(known);
    this.#taken.set(config.id, addressesOf(others));
    const place = { containerId: config.id, taken: this.#taken, index: freeIndex(others), ofCluster };
    const asked = newInterface(this.#options, request, place);
    requireOwnNames([...others, asked]);
    this.#taken.set(config.id, addressesOf([...others, asked]));
    let link = asked;
    try {
      if (pid !== 0) {
        const [own = asked] = await cluster.join(config, [asked], had);
        [link = own] = await this.#options.plugins.networks.join({
          ...config,
          network: { ...config.network, interfaces: [own] },
        });
      }
      const interfaces = withDefaultRoutes(others.toSpliced(at, 0, link));
      link = interfaces[at] ?? link;
      if (pid !== 0) await unlessEnded(pid, () => network.plug(pid, link, interfaces.slice(0, -1)));
      await runtime.update(config.id, { network: { ...config.network, interfaces } });
    } finally {
      this.settled(config.id);
      cluster.settled(config.id);
    }
    await this.apply();
    return link;
  }

  async #disconnect(state: ContainerState, networkName: string): Promise<ContainerInterface> {
    const { config, pid } = state;
    const { runtime, network, networks } = this.#options;
    requireOwnNetwork(config);
    const { interfaces } = config.network;
    const leaving = interfaceOn(config, networkName, networks);
    if (leaving === undefined) {
      throw new EnxameError('forbidden', `container ${config.id} is not connected to network ${networkName}`);
    }
    const kept = withDefaultRoutes(interfaces.filter((link) => link !== leaving));
    if (pid !== 0) {
      await unlessEnded(pid, () => network.unplug(pid, leaving, kept));
      await this.#options.plugins.networks.leave([leaving], this.#options.log);
    }
    await runtime.update(config.id, { network: { ...config.network, interfaces: kept } });
    await this.apply();
    return leaving;
  }

  /** Called when the runtime has stored the container's record, or has failed to. */
  settled(id: ContainerId): void {
    this.ports.settled(id);
    this.#noteAddresses(id);
    this.#options.maker.settled(id);
  }

  /** Checks the container's networks and ports, and applies them to the kernel, before its first process runs. */
  async beforeStart(made: ContainerConfig): Promise<void> {
    let config = await this.#resolveNetworks(made);
    const { interfaces, links = [], ports = [] } = config.network;
    for (const { container, alias } of links) {
      const linked = this.#options.runtime.get(container);
      if (linked !== undefined && linked.pid !== 0) continue;
      const name = linked?.config.name ?? container;
      throw new EnxameError(
        'internal',
        `Cannot link to a non running container: /${name} AS /${config.name}/${alias}`,
      );
    }
    const isPlain = interfaces.every((link) => link.network === undefined && !link.linkLocalAddresses);
    if (ports.length === 0 && isPlain && !isIsolated(config)) return;
    this.#requireNetworks(config);
    if (ports.length > 0) {
      // Wait for the kernel update first, because the ports of the container's previous run may still be closing.
      await this.apply();
      config = await this.ports.claim(config);
    }
    const joined = await this.#joined(config);
    // Check again: meanwhile another container may have started, or a network may have been removed.
    this.#requireNetworks(config);
    if (ports.length > 0) this.ports.require(config);
    this.#starting.set(config.id, joined);
    await this.apply();
  }

  /** Joins the cluster's networks, which gives the container its addresses for this run. */
  async #joined(config: ContainerConfig): Promise<ContainerConfig> {
    const { interfaces } = config.network;
    if (!interfaces.some(isOfCluster)) return config;
    const joined = await this.#options.cluster.join(config, interfaces);
    return this.#update(config, { interfaces: withDefaultRoutes(joined) });
  }

  /** Keeps the container's attachments to cluster networks during its restart. */
  beforeRestart(config: ContainerConfig): void {
    this.#options.cluster.hold(config);
  }

  /** Called when the container has started or has failed to start. */
  afterStart(id: ContainerId): void {
    this.#options.cluster.settled(id);
    this.settled(id);
    if (this.#starting.delete(id)) this.#refresh();
  }

  #forget(id: ContainerId): void {
    this.#taken.delete(id);
    this.#turns.delete(id);
  }

  /** Reserves the addresses in the container's record. */
  #noteAddresses(id: ContainerId): void {
    const { interfaces } = this.#options.runtime.get(id)?.config.network ?? { interfaces: [] };
    this.#taken.set(id, addressesOf(interfaces));
  }

  /** Containers that run, or are about to. */
  running(): ContainerConfig[] {
    const running = new Map(this.#starting);
    for (const { config, phase } of this.#options.runtime.list()) {
      if (phase === 'running') running.set(config.id, config);
    }
    return [...running.values()];
  }

  /** Throws if one of the container's local networks no longer exists. */
  #requireNetworks(config: ContainerConfig): void {
    for (const { network } of config.network.interfaces) {
      if (network === undefined || network.cluster !== undefined) continue;
      if (this.#options.networks.find(network.id) === undefined)
        throw new EnxameError('not-found', `network ${network.id} not found`);
    }
  }

  /**
   * Returns whether an event can change the kernel program. Most containers have no published ports or user-defined
   * networks, and thousands of them may come and go.
   */
  #changesKernel({ type, id }: RuntimeEvent): boolean {
    if (type === 'rename' || type === 'networks') return true;
    if (type !== 'start' && type !== 'die') return false;
    const state = this.#options.runtime.get(id);
    if (state === undefined) return true;
    const { endpoints, linkLocalAddresses } = localProgramOf([], [state.config]);
    return endpoints.length > 0 || linkLocalAddresses !== undefined || isIsolated(state.config);
  }

  #refresh(): void {
    this.apply().catch((error: unknown) => {
      this.#options.log(describeError(error), "cannot configure this node's local networks");
    });
  }
}
