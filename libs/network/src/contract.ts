/** The contract between an agent and its node's kernel network. */
import type {
  AttachmentItem,
  BalanceItem,
  CallReport,
  ContainerInterface,
  FaultDomains,
  NetworkItem,
  NodeId,
  OwnNetworkDefaults,
  ParentKind,
  PeerItem,
  PortConflict,
  SettingsItem,
  ServiceId,
  TaskNetwork,
} from '#libs/model';

/** Everything a node needs to know to build its network: the same data makes the same kernel state. */
export interface NetworkProgram {
  /** The assignment generation this program came with. */
  generation: number;
  self: NodeId;
  settings: SettingsItem;
  networks: readonly NetworkItem[];
  peers: readonly PeerItem[];
  balance: readonly BalanceItem[];
  /** Containers outside services on networks of the cluster. Absent in copies of earlier versions. */
  attachments?: readonly AttachmentItem[];
}

/** Which addresses a network has, in one address family. */
export interface AddressPlan {
  /** CIDR. */
  subnet: string;
  /** The node's own address in the subnet; with a parent that of the router there. */
  gateway: string;
  /** CIDR in the subnet from which addresses are given. Absent: all of it. */
  addressRange?: string;
  /** Addresses that no container gets, by what they are for. */
  auxiliaryAddresses?: Record<string, string>;
}

/** Addresses of the node's own `bridge`. */
export type BridgePlan = Pick<AddressPlan, 'subnet' | 'gateway'> & { ipv6?: AddressPlan };

/** A network that only this node has, beside its own `bridge`. */
export interface LocalNetworkItem extends AddressPlan {
  id: string;
  name?: string;
  internal: boolean;
  ipv6?: AddressPlan;
  /** Subnets of either family that give addresses once the first one has none left. */
  further?: readonly AddressPlan[];
  /** Containers have no IPv4 there: `subnet` is one that nobody else sees, for the node to tell them apart by. */
  isIpv6Only?: true;
  /** Link-local addresses of its containers, beside those of the subnet. */
  linkLocalAddresses?: readonly string[];
  /** Containers of the network may not talk to each other. */
  isClosed?: boolean;
  /** Containers keep their own source addresses outside, instead of the node's. */
  keepsSource?: boolean;
  /** The network lies beyond a device of the node, which does not route it. */
  parent?: NetworkParent;
  /** Containers are ports of a Linux bridge. Absent: the node routes to each of them. */
  bridge?: NetworkBridge;
}

export interface NetworkBridge {
  device: string;
  /** The device is there for the network alone, and goes with it. */
  isMade: boolean;
  /** Containers reach each other directly, as on a LAN. Absent: the ports are isolated, and the node routes between them. */
  isSwitched?: true;
}

/** Parent device of a macvlan or ipvlan network. */
export interface NetworkParent {
  device: string;
  kind: ParentKind;
  /** The device is there for the network alone, and goes with it. */
  made?: MadeDevice;
}

/** A VLAN of another device, a bridge with these addresses, or a device that leads nowhere. */
export interface MadeDevice {
  vlan?: { of: string; id: number };
  bridge?: { macAddress: string; addresses: string[] };
}

/** A running container outside services: where it is, and how others on its networks call it. */
export interface LocalEndpoint {
  addresses: readonly {
    networkId: string;
    address: string;
    ipv6Address?: string;
    names: readonly string[];
    /** Aliases that this container alone uses there (`--link`): its word, then the other's name. */
    links?: Readonly<Record<string, string>>;
  }[];
  /** Container id and all addresses, on the node's own network, too: questions may come from any. */
  asksFrom: readonly string[];
  ports: readonly LocalPort[];
}

/** A port of the node that leads to a container. */
export interface LocalPort {
  protocol: 'tcp' | 'udp' | 'sctp';
  /** Absent: every address of the node. `0.0.0.0` and `::`: every one of their family. */
  hostAddress?: string;
  hostPort: number;
  address: string;
  /** Absent: connections to IPv6 addresses of the node do not lead there. */
  ipv6Address?: string;
  port: number;
}

/** Networks and containers that this node has for itself, outside the cluster. */
export interface LocalProgram {
  networks: readonly LocalNetworkItem[];
  endpoints: readonly LocalEndpoint[];
  /** Link-local addresses of containers on the cluster's networks, by id, and on the node's `bridge`. */
  linkLocalAddresses?: Readonly<Record<string, readonly string[]>>;
  /** Ids and addresses of containers that are on internal networks only: the node forwards no DNS queries for them. */
  isolated?: readonly string[];
}

export interface ConnectionCount {
  /** Open, and moved data in the last `idleMs`. */
  active: number;
  /** Open connections, silent ones as well, and those that ended in the last minutes. */
  known: number;
  /**
   * `address port` of the clients of known connections that a container may have opened to the address itself, without a
   * balancer. One that came through a virtual address on another node looks the same here.
   */
  direct: string[];
}

