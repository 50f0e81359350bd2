/**
 * The configuration of one node's load balancer as plain data: virtual addresses, published ports and their backends.
 * All names are already resolved and all decisions made.
 */
export type BalancedProtocol = 'tcp' | 'udp' | 'sctp';

export interface BalancedNetwork {
  /** CIDR. */
  subnet: string;
  /** Additional addresses of the network's containers, as CIDR ranges or single addresses. */
  more?: readonly string[];
  /** Containers cannot reach anything outside the cluster (`--internal`). */
  internal: boolean;
  /** Containers cannot reach each other (`enable_icc=false`). */
  isClosed?: boolean;
  /** No masquerading: packets leave with the container's own address. */
  keepsSource?: boolean;
  /** The node's other networks, or those beyond its routers, may use the same addresses. */
  overlapsHost?: boolean;
  /** The bridge on which its containers reach each other directly. Absent: the node routes between them. */
  switchedBy?: string;
}

/** Another node. Its frames carry its own MAC address, which is used to route replies back through that node. */
export interface BalancedPeer {
  /** Underlay address. */
  address: string;
  /** The node's second address, which its connections may come from. */
  advertisedAddress?: string;
  macAddress: string;
  /** Firewall mark of connections that came in through this node. */
  mark: number;
  /** True if all traffic from this peer arrives over an encrypted link. */
  isLinked?: boolean;
}

/**
 * A subset of the backends that receives a fixed percentage of new connections. The other backends receive the rest.
 */
export interface BackendShare {
  backends: readonly string[];
  /** From 1 to 99. */
  percent: number;
}

/** An address that stands for all backends, on every port and protocol. */
export interface VirtualAddress {
  serviceId: string;
  networkId: string;
  address: string;
  /** Addresses of endpoints on that network, sorted. Empty: connections are refused at once, unless there is a `logGroup`. */
  backends: readonly string[];
  /** The service is asleep: the first packet of each connection is sent to this netfilter log group, and dropped. */
  logGroup?: number;
  share?: BackendShare;
}

/** A port on this node's own addresses that is forwarded to the backends. */
export interface PublishedPort {
  protocol: BalancedProtocol;
  publishedPort: number;
  targetPort: number;
  /** The backends that listen on another port than `targetPort`, by address. */
  ownPorts?: Readonly<Record<string, number>>;
  backends: readonly string[];
  share?: BackendShare;
  /** If absent, the port is published on every address of the node. */
  address?: string;
}

/** A published port that is not translated at one address of the node, because a program listens there. */
export interface KeptPort {
  protocol: BalancedProtocol;
  port: number;
  address: string;
}

/** The limits of a published port. Both lists mix IPv4 and IPv6, and an absent one allows everything. */
export interface PortLimits {
  serviceId: string;
  protocol: BalancedProtocol;
  publishedPort: number;
  /** The same for all ports of a service. */
  allowedClients?: readonly string[];
  addresses?: readonly string[];
}

/** Settings for connections between the nodes' agents and managers over encrypted links. */
export interface NodeLinks {
  /** `address . port` of the other nodes' programs. */
  ports: readonly string[];
  /** The marks for connections that use a link, and for those that bypass it because the link did not answer. */
  marks: { link: number; plain: number };
}

export interface BalancerProgram {
  /** Part of the table's name, so that several clusters can share one machine. */
  tag: string;
  /** The generation of the assignments. The ruleset stores the generation in which it last changed. */
  generation: number;
  /** This node's underlay address, the source of connections that need one of the node's own. */
  address: string;
  /** Address at which containers reach the node (`host-gateway`). Its port 53 is the node's DNS, and is never published. */
  linkLocalGateway: string;
  /**
   * The first of 65,536 firewall marks (or 4,096, see `markMask`). This mark and one other belong to this node, and the
   * rest identify its peers.
   */
  markBase: number;
  /** Mark of replies that must use the machine's own routes, although they go to an address of a container network. */
  outsideMark: number;
  /**
   * True if open connections may be unmarked, as those of containers that have run since format 1 are. Stays true until
   * the agent exits.
   */
  adoptsConnections?: boolean;
  /** Whether established connections are added to the kernel's flow table. If absent, there is no flow table. */
  flowTable?: 'open' | 'closed';
  /** No container may connect to anything outside the cluster. */
  blocksOutside?: boolean;
  /** The node is in no cluster, so it does not filter the overlay's port, which a program such as dockerd may use. */
  isStandalone?: boolean;
  /** UDP port of the overlay. */
  dataPathPort: number;
  /**
   * The device on which encrypted packets arrive, and the VNIs of the networks that allow only encrypted packets.
   * Absent if there is no such device.
   */
  encrypted?: { device: string; vnis: readonly number[]; links?: NodeLinks };
  /** Prefixes of this node's interface names. */
  devicePrefix: { overlay: string; container: string; bridge: string };
  /** Bridges that have containers attached but whose names lack these prefixes. */
  bridges: readonly string[];
  networks: readonly BalancedNetwork[];
  /** Node-local networks, used by standalone containers. */
  localNetworks: readonly BalancedNetwork[];
  peers: readonly BalancedPeer[];
  virtualAddresses: readonly VirtualAddress[];
  publishedPorts: readonly PublishedPort[];
  /** Addresses of backends on this node: only they can reach themselves through a virtual address. */
  localBackends: readonly string[];
  /** Former backends on nodes that are down. Connections to them are reset. */
  lostBackends?: readonly string[];
  portLimits?: readonly PortLimits[];
  keptPorts?: readonly KeptPort[];
  /** See `NodeConfig`. */
  guest?: 'public' | 'private';
  /**
   * The machine is shutting down. It still serves traffic, but ignores probes so that the other nodes stop using it.
   */
  isStopping?: boolean;
}

/** The IPv6 configuration of the networks that have IPv6. */
export interface Ipv6Program {
  tag: string;
  /** Prefix of the names of containers' interfaces. */
  containerPrefix: string;
  /** Prefix of the names of bridges, which also begins with `containerPrefix`. */
  bridgePrefix: string;
  /** Prefix of the names of overlays' devices. */
  overlayPrefix: string;
  /** Bridges that have containers attached but whose names lack these prefixes. */
  bridges: readonly string[];
  networks: readonly BalancedNetwork[];
  virtualAddresses: readonly VirtualAddress[];
  publishedPorts: readonly PublishedPort[];
  /** As in `BalancerProgram`. */
  localBackends: readonly string[];
  dataPathPort: number;
  blocksOutside?: boolean;
  /** True for a guest node, whose published ports yield to those of the machine's own node. */
  isGuest?: boolean;
  lostBackends?: readonly string[];
}
