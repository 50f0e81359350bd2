/**
 * Translates a container's interface into kernel links, addresses and routes, for the code that creates them at the
 * container's start or later. Pure.
 */
import type { ContainerInterface, NetworkPlace, ParentDevice } from './container-interface.js';

/**
 * A veth pair: `hostName` is the end in the node's network namespace (up, with a route to each address), and `name` is
 * the end in the container. With `parent`, it is a single link in the container.
 */
export interface KernelLink {
  /** Empty with `parent`. */
  hostName: string;
  name: string;
  /** IPv4 and IPv6 addresses. A `/length` makes the rest of the subnet on-link only with `parent` or `isSwitched`. */
  addresses: readonly string[];
  /** The MAC address of the container's end, as `aa:bb:cc:dd:ee:ff`. If absent, the kernel chooses one. */
  macAddress?: string;
  /** 0 inherits the parent's MTU. */
  mtu: number;
  /** The host end is a port of this device, which has the routes and addresses instead. */
  bridge?: string;
  /** The port exchanges frames with the bridge's other ports. If absent, it is isolated from them. */
  isSwitched?: true;
  /** Addresses put on the host end. */
  hostAddresses?: readonly string[];
  /** Destinations of routes through this interface, in CIDR; the gateway is on the link. */
  routes: readonly { destination: string; gateway?: string }[];
  /** Creates a child of this device of the node instead of a veth pair. */
  parent?: Pick<ParentDevice, 'device' | 'kind'>;
}

/**
 * Settings under `net/ipv4/conf/DEVICE/` that turn off the kernel's reverse path lookup, for devices on which the
 * node's own rules check source addresses. `rp_filter=0` is not enough: on a machine with custom routing rules, the
 * kernel skips the lookup only if `accept_local` is set too.
 */
export const anySourceSysctls = { rp_filter: '0', accept_local: '1' } as const;

const ethernetMtu = 1500;
const deviceLengthMax = 15;
const dnsEnding = '-dns';
/** Prefix of link-local addresses (RFC 3927). */
const linkLocalLength = 16;

export function kernelLinksOf(link: ContainerInterface): KernelLink[] {
  if (link.parent !== undefined) return childOf(link, link.parent);
  return [link.isSwitched && link.bridge !== undefined ? portOf(link, link.bridge) : pairOf(link)];
}

/**
 * Returns a locally administered MAC address for the node's end of a veth pair. If the kernel chose one, udevd would
 * replace it (MACAddressPolicy) a few milliseconds after the device is created, when the container may already have the
 * old one in its neighbour table.
 */
export function hostMacAddress(hostName: string): string {
  let hash = 0x811c9dc5;
  for (const character of hostName) hash = Math.imul(hash ^ character.charCodeAt(0), 0x01000193);
  const bytes = [24, 16, 8, 0].map((shift) => ((hash >>> shift) & 255).toString(16).padStart(2, '0'));
  return `02:68:${bytes.join(':')}`;
}

function pairOf(link: ContainerInterface): KernelLink {
  const { hostName, name, macAddress, mtu, ipv6, bridge, linkLocalAddresses = [] } = link;
  const places = placesOf(link);
  return {
    hostName,
    name,
    addresses: [...places.map(withPrefix), ...linkLocalAddresses],
    ...(macAddress === undefined ? {} : { macAddress }),
    mtu,
    ...(bridge === undefined ? {} : { bridge }),
    // Put the IPv6 gateway address on the host end: unlike ARP, neighbour discovery answers only for the device's own
    // addresses.
    ...(ipv6 === undefined || bridge !== undefined ? {} : { hostAddresses: [`${ipv6.gateway}/64`] }),
    routes: [
      // Containers on an internal network can still reach the node itself.
      ...(link.isInternal && !link.defaultRoute && !link.isIpv6Only
        ? [{ destination: `${link.gateway}/32` }]
        : []),
      ...places.map((place) => ({
        destination: place.defaultRoute ? everywhere(place) : place.subnet,
        gateway: place.gateway,
      })),
      ...(link.defaultRoute ? [] : neighboursOf(linkLocalAddresses)).map((destination) => ({
        destination,
        gateway: link.gateway,
      })),
      ...(link.routes ?? []),
    ],
  };
}

/** As with Docker, the subnet is on the link and the default route uses the network's gateway address. */
function portOf(link: ContainerInterface, bridge: string): KernelLink {
  const { hostName, name, macAddress, mtu, linkLocalAddresses = [] } = link;
  const places = placesOf(link);
  return {
    hostName,
    name,
    addresses: [...places.map(withPrefix), ...linkLocalAddresses.map((each) => `${each}/${linkLocalLength}`)],
    ...(macAddress === undefined ? {} : { macAddress }),
    mtu,
    bridge,
    isSwitched: true,
    routes: [
      // An internal network has no default route, but its containers may use the node's DNS address.
      ...(link.isInternal && !link.isIpv6Only ? [{ destination: `${link.gateway}/32` }] : []),
      ...places
        .filter(({ defaultRoute }) => defaultRoute)
        .map((place) => ({ destination: everywhere(place), gateway: place.nodeAddress ?? place.gateway })),
    ],
  };
}

function withPrefix({ address, subnet }: NetworkPlace): string {
  return `${address}/${subnet.split('/')[1]}`;
}

function childOf(link: ContainerInterface, { device, kind, nameserver }: ParentDevice): KernelLink[] {
  const { hostName, name, address, macAddress, mtu, linkLocalAddresses = [] } = link;
  const places = placesOf(link);
  return [
    {
      hostName: '',
      name,
      addresses: [
        ...places.map(withPrefix),
        ...linkLocalAddresses.map((each) => `${each}/${linkLocalLength}`),
      ],
      ...(macAddress === undefined ? {} : { macAddress }),
      mtu,
      routes: places
        .filter(({ defaultRoute, gateway }) => defaultRoute && gateway !== '')
        .map((place) => {
          const destination = everywhere(place);
          // ipvlan's layer 3 modes have no neighbour resolution, so the route has no gateway.
          return kind.startsWith('ipvlan l3') ? { destination } : { destination, gateway: place.gateway };
        })
        .concat(link.routes ?? []),
      parent: { device, kind },
    },
    {
      hostName,
      name: `${name.slice(0, deviceLengthMax - dnsEnding.length)}${dnsEnding}`,
      addresses: [address],
      mtu: mtu || ethernetMtu,
      routes: [{ destination: `${nameserver}/32` }],
    },
  ];
}

function neighboursOf(addresses: readonly string[]): string[] {
  return [...new Set(addresses.map((each) => `${each.split('.', 2).join('.')}.0.0/${linkLocalLength}`))];
}

function placesOf(link: ContainerInterface): NetworkPlace[] {
  const ipv6 = link.ipv6 === undefined ? [] : [link.ipv6];
  return link.isIpv6Only ? ipv6 : [link, ...ipv6];
}

function everywhere({ subnet }: NetworkPlace): string {
  return subnet.includes(':') ? '::/0' : '0.0.0.0/0';
}
