/**
 * The program of one node's balancer as plain data: virtual addresses, published ports and their backends. Names are
 * resolved and no choices are left.
 */
export type BalancedProtocol = 'tcp' | 'udp' | 'sctp';

export interface BalancedNetwork {
  /** CIDR. */
  subnet: string;
  /** Further addresses of its containers, in CIDR form or single. */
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

/** Another node. Its frames come with its own MAC address, which is how replies find the way back through it. */
export interface BalancedPeer {
  /** Underlay address. */
  address: string;
  /** The node's second address, which its connections may come from. */
  advertisedAddress?: string;
  macAddress: string;
  /** Firewall mark of connections that came in through this node. */
  mark: number;
  /** All that it sends comes encrypted. */
  isLinked?: boolean;
}

/** Some of the backends, which together get a fixed share of the new connections. The others get the rest. */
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

/** A port of this node's own addresses that leads to the backends. */
export interface PublishedPort {
  protocol: BalancedProtocol;
  publishedPort: number;
  targetPort: number;
  backends: readonly string[];
  share?: BackendShare;
  /** Absent: of every address of the node. */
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

/** How the nodes' own programs reach each other by encrypted links. */
export interface NodeLinks {
  /** `address . port` of the other nodes' programs. */
  ports: readonly string[];
  /** Marks of connections by a link, and of those that go plain since the link did not answer. */
  marks: { link: number; plain: number };
}

export interface BalancerProgram {
  /** Names the table: clusters on one machine differ in it. */
  tag: string;
  /** Assignment generation; the ruleset holds the one it last changed in. */
  generation: number;
  /** This node's underlay address, the source of connections that need one of the node's own. */
  address: string;
  /** Address at which containers reach the node (`host-gateway`). Its port 53 is the node's DNS, and is never published. */
  linkLocalGateway: string;
  /** First of 65,536 marks (or 4,096, see `markMask`): it and one more are this node's own, the others its peers'. */
  markBase: number;
  /** Mark of replies that must use the machine's own routes, although they go to an address of a container network. */
  outsideMark: number;
  /**
   * Open connections may carry no mark: an earlier version, which set none, ran here before this agent. True until the
   * agent ends.
   */
  adoptsConnections?: boolean;
  /** Whether established connections get into the kernel's flow table. Absent: it has none. */
  flowTable?: 'open' | 'closed';
  /** No container may connect to anything outside the cluster. */
  blocksOutside?: boolean;
  /** The node is in no cluster, so the overlay's port is not its own to guard: another program, such as dockerd, may use it. */
  isStandalone?: boolean;
  /** UDP port of the overlay. */
  dataPathPort: number;
  /** The device by which encrypted packets come, and the numbers of the networks that have no others. Absent: there is none. */
  encrypted?: { device: string; vnis: readonly number[]; links?: NodeLinks };
  /** Prefixes of this node's interface names. */
  devicePrefix: { overlay: string; container: string; bridge: string };
  /** Bridges with containers behind them, whose names have no such prefix. */
  bridges: readonly string[];
  networks: readonly BalancedNetwork[];
  /** Networks that only this node has, of containers outside services. */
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
  /** The machine is shutting down: it serves as before, but ignores probes so that the other nodes stop using it. */
  isStopping?: boolean;
}

/** The IPv6 side of the networks that have one. */
export interface Ipv6Program {
  tag: string;
  /** Prefix of the names of containers' interfaces. */
  containerPrefix: string;
  /** Prefix of the bridges among them. */
  bridgePrefix: string;
  /** Bridges with containers behind them, whose names have no such prefix. */
  bridges: readonly string[];
  networks: readonly BalancedNetwork[];
  virtualAddresses: readonly VirtualAddress[];
  publishedPorts: readonly PublishedPort[];
  /** As in `BalancerProgram`. */
  localBackends: readonly string[];
  dataPathPort: number;
  blocksOutside?: boolean;
  lostBackends?: readonly string[];
}
