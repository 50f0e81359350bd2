/** The data that an agent exchanges with its `NodeNetwork`. */
import type {
  AttachmentItem,
  BalanceItem,
  FaultDomains,
  NetworkItem,
  NodeId,
  OutsideHost,
  OwnNetworkDefaults,
  ParentKind,
  PeerItem,
  SettingsItem,
  ServiceId,
  StackNamesItem,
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
  /** Standalone containers on cluster networks. May be absent in a saved program. */
  attachments?: readonly AttachmentItem[];
  /** The servers that the cluster's settings name, such as the backup target. */
  outsideHosts?: readonly OutsideHost[];
}

/** Which addresses a network has, in one address family. */
export interface AddressPlan {
  /** CIDR. */
  subnet: string;
  /** The node's own address in the subnet. If the network has a parent device, the router's address instead. */
  gateway: string;
  /** The CIDR range in the subnet from which addresses are allocated. Defaults to the whole subnet. */
  addressRange?: string;
  /** Addresses that no container gets, by name. */
  auxiliaryAddresses?: Record<string, string>;
}

/** The addresses of the node's default `bridge` network. */
export type BridgePlan = Pick<AddressPlan, 'subnet' | 'gateway'> & { ipv6?: AddressPlan };

/** A node-local network other than the default `bridge`. */
export interface LocalNetworkItem extends AddressPlan {
  id: string;
  name?: string;
  internal: boolean;
  ipv6?: AddressPlan;
  /** Additional subnets of either family, used once the first is full. */
  further?: readonly AddressPlan[];
  /** Containers have no IPv4 address. `subnet` is then internal to the node, which uses it to identify them. */
  isIpv6Only?: true;
  /** Link-local addresses that the containers have in addition to those from the subnet. */
  linkLocalAddresses?: readonly string[];
  /** Containers of the network may not talk to each other. */
  isClosed?: boolean;
  /** Containers keep their own source addresses outside, instead of the node's. */
  keepsSource?: boolean;
  /** Set if the network is attached directly to a device of the node, and the node does not route it. */
  parent?: NetworkParent;
  /** Containers are ports of a Linux bridge. Absent: the node routes to each of them. */
  bridge?: NetworkBridge;
}

export interface NetworkBridge {
  device: string;
  /** True if the device is created for this network and removed with it. */
  isMade: boolean;
  /** Containers reach each other directly, as on a LAN. Absent: the ports are isolated, and the node routes between them. */
  isSwitched?: true;
}

/** Parent device of a macvlan or ipvlan network. */
export interface NetworkParent {
  device: string;
  kind: ParentKind;
  /** Set if the device is created for this network and removed with it. */
  made?: MadeDevice;
}

/** A VLAN on another device, a bridge with these addresses, or else a dummy device. */
export interface MadeDevice {
  vlan?: { of: string; id: number };
  bridge?: { macAddress: string; addresses: string[] };
}

/** A running standalone container: its addresses, and its DNS names on each network. */
export interface LocalEndpoint {
  addresses: readonly {
    networkId: string;
    address: string;
    ipv6Address?: string;
    names: readonly string[];
    /** Aliases that only this container sees on the network (`--link`), mapped to the other containers' names. */
    links?: Readonly<Record<string, string>>;
  }[];
  /**
   * The keys by which the DNS server recognizes this container's queries: first its ID, then all its addresses,
   * including that on the node's `bridge`.
   */
  asksFrom: readonly string[];
  ports: readonly LocalPort[];
}

/** A port on the node that is forwarded to a container. */
export interface LocalPort {
  protocol: 'tcp' | 'udp' | 'sctp';
  /** If absent, every address of the node. `0.0.0.0` and `::` mean every address of that family. */
  hostAddress?: string;
  hostPort: number;
  address: string;
  /** If absent, connections to the node's IPv6 addresses are not forwarded to the container's IPv6 address. */
  ipv6Address?: string;
  port: number;
}

/** The node-local networks and standalone containers of this node. */
export interface LocalProgram {
  networks: readonly LocalNetworkItem[];
  endpoints: readonly LocalEndpoint[];
  /** Containers' link-local addresses, keyed by the ID of a cluster network, or by `bridge` for the default one. */
  linkLocalAddresses?: Readonly<Record<string, readonly string[]>>;
  /** Ids and addresses of containers that are on internal networks only: the node forwards no DNS queries for them. */
  isolated?: readonly string[];
}

