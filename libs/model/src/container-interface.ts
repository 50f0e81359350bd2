import type { AttachmentId } from './ids.js';

/** Addresses of an interface in one family, IPv4 or IPv6. */
export interface NetworkPlace {
  address: string;
  /** Empty: the network has no gateway. */
  gateway: string;
  subnet: string;
  /** The node's own address in the subnet, which Docker shows as the gateway. Absent: none, or the same as `gateway`. */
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
  /** Which of the container's interfaces it is. Absent: the number that its name ends with. */
  index?: number;
  hostName: string;
  /** Absent: the kernel chooses another one at every start. */
  macAddress?: string;
  ipv6?: NetworkPlace;
  /** The network is of a plugin, which gives the device and the gateways at every start. */
  plugin?: PluginPlace;
  /** Further destinations through this interface, in CIDR. */
  routes?: readonly { destination: string; gateway?: string }[];
  /** A network without IPv4: `address` is the node's word for the container, which does not have it. */
  isIpv6Only?: true;
  /** IPv4 addresses beside that of the subnet (`--link-local-ip`). */
  linkLocalAddresses?: readonly string[];
  /** An internal network, which has no default route. */
  isInternal?: boolean;
  /** The interface with the highest gets the default route. Absent: 0. */
  gatewayPriority?: number;
  /** 0 with `parent`: as the parent has it. */
  mtu: number;
  parent?: ParentDevice;
  /** Bridge that the host end is a port of. Absent: the node has a route to the container. */
  bridge?: string;
  /** The containers on `bridge` reach each other directly, as on a LAN. Absent: only through the node. */
  isSwitched?: true;
  /** Keys as paths below /proc/sys: `net/ipv4/conf/eth0/log_martians`. */
  sysctls?: Readonly<Record<string, string>>;
  /** As the user gave them. */
  driverOptions?: Readonly<Record<string, string>>;
  /** The user's network that the interface is on; absent for tasks and for the node's own network. */
  network?: {
    id: string;
    name: string;
    /** DNS names of the container on the network, beside its name and the beginning of its id. */
    aliases: string[];
    /** `--link`: names that this container alone has for others on the network, `NAME:ALIAS` or `NAME`. */
    links?: string[];
    /** The user chose the address (`--ip`). */
    isAddressAsked: boolean;
    isIpv6AddressAsked?: boolean;
    /** How the user has written that address, where it is not the usual writing. */
    ipv6Writing?: string;
    /** A network of the cluster, which assigns an address at every start: before the first there is none. */
    cluster?: { attachmentId?: AttachmentId };
  };
}

/** What a network plugin knows the container's place by. */
export interface PluginPlace {
  driver: string;
  networkId: string;
  endpointId: string;
  /** Of the plugin that gives addresses. Absent: the node does. */
  pool?: { driver: string; id: string };
  /** The plugin leads from ports of the node to the container while it runs. */
  publishes?: true;
}

/** Parent of a macvlan or ipvlan interface, through which the node is out of reach: `hostName` leads there, for DNS alone. */
export interface ParentDevice {
  device: string;
  kind: ParentKind;
  /** Address at which the node answers DNS. */
  nameserver: string;
}

/**
 * Driver and mode, in the kernel's words; the last word of ipvlan's is what its children are to each other. `moved`: the device itself
 * goes over to the container.
 */
export type ParentKind =
  | 'moved'
  | `macvlan ${'bridge' | 'private' | 'vepa' | 'passthru'}`
  | `ipvlan ${'l2' | 'l3' | 'l3s'} ${'bridge' | 'private' | 'vepa'}`;

export function interfaceIndexOf({ index, name }: Pick<ContainerInterface, 'index' | 'name'>): number {
  return index ?? Number(/\d+$/.exec(name)?.[0] ?? 0);
}
