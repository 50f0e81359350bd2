import type { AttachmentId } from './ids.js';

/** Addresses of an interface in one family, IPv4 or IPv6. */
export interface NetworkPlace {
  address: string;
  /** Empty if the network has no gateway. */
  gateway: string;
  subnet: string;
  /**
   * The node's own address in the subnet, which Docker shows as the gateway. Absent if there is none, or if it equals
   * `gateway`.
   */
  nodeAddress?: string;
  /** The container's default route goes through this interface; at most one has it. */
  defaultRoute: boolean;
}

/**
 * A container's interface on one network. Usually it is a routed veth pair: the node has a /32 route to it, and the container
 * sends everything via `gateway`. With `isSwitched` the pair is a port of a Linux bridge. With `parent` it is a child of a device
 * of the node, and `gateway` is a router behind that device.
 */
export interface ContainerInterface extends NetworkPlace {
  /** Inside the container: eth0, eth1, ... */
  name: string;
  /** The interface's position among the container's interfaces. Defaults to the number at the end of its name. */
  index?: number;
  hostName: string;
  /** If absent, the kernel chooses a new address at every start, except that ipvlan interfaces share their parent's. */
  macAddress?: string;
  ipv6?: NetworkPlace;
  /** Set if a plugin manages the network. The plugin provides the device and the gateways at every start. */
  plugin?: PluginPlace;
  /** Additional routes through this interface, in CIDR notation. */
  routes?: readonly { destination: string; gateway?: string }[];
  /**
   * The network has no IPv4. The node uses `address` only to identify the container, and does not assign it to the
   * interface.
   */
  isIpv6Only?: true;
  /** Additional link-local IPv4 addresses (`--link-local-ip`). */
  linkLocalAddresses?: readonly string[];
  /** An internal network, which has no default route. */
  isInternal?: boolean;
  /** The interface with the highest priority gets the default route. Defaults to 0. */
  gatewayPriority?: number;
  /** With `parent`, 0 inherits the parent's MTU. */
  mtu: number;
  parent?: ParentDevice;
  /** The bridge that the host end is attached to. If absent, the node has a route to the container instead. */
  bridge?: string;
  /**
   * The containers on `bridge` reach each other directly, as on a LAN. If absent, their traffic is routed through the
   * node.
   */
  isSwitched?: true;
  /** Keys as paths below /proc/sys: `net/ipv4/conf/eth0/log_martians`. */
  sysctls?: Readonly<Record<string, string>>;
  /** As the user gave them. */
  driverOptions?: Readonly<Record<string, string>>;
  /** The user's network that the interface is on; absent for tasks and for the node's own network. */
  network?: {
    id: string;
    name: string;
    /** The container's DNS names on the network, in addition to its name and short ID. */
    aliases: string[];
    /**
     * `--link`: names for other containers on the network that only this container resolves, as `NAME:ALIAS` or `NAME`.
     */
    links?: string[];
    /** The user chose the address (`--ip`). */
    isAddressAsked: boolean;
    isIpv6AddressAsked?: boolean;
    /** The IPv6 address as the user wrote it, if that differs from the canonical form. */
    ipv6Writing?: string;
    /** Set for a cluster network. It assigns an address at every start, so there is none before the first start. */
    cluster?: { attachmentId?: AttachmentId };
  };
}

/** The IDs by which a network plugin knows the container's endpoint. */
export interface PluginPlace {
  driver: string;
  networkId: string;
  endpointId: string;
  /** The IPAM plugin and its address pool. Absent if the node assigns the addresses. */
  pool?: { driver: string; id: string };
  /** The plugin forwards the published ports to the container while it runs. */
  publishes?: true;
}

/**
 * The parent of a macvlan or ipvlan interface. The node cannot be reached through it, so the veth pair `hostName` is
 * added for DNS only.
 */
export interface ParentDevice {
  device: string;
  kind: ParentKind;
  /** Address at which the node answers DNS. */
  nameserver: string;
}

/**
 * The driver and mode, as the kernel names them. ipvlan's last word says how the children may reach each other. `moved`
 * means that the device itself is moved into the container.
 */
export type ParentKind =
  | 'moved'
  | `macvlan ${'bridge' | 'private' | 'vepa' | 'passthru'}`
  | `ipvlan ${'l2' | 'l3' | 'l3s'} ${'bridge' | 'private' | 'vepa'}`;

export function interfaceIndexOf({ index, name }: Pick<ContainerInterface, 'index' | 'name'>): number {
  return index ?? Number(/\d+$/.exec(name)?.[0] ?? 0);
}