export interface ConnectionCount {
  /** Open connections that transferred data in the last `idleMs`. */
  active: number;
  /** All open connections, including idle ones, and those that ended in the last few minutes. */
  known: number;
  /**
   * The clients, as `address port`, of known connections that a container may have opened directly to the address,
   * without a balancer. A connection through a virtual address on another node looks the same here.
   */
  direct: string[];
}

/** The `enxame-ports` program, which relays IPv6 clients that the kernel cannot forward. */
export interface PortsProgram {
  binaryPath: string;
  /** The control socket, through which a program started by an earlier agent is found. At most 107 bytes. */
  socketPath: string;
}

export interface GatewayPort {
  port: number;
  /** `0.0.0.0` and `::`: every address of that family. */
  address: string;
}

export interface NodeNetworkOptions {
  /** The servers that the node's settings name, such as its proxy. */
  outsideHosts?: readonly OutsideHost[];
  /**
   * Part of the names of kernel objects, so that several clusters can share one machine. At most 8 characters of
   * `[a-z0-9]`.
   */
  tag: string;
  /** Where files live (rendered nft scripts, state). */
  stateDir: string;
  /** On-link gateway of containers, and where the node's DNS answers: 169.254.1.254 on an installed node. */
  linkLocalGateway: string;
  /** First of the firewall marks and routing tables this node may use, e.g. 0x0e000000; see `markMask`. */
  markBase: number;
  /**
   * CIDR ranges that the machine reaches through its default route. The machine's own programs never reach containers
   * at these addresses. Defaults to the private range (RFC 1918, 6598) that the machine's address is in.
   */
  siteNetworks?: readonly string[];
  /** See `NodeConfig`. */
  guest?: 'public' | 'private';
  /** The administrator's settings for the node's own networks. */
  own?: OwnNetworkDefaults;
  /** Underlay address of this node. */
  address: string;
  /** Defaults to the machine's name servers, following changes to its configuration files. */
  dnsUpstreams?: string[];
  /** The socket on which shims forward their containers' DNS queries, at most 107 bytes. If absent, there is none. */
  resolverSocket?: string;
  /** Absent: containers without IPv6 have no published ports on IPv6 addresses. */
  ports?: PortsProgram;
  /**
   * TCP ports that the HTTP gateway listens on. They stay open in the machine's firewall. Services may still publish
   * them, because the gateway then gives them up.
   */
  gatewayPorts?(): readonly GatewayPort[];
  /** Each DNS client connection runs in its own fault domain. By default, a fault ends the process. */
  faults?: FaultDomains;
  /** Called once per distinct reason when the node cannot apply part of a program. */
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
  /** For a private port: the clients that may connect, and the node addresses that serve it. See `BalanceItem`. */
  allowedClients?: readonly string[];
  addresses?: readonly string[];
}

/** A port on which other nodes connect to this one. */
export interface NodePort {
  protocol: 'tcp' | 'udp';
  port: number;
}

/** The network path to another node of the cluster. */
export interface PeerLink {
  nodeId: NodeId;
  hostname: string;
  /** The address on which the peer's ports listen. */
  address: string;
  /** The peer's own address in the overlay networks. */
  overlayAddress: string;
  overlayPort: number;
  /** True if the peer's TCP ports are also reached over the encrypted link. */
  isLinked?: boolean;
  /** The firewall mark that routes packets to the peer through the overlay. */
  mark: number;
  /** The largest packet that containers may send. */
  packetBytes: number;
}

export interface LearnedLinks {
  self: NodeId;
  settings: SettingsItem;
  peers: readonly PeerItem[];
}

export interface EncryptedTraffic {
  /** A short description of which traffic with other nodes is encrypted. Absent if none is. */
  what?: string;
  /** Warnings about traffic that should be encrypted but is not. */
  warnings: string[];
}

export type StackNames = { names: readonly string[] } & Pick<
  StackNamesItem,
  'revisions' | 'isDeploying' | 'deployedBy'
>;

/** What the DNS server must know of a container's task. */
export interface NamedTask {
  serviceId: ServiceId;
  revisionId: string;
  stack: string | undefined;
  /** False if the container already runs. */
  isNew: boolean;
}
