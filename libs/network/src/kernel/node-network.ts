/** The node's network: applies programs to the kernel, and answers queries about the current state. */
import { makeFolderSync } from '#libs/files';
import { containerTable, describeError, EnxameError, invalidArgument } from '#libs/model';
import { contains, parseIpv4, parsePrefix } from '../ipv4.js';
import { partsOf, withTwin } from '../subnet-parts.js';
import type {
  CallReport,
  ContainerInterface,
  NetworkItem,
  OutsideHost,
  PortConflict,
  TaskNetwork,
} from '#libs/model';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { NameService } from '../dns/name-service.js';
import { Zone } from '../dns/zone.js';
import { parseIpv6Prefix } from '../ipv6.js';
import type {
  BridgePlan,
  ConnectionCount,
  LearnedLinks,
  LocalInterfaceRequest,
  LocalProgram,
  NetworkProgram,
  NodeNetworkOptions,
  NodePort,
  PeerLink,
  ServicePort,
  NamedTask,
  StackNames,
} from '../contract.js';
import { Waker } from '../waking/waker.js';
import { servicePortsOf } from './balancer-program.js';
import { mustRun, runCommand } from './command.js';
import { ConnectionTable } from './connection-table.js';
import { EncryptedLinks } from './encrypted-links.js';
import { Firewall, passageOf } from './firewall.js';
import { RuleListings } from './rule-listings.js';
import { claimInterfaces, releaseInterfaces } from './interface-managers.js';
import { freeAddressPool, isFreeOnHost, readHostRoutes } from './host-routes.js';
import { openIpv6Ports } from './ipv6-ports.js';
import { NetworkReconciler } from './network-reconciler.js';
import { linksOf, tcpPortsBesideLinks, udpPorts } from './link-plan.js';
import { localInterfaceOf } from './local-interface.js';
import { chooseIpv6Subnet, routedIpv6 } from './local-ipv6.js';
import { findLocalSubnet, LocalNetwork } from './local-network.js';
import { bridgeDevice, containerPrefix } from './names.js';
import { othersShareNamespace, underlayMtu } from './observed-state.js';
import { taskInterfaces } from './overlay-interfaces.js';
import { peerLinks } from './peer-links.js';
import { probeTask, readUnanswered } from './peer-probes.js';
import { noticeMsMax, PeerWatch } from './peer-watch.js';
import { OutsideHosts } from './outside-hosts.js';
import { plug, unplug } from './plug.js';
import { portName, type PortHolder } from './port-holders.js';
import { RoutingGuard } from './routing-guard.js';
import { SavedProgram } from './saved-program.js';
import { SharedPorts } from './shared-ports.js';
import { applySysctls, forgetSavedSysctls, restoreSysctls } from './sysctls.js';
import { hiddenAddressWarnings, usedAddresses, type UsedAddress } from './used-addresses.js';
import { WantedNetwork } from './wanted-network.js';
import { Withdrawals } from './withdrawals.js';

const tagPattern = /^[a-z0-9]{1,8}$/;
const serversIntervalMs = 60_000;
/** The longest that `keepReachable` waits for a DNS lookup. The connection that follows does its own lookup anyway. */
const contactWaitMsMax = 3_000;

/** Call `start()` first, except that `destroy()` may be called alone to clean up after a crash. */
export class NodeNetwork {
  readonly #options: NodeNetworkOptions;
  readonly #names: NameService;
  readonly #waker: Waker;
  readonly #local: LocalNetwork;
  readonly #connections = new ConnectionTable();
  readonly #saved: SavedProgram;
  readonly #withdrawals = new Withdrawals();
  readonly #withdrawnListeners = new Set<(taskIds: ReadonlySet<string>) => void>();
  readonly #wanted: WantedNetwork;
  readonly #reconciler: NetworkReconciler;
  readonly #peers: PeerWatch;
  readonly #sharedPorts: SharedPorts;
  readonly links: EncryptedLinks;
  readonly #listings: RuleListings;
  readonly #firewall: Firewall;
  readonly #routing: RoutingGuard;
  readonly #outside: OutsideHosts;
  #outsideTimer: NodeJS.Timeout | undefined;