/** Answers IPv6 clients where the kernel cannot: `enxame-ports`. */
export interface PortsProgram {
  binaryPath: string;
  /** Socket of a program that an earlier agent has left; 107 bytes at most. */
  socketPath: string;
}

export interface GatewayPort {
  port: number;
  /** `0.0.0.0` and `::`: every address of that family. */
  address: string;
}

export interface NodeNetworkOptions {
  /** Names kernel objects; clusters on one machine differ in it. At most 8 characters `[a-z0-9]`. */
  tag: string;
  /** Where files live (rendered nft scripts, state). */
  stateDir: string;
  /** On-link gateway of containers, and where the node's DNS answers: 169.254.1.254 on an installed node. */
  linkLocalGateway: string;
  /** First of the firewall marks and routing tables this node may use, e.g. 0x0e000000; see `markMask`. */
  markBase: number;
  /**
   * CIDRs that the machine itself reaches through its default route, where its own programs never look for containers. Absent:
   * the private addresses (RFC 1918, 6598) of its own kind.
   */
  siteNetworks?: readonly string[];
  /** The administrator's settings for the node's own networks. */
  own?: OwnNetworkDefaults;
  /** Underlay address of this node. */
  address: string;
  /** Absent: the name servers of the machine, as its files say at any moment. */
  dnsUpstreams?: string[];
  /** Where shims bring the questions of their containers; 107 bytes at most. Absent: none do. */
  resolverSocket?: string;
  /** Absent: containers without IPv6 have no published ports on IPv6 addresses. */
  ports?: PortsProgram;
  /**
   * TCP ports that the HTTP gateway listens on. They stay open in the machine's firewall, and count as free for services, because
   * the gateway gives way to those.
   */
  gatewayPorts?(): readonly GatewayPort[];
  /** Every DNS client connection gets a domain. Default: a fault ends the process. */
  faults?: FaultDomains;
  /** Told what of its programs this node cannot do; each reason once. */
  warn?(reason: string): void;
}

export interface LocalInterfaceRequest {
  containerId: string;
  taken: Pick<ReadonlySet<string>, 'has'>;
  network?: LocalNetworkItem;
  wanted?: string;
  wantedIpv6?: string;
  /** MAC address, instead of the one that follows from the IP address. */
  macAddress?: string;
  /** Which of the container's interfaces it is, from 0. */
  index?: number;
}

export interface ServicePort {
  serviceId: string;
  protocol: 'tcp' | 'udp' | 'sctp';
  publishedPort: number;
  targetPort: number;
  /** True for a port that is open only where a task of the service runs. */
  isHostMode: boolean;
  /** The limits of a private port: see `BalanceItem`. */
  allowedClients?: readonly string[];
  addresses?: readonly string[];
}

/** A port at which other nodes ask this one. */
export interface NodePort {
  protocol: 'tcp' | 'udp';
  port: number;
}

/** The way to another node of the cluster. */
export interface PeerLink {
  nodeId: NodeId;
  hostname: string;
  /** Where its ports are. */
  address: string;
  /** Its own address in the overlays. */
  overlayAddress: string;
  overlayPort: number;
  /** Its TCP ports are reached by the same encrypted link. */
  isLinked?: boolean;
  /** Mark of packets that go there through the overlay. */
  mark: number;
  /** The largest that containers may send. */
  packetBytes: number;
}

export interface LearnedLinks {
  self: NodeId;
  settings: SettingsItem;
  peers: readonly PeerItem[];
}

export interface LinkKeys {
  /** Undefined where this machine has no WireGuard. */
  readonly publicKey: string | undefined;
  /** Makes another one, which counts once the program names it. */
  renew(): Promise<void>;
  /** As the newest program says. */
  traffic(): EncryptedTraffic;
}

export interface EncryptedTraffic {
  /** What of this node's traffic with the others goes encrypted, in a few words. Absent: none of it. */
  what?: string;
  /** What does not, and should. */
  warnings: string[];
}