  constructor(options: NodeNetworkOptions) {
    this.#options = options;
    if (!tagPattern.test(options.tag)) {
      throw invalidArgument('network.tag must be 1 to 8 lowercase letters or digits');
    }
    if ((options.markBase & 0xfff) !== 0) {
      throw invalidArgument('network.markBase must be a multiple of 4096');
    }
    this.#wanted = new WantedNetwork(options);
    this.#local = new LocalNetwork(options);
    this.#saved = new SavedProgram(options.stateDir);
    this.links = new EncryptedLinks(options);
    this.#waker = new Waker(options, this.#connections);
    this.#names = new NameService(options, (id) => this.#waker.wake(id));
    // If this fails, the next program or audit tries again.
    const reprogram = (): void => void this.#reconciler.reconcile({ isUrgent: true }).catch(() => undefined);
    this.#peers = new PeerWatch({
      probe: (address, program, signal) => probeTask(address, this.#wanted.innerAddress(program), signal),
      unanswered: () => readUnanswered(options.tag),
      changed: (unreachable) => {
        this.#withdrawals.unreachable = unreachable;
        reprogram();
      },
      warn: (reason) => options.warn?.(reason),
    });
    this.#sharedPorts = new SharedPorts({ ...options, local: () => this.#wanted.local, changed: reprogram });
    this.#routing = new RoutingGuard(options);
    this.#outside = new OutsideHosts({
      named: () => [...(options.outsideHosts ?? []), ...(this.#wanted.program?.outsideHosts ?? [])],
      nowMs: () => performance.now(),
    });
    this.#listings = new RuleListings(options.ports?.binaryPath);
    this.#reconciler = new NetworkReconciler({
      listings: this.#listings,
      sharedPorts: this.#sharedPorts,
      node: options,
      wanted: this.#wanted,
      withdrawals: this.#withdrawals,
      local: this.#local,
      links: this.links,
      routing: this.#routing,
      connections: this.#connections,
      servers: () => this.#servers(),
      logGroupFor: (program) => this.#waker.logGroupFor(program),
      done: (program, whole) => {
        const { local } = this.#wanted;
        this.#names.setZone(() => new Zone(this.#withdrawals.without(program), local));
        this.#waker.follow(this.#withdrawals.without(program));
        this.#saved.save(whole);
        this.#peers.follow(program);
        for (const listener of this.#withdrawnListeners) listener(this.#withdrawals.tasksIn(program));
      },
    });
    this.#firewall = new Firewall(
      this.#listings,
      () => passageOf(options, this.#wanted.local.networks, linksOf(this.links.device, this.#wanted.program)),
      (reason) => options.warn?.(reason),
    );
  }

  /** Creates the table, the rules and the DNS server, and recovers any state left by an earlier run. */
  async start(): Promise<void> {
    const { linkLocalGateway, stateDir, tag } = this.#options;
    this.#reconciler.open();
    makeFolderSync(stateDir, 0o755);
    // The gateway address survives agent restarts, so its absence means that the machine has rebooted.
    const gateway = await mustRun('ip', ['-o', 'addr', 'show', 'dev', 'lo', 'to', linkLocalGateway]);
    if (gateway === '') await forgetSavedSysctls(stateDir);
    await claimInterfaces(tag).catch((error: unknown) => this.#options.warn?.(describeError(error)));
    // With link scope, the address is used as a source only in replies to packets that were sent to it.
    await mustRun('ip', ['addr', 'replace', `${linkLocalGateway}/32`, 'dev', 'lo', 'scope', 'link']);
    await this.#routing.start();
    await applySysctls(stateDir);
    [this.#wanted.underlayMtu] = await Promise.all([underlayMtu(this.#wanted.address), this.links.start()]);
    await this.#restoreSavedProgram();
    // Containers that restart with their node start before the first cluster program arrives, and need their devices.
    if (this.#wanted.program === undefined) await this.#reconciler.makeLocalDevices();
    await this.#firewall.start();
    await this.#names.start();
    this.#reconciler.watch();
    this.#peers.start();
    this.#sharedPorts.start();
    this.#outsideTimer = setInterval(() => this.#refreshServers(), serversIntervalMs).unref();
  }

  #servers(): UsedAddress[] {
    const nameServers = this.#names.upstreams().map((address) => ({ address, what: 'a name server' }));
    return [...nameServers, ...this.#outside.addresses()];
  }

  #refreshServers(): void {
    void this.#outside.refresh().then(() => this.#followServers());
  }

  /**
   * Reprograms the kernel if the machine's routes or the outside servers' addresses require it. The next audit retries
   * a failure.
   */
  async #followServers(): Promise<void> {
    if (this.#reconciler.isSiteChanged)
      await this.#reconciler.reconcile({ isUrgent: true }).catch(() => undefined);
  }

  /**
   * Call before connecting to a server that is not in the node's or the cluster's settings, so that an overlay with the
   * same addresses does not capture the connection. Resolves when the routes are updated, or after a few seconds. Never
   * rejects.
   */
  async keepReachable(server: OutsideHost): Promise<void> {
    const isDone = this.#outside.contact(server).then(() => this.#followServers());
    await Promise.race([isDone, sleep(contactWaitMsMax, undefined, { ref: false })]);
  }

  async #restoreSavedProgram(): Promise<void> {
    try {
      const program = this.#saved.read();
      this.#sharedPorts.restore(servicePortsOf(program));
      await this.apply(program);
    } catch {
      // The saved program is missing, damaged or no longer fits this machine. The leader sends the program anyway, and
      // if the kernel rejects that one too, its caller gets the error.
      this.#wanted.program = undefined;
    }
  }

  /**
   * Changes the node's underlay address and, if it differs, the advertised address at which it is also reached. Takes
   * effect with the next program.
   */
  useAddress(address: string, advertisedAddress = address): void {
    this.#names.useAddresses([address, advertisedAddress]);
    this.#wanted.address = address;
  }

  /** Stops the DNS server and all background work. The kernel's state stays, so it keeps balancing. */
  async close(): Promise<void> {
    clearInterval(this.#outsideTimer);
    this.#peers.stop();
    this.#sharedPorts.stop();
    await this.#reconciler.close();
    await this.#waker.close();
    await this.#firewall.stop();
    this.#listings.close();
    await this.#saved.settled();
    await this.#names.close();
  }

  /** Removes every kernel object of this node. */
  async destroy(): Promise<void> {
    await this.close();
    const { tag, stateDir, linkLocalGateway } = this.#options;
    await this.#firewall.remove();
    this.#listings.close();
    await this.links.destroy();
    await this.#local.destroy();
    await this.#reconciler.destroy();
    await runCommand('ip', ['addr', 'del', `${linkLocalGateway}/32`, 'dev', 'lo']);
    await releaseInterfaces(tag).catch(() => undefined);
    // Another cluster in this namespace still needs the settings; the last one to leave restores the machine's own.
    if (!(await othersShareNamespace())) await restoreSysctls(stateDir);
    await this.#routing.remove();
    await this.#saved.remove();
    await this.#sharedPorts.remove();
    this.#wanted.program = undefined;
  }

  /**
   * Applies the program to the kernel, atomically for the balancer, and resolves when done. Of several queued calls,
   * only the newest program is applied.
   */
  async apply(program: NetworkProgram): Promise<void> {
    const isUrgent = this.#withdrawals.follow(program);
    const hasNewHosts =
      this.#wanted.program === undefined ||
      !isDeepStrictEqual(program.outsideHosts, this.#wanted.program.outsideHosts);
    this.#wanted.follow(program);
    await this.#reconciler.reconcile({ isUrgent });
    if (hasNewHosts) this.#refreshServers();
    await this.#saved.removalsWritten();
  }

  /** Sets up links to the managers as one of them reports them, for a node that has not reached the leader yet. */
  learnLinks({ self, settings, peers }: LearnedLinks): Promise<void> {
    const { program } = this.#wanted;
    const { peers: present = [] } = program ?? {};
    // Do nothing if all peers are known, as after a leader change, which is a bad time to reprogram the kernel.
    if (peers.every((peer) => present.some((one) => isDeepStrictEqual(one, peer)))) return Promise.resolve();
    const known = present.filter(({ id }) => !peers.some((peer) => peer.id === id));
    const rest = { generation: 0, networks: [], balance: [], ...program };
    return this.apply({ ...rest, self, settings, peers: [...known, ...peers] });
  }

  /**
   * Call when no manager responds. During a WireGuard key rotation, switches between the node's old and new key,
   * because the other nodes may already expect the new one.
   */
  async turnToOtherKey(): Promise<void> {
    if (await this.links.turnToOtherKey()) await this.#reconciler.reconcile();
  }

  /** Like `apply`, for node-local networks. Before the first cluster program, it only stores the program. */
  applyLocal(program: LocalProgram): Promise<void> {
    this.#wanted.local = program;
    // Urgent, because a released port must not forward to the next container that gets the address.
    return this.#wanted.program === undefined
      ? Promise.resolve()
      : this.#reconciler.reconcile({ isUrgent: true });
  }

  /**
   * Returns a free subnet for a new local network, or `wanted` if that is given. Throws `forbidden` if `wanted`
   * overlaps another container network. It may overlap the machine's own routes.
   */
  findSubnet(wanted?: string): Promise<string> {
    const { settings, networks = [] } = this.#wanted.program ?? {};
    const own = [...networks.flatMap(partsOf), ...this.#wanted.local.networks, this.#local];
    const taken = [...own.flatMap(({ subnet = [] }) => subnet), ...(settings?.chosenSubnets ?? [])];
    const { addressPools: pools = [] } = settings ?? {};
    return findLocalSubnet(wanted, {
      taken,
      pools,
      containers: containerPrefix(this.#options.tag),
      own: this.#options.own,
    });
  }

  async findIpv6Subnet(wanted?: string): Promise<string> {
    const promised = this.#wanted.local.networks.flatMap(
      ({ ipv6 }) => (ipv6 && parseIpv6Prefix(ipv6.subnet)) ?? [],
    );
    const { tag, address } = this.#options;
    return chooseIpv6Subnet(
      wanted,
      [...promised, ...(await routedIpv6(containerPrefix(tag)))],
      `${tag}/${address}`,
    );
  }

  /**
   * Returns a name for a new network's Linux bridge. Undefined if the machine already routes that subnet to other
   * hosts. Containers on a bridge would treat those hosts as on-link and could not reply, so such a network must be
   * routed.
   */
  findBridge({ id, subnet }: { id: string; subnet: string }): string | undefined {
    const isFree = isFreeOnHost(subnet, readHostRoutes(this.#wanted.bridges));
    return isFree ? bridgeDevice(this.#options.tag, id) : undefined;
  }

  /**
   * Chooses the address pool for a cluster that is created on this node, avoiding addresses that the site or the node
   * uses.
   */
  findAddressPool(): string {
    return freeAddressPool(this.#wanted.local.networks, {
      site: this.#options.siteNetworks,
      nameServers: this.#names.upstreams(),
    });
  }

  /**
   * Removes a dead local endpoint from this node's balancer immediately, before the leader knows. It stays removed even
   * if later programs still list it.
   */
  withdraw(taskId: string): Promise<void> {
    if (this.#wanted.program === undefined || !this.#withdrawals.add(taskId)) return Promise.resolve();
    return this.#reconciler.reconcile({ isUrgent: true });
  }

  /**
   * Called when the machine shuts down. Makes all nodes stop sending new connections to its tasks, if their services
   * have other tasks. Needs no leader. Resolves once the nodes have had time to notice. Open connections and forwarding
   * are not affected.
   */
  async announceStopping(): Promise<void> {
    this.#withdrawals.isStopping = true;
    const { program } = this.#wanted;
    if (program === undefined) return;
    await this.#reconciler.reconcile({ isUrgent: true });
    if (program.peers.length > 1) await sleep(noticeMsMax);
  }

  /** Sets the names that each stack declares. For the stack's tasks, they never resolve to anything outside it. */
  declareNames(byStack: ReadonlyMap<string, StackNames>): void {
    this.#names.declared.follow(byStack);
  }

  /** Tells the DNS server which service a container belongs to. The program lists a task only once it is healthy. */
  rememberService(containerId: string, task: NamedTask): void {
    this.#names.rememberService(containerId, task);
  }

  /** True while the `docker stack deploy` that made the container's revision may still add names to its stack. */
  isAheadOfStack(containerId: string): boolean {
    return this.#names.declared.isAhead(containerId);
  }

  /** Interfaces of a task's container, for `ContainerConfig.network.interfaces`. */
  interfacesFor(request: { containerId: string; networks: readonly TaskNetwork[] }): ContainerInterface[] {
    const items = request.networks.map(({ networkId, address }) => {
      const item = this.#wanted.program?.networks.find((network) => network.id === networkId);
      if (!item)
        throw new EnxameError(
          'unavailable',
          `this node has not yet received the configuration of network ${networkId}`,
        );
      this.#reconciler.requireOverlay(item);
      return { item, address };
    });
    const networkIds = request.networks.map((network) => network.networkId as string);
    for (const { address } of request.networks) this.#names.remember(address, networkIds);
    const { tag, linkLocalGateway: gateway } = this.#options;
    return taskInterfaces(items, { ...request, tag, gateway, mtu: this.#wanted.overlayMtu() });
  }

  /** Returns the MTU of the device with the node's underlay address. All nodes use the smallest MTU in the cluster. */
  underlayMtu(): number {
    return this.#wanted.underlayMtu;
  }

  /**
   * Returns the node's `bridge` network for standalone containers. Undefined until the first program is applied, and if
   * the bridge is turned off or no subnet is free.
   */
  localNetwork(): BridgePlan | undefined {
    return this.#local.plan;
  }

  /** Resolves when `localInterface` can be called, or after a timeout. */
  ready(): Promise<void> {
    return this.#reconciler.ready();
  }

  /**
   * Returns the interface for a standalone container. `network` defaults to the node's `bridge`. `taken` holds the
   * addresses of the node's other containers, and `wanted` is a requested address.
   */
  localInterface(request: LocalInterfaceRequest): ContainerInterface {
    // Without the balancer's rules, the node would forward a container's packets without masquerading or filtering
    // them.
    if (!this.#reconciler.isReady) {
      throw new EnxameError(
        'unavailable',
        "this node's bridge network is not available until the node receives the cluster's network configuration",
      );
    }
    const overlay = this.#wanted.program?.networks.find(({ id }) => id === request.network?.id);
    if (overlay !== undefined) this.#reconciler.requireOverlay(overlay);
    return localInterfaceOf(request, {
      tag: this.#options.tag,
      linkLocalGateway: this.#options.linkLocalGateway,
      bridge: this.localNetwork(),
      mtu: overlay === undefined ? this.#localMtu(request) : (overlay.mtu ?? this.#wanted.overlayMtu()),
    });
  }

  #localMtu({ network }: LocalInterfaceRequest): number {
    const wanted = network === undefined ? this.#options.own?.bridgeMtu : undefined;
    return wanted ?? this.#wanted.localMtu;
  }

  /**
   * Adds an interface to a running container. `others` are its existing interfaces, and `pid` is one of its processes.
   */
  plug(pid: number, link: ContainerInterface, others: readonly ContainerInterface[]): Promise<void> {
    return plug({ pid, link, others, table: containerTable(this.#options.markBase) });
  }

  /**
   * Removes an interface from a container. `left` are the remaining interfaces, with the default routes that they
   * should have afterwards.
   */
  unplug(pid: number, link: ContainerInterface, left: readonly ContainerInterface[]): Promise<void> {
    return unplug(pid, link, left);
  }

  /** Counts the connections to an address and its IPv6 twin that conntrack knows of. */
  countConnections(address: string, idleMs: number): Promise<ConnectionCount> {
    const subnetsOf = (network: NetworkItem) =>
      partsOf(network).flatMap(({ subnet }) => parsePrefix(subnet) ?? []);
    const own = parseIpv4(address) ?? 0;
    const network = this.clusterNetworks().find((each) =>
      subnetsOf(each).some((subnet) => contains(subnet, own)),
    );
    const subnets = network === undefined ? [] : subnetsOf(network);
    return this.#connections.count({
      addresses: withTwin(network, address),
      idleMs,
      // Published ports reach services only over IPv4, so every IPv6 client is a container.
      isContainer: (client) => {
        const value = parseIpv4(client);
        return value === undefined || subnets.some((subnet) => contains(subnet, value));
      },
    });
  }

  /** Returns the link-local gateway, at which the node's DNS server answers. */
  nameservers(): string[] {
    return [this.#options.linkLocalGateway];
  }

  clusterNetworks(): readonly NetworkItem[] {
    return this.#wanted.program?.networks ?? [];
  }

  publishedPorts(): ServicePort[] {
    return this.#wanted.publishedPorts;
  }

  /** Published ports that something else on this node uses too. */
  portConflicts(): Promise<PortConflict[]> {
    return this.#sharedPorts.conflicts(this.#wanted.program?.balance ?? []);
  }

  /** Throws `conflict`, and names the holder, if a program or a container of this node uses one of these ports. */
  requireFreePorts(ports: readonly Pick<PortConflict, 'protocol' | 'port'>[]): Promise<void> {
    return this.#sharedPorts.requireFree(ports);
  }

  /** The programs and containers of this node that use these TCP ports. */
  portHolders(ports: readonly number[]): Promise<PortHolder[]> {
    return this.#sharedPorts.holdersOf(new Set(ports.map((port) => portName({ protocol: 'tcp', port }))));
  }

  /** Updates the machine's firewall to match `gatewayPorts`. */
  async updateFirewall(): Promise<void> {
    // Check twice, because the first call may join a check that began before the change.
    await this.#firewall.look();
    await this.#firewall.look();
  }

  /**
   * Calls the listener after each kernel update with the tasks that this node's balancer leaves out: dead tasks, tasks
   * on unreachable nodes, and local tasks while the node shuts down. Returns a function that stops watching.
   */
  watchWithdrawn(listener: (taskIds: ReadonlySet<string>) => void): () => void {
    this.#withdrawnListeners.add(listener);
    return () => this.#withdrawnListeners.delete(listener);
  }

  /** Calls the listener while containers use or wait for services that may sleep. Returns a function that stops watching. */
  watchCalls(listener: (report: CallReport) => void): () => void {
    return this.#waker.watch(listener);
  }

  /**
   * Returns warnings about ports that the machine's firewall blocks for other nodes. `tcpPorts` are the ports on which
   * other nodes connect to this one.
   */
  firewallWarnings(tcpPorts: readonly number[]): string[] {
    if (this.#wanted.program === undefined) return [];
    const needed = tcpPortsBesideLinks(this.#wanted.program, tcpPorts).map(
      (port): NodePort => ({ protocol: 'tcp', port }),
    );
    needed.push(...udpPorts(this.#wanted.program));
    return this.#firewall.warnings(needed, openIpv6Ports(this.publishedPorts(), this.#wanted.local));
  }

  /** Returns warnings about overlay networks whose subnets contain an address that the node uses. */
  subnetWarnings(): string[] {
    const { networks = [], peers = [] } = this.#wanted.program ?? {};
    const host = readHostRoutes(this.#wanted.bridges);
    return hiddenAddressWarnings(networks, usedAddresses({ servers: this.#servers(), peers }, host));
  }

  peerLinks(): PeerLink[] {
    return peerLinks(this.#wanted.program, this.#options.markBase, this.#wanted.overlayMtu());
  }

  /** Returns true if published ports also accept IPv6 clients. */
  answersIpv6(): boolean {
    return this.#reconciler.answersIpv6;
  }
}