export interface NodeNetwork {
  /** Makes the table, rules and DNS server; recovers from what an earlier run left. */
  start(): Promise<void>;
  /**
   * The node has another underlay address from now on, and is reached at this one beside it, where that is another. The
   * next program is built with it.
   */
  useAddress(address: string, advertisedAddress?: string): void;
  /** MTU of the device that has the node's underlay address; the other nodes go by the smallest of all. */
  underlayMtu(): number;
  /** Encrypted ones to the other nodes. */
  readonly links: LinkKeys;
  /** Managers' links as one of them tells, for a node that has yet to reach the one that leads. */
  learnLinks(links: LearnedLinks): Promise<void>;
  /** No manager is heard: the others may know the node by its next key already. */
  turnToOtherKey(): Promise<void>;
  /** Stops the DNS server only; the kernel keeps balancing. */
  close(): Promise<void>;
  /** Removes every kernel object of this node. */
  destroy(): Promise<void>;
  /** Brings the kernel to this program, atomically for the balancer. Resolves when the kernel has it. Calls queue; only the newest runs. */
  apply(program: NetworkProgram): Promise<void>;
  /** Interfaces of a task's container, for `ContainerConfig.network.interfaces`. */
  interfacesFor(options: {
    containerId: string;
    serviceId?: ServiceId;
    stack?: string | undefined;
    networks: readonly TaskNetwork[];
  }): ContainerInterface[];
  /** As `apply`, for the node's own networks; before the first cluster program it only takes note. */
  applyLocal(program: LocalProgram): Promise<void>;
  /** The node's own network, for containers outside services; absent until the first program is in place. */
  localNetwork(): BridgePlan | undefined;
  /** A subnet for a further network, or the wanted one when nothing on this node overlaps it. Throws `forbidden`. */
  findSubnet(wanted?: string): Promise<string>;
  findIpv6Subnet(wanted?: string): Promise<string>;
  /**
   * Name for the Linux bridge of a new network. Undefined if the machine has other hosts in that subnet: containers could not
   * answer those with the subnet on their link, so such a network must be routed.
   */
  findBridge(network: { id: string; subnet: string }): string | undefined;
  /** For the networks of a cluster that begins on this node: addresses that neither the site nor this node uses. */
  findAddressPool(): string;
  /** Resolves when `localInterface` has what it needs, or has been without it for too long. */
  ready(): Promise<void>;
  /**
   * Interface of a container outside services. `network`: another one than the node's own. `taken`: addresses that other
   * containers of this node have; `wanted`: an address of its own choice.
   */
  localInterface(options: LocalInterfaceRequest): ContainerInterface;
  /** Gives a running container an interface beside the `others`; `pid` is one of its processes. */
  plug(pid: number, link: ContainerInterface, others: readonly ContainerInterface[]): Promise<void>;
  /** Takes an interface from a container; `left` are its other ones, with the default routes that they have then. */
  unplug(pid: number, link: ContainerInterface, left: readonly ContainerInterface[]): Promise<void>;
  /** A dead local endpoint leaves this node's balancer at once, before the leader hears of it; undone by the next program. */
  withdraw(taskId: string): Promise<void>;
  /**
   * For a machine that shuts down: all nodes stop sending new connections to its tasks, where a service has others. Needs no
   * leader. Resolves when they have had the time to notice. Open connections and forwarding are not affected.
   */
  announceStopping(): Promise<void>;
  /** Connections to an address and to its IPv6 twin, as the kernel remembers them. */
  countConnections(address: string, idleMs: number): Promise<ConnectionCount>;
  /** Addresses DNS gives containers. */
  nameservers(): string[];
  /** The cluster's networks, as the newest program says. */
  clusterNetworks(): readonly NetworkItem[];
  /** Ports of this node that services have, as the newest program says. */
  publishedPorts(): ServicePort[];
  /** Published ports that something else on this node uses too. */
  portConflicts(): Promise<PortConflict[]>;
  /** Throws `conflict`, and names the holder, if a program or a container of this node uses one of these ports. */
  requireFreePorts(ports: readonly Pick<PortConflict, 'protocol' | 'port'>[]): Promise<void>;
  /** The programs and containers of this node that use these TCP ports. */
  portHolders(ports: readonly number[]): Promise<Pick<PortConflict, 'port' | 'address' | 'holder'>[]>;
  /** Resolves when the machine's firewall follows `gatewayPorts`. */
  updateFirewall(): Promise<void>;
  /**
   * Calls the listener, after each change of the kernel, with the endpoints that this node's balancer leaves out: dead tasks, and
   * those on unreachable nodes. Returns a function that stops watching.
   */
  watchWithdrawn(listener: (taskIds: ReadonlySet<string>) => void): () => void;
  /**
   * Ports that the machine's own firewall closes to the cluster's other nodes, in words for the user. `tcpPorts`: those at
   * which other nodes reach this one.
   */
  firewallWarnings(tcpPorts: readonly number[]): string[];
  /** About overlays whose subnets contain a name server or another node. */
  subnetWarnings(): string[];
  /** Calls the listener while containers use or wait for services that may sleep. Returns a function that stops watching. */
  watchCalls(listener: (report: CallReport) => void): () => void;
  /** Ways to all other nodes, as the newest program says. */
  peerLinks(): PeerLink[];
  /** Whether published ports are there for IPv6 clients of the node, too. */
  answersIpv6(): boolean;
}
