/** Creates a container's network interfaces, and chooses its default routes. */
import {
  EnxameError,
  interfaceIndexOf,
  invalidArgument,
  type ContainerId,
  type ContainerInterface,
  type NetworkPlace,
} from '#libs/model';
import { inOneWriting, type NodeNetwork } from '#libs/network';
import type { ContainerConfig } from '#libs/runtime';
import type { FoundNetwork } from '../../node/cluster-access.js';
import { withOptions } from './endpoint-options.js';
import type { LocalNetworks } from './local-networks.js';
import { endpointId } from './network-ids.js';
import { bridgeOptionsOf } from './network-options.js';

export const defaultNetworkName = 'bridge';

/** A request to connect a container to a network. */
export interface AttachRequest {
  /** Name or id. */
  network: string;
  aliases: readonly string[];
  address?: string;
  ipv6Address?: string;
  linkLocalAddresses?: readonly string[];
  macAddress?: string;
  gatewayPriority?: number;
  /** `NAME:ALIAS` entries: aliases for other containers on the network, which only this container can resolve. */
  links?: readonly string[];
  driverOptions?: Readonly<Record<string, string>>;
}

export interface InterfaceContext {
  network: Pick<NodeNetwork, 'localInterface' | 'nameservers'>;
  networks: LocalNetworks;
}

/** The default network is called `default` or `bridge`. */
export function isDefaultNetwork(name: string): boolean {
  return name === 'default' || name === defaultNetworkName;
}

export function isUserDefined(name: string): boolean {
  return !isDefaultNetwork(name) && name !== 'host' && name !== 'none';
}

/**
 * Creates an interface. If `ofCluster` is set, the interface is on that cluster network, and gets its address when the
 * container starts.
 */
export function newInterface(
  context: InterfaceContext,
  request: AttachRequest,
  place: InterfacePlace,
): ContainerInterface {
  const { gatewayPriority, driverOptions, linkLocalAddresses } = request;
  const link = withOptions(placeIn(context, request, place), driverOptions);
  if (linkLocalAddresses?.some((address) => place.taken.has(address)))
    throw new EnxameError('conflict', 'Address already in use');
  return {
    ...link,
    ...(linkLocalAddresses === undefined ? {} : { linkLocalAddresses }),
    ...(gatewayPriority ? { gatewayPriority } : {}),
  };
}

interface InterfacePlace {
  containerId: ContainerId;
  index: number;
  taken: Pick<ReadonlySet<string>, 'has'>;
  ofCluster: FoundNetwork | undefined;
}

function placeIn(
  { network, networks }: InterfaceContext,
  request: AttachRequest,
  place: InterfacePlace,
): ContainerInterface {
  const { ofCluster, ...common } = place;
  const { address: wanted, ipv6Address: wantedIpv6, macAddress } = request;
  const ownMac = macAddress === undefined ? {} : { macAddress };
  if (ofCluster !== undefined) {
    if (wanted !== undefined && wantedIpv6 !== undefined)
      throw new EnxameError(
        'not-implemented',
        `cannot use both --ip and --ip6: on the cluster network ${ofCluster.name}, a container's IPv4 address determines its IPv6 address`,
      );
    return {
      name: `eth${place.index}`,
      hostName: '',
      address: wanted ?? wantedIpv6 ?? '',
      gateway: network.nameservers()[0] ?? '',
      subnet: '',
      defaultRoute: place.index === 0,
      mtu: 0,
      ...ownMac,
      network: { ...placeOf(request, ofCluster), cluster: {} },
    };
  }
  if (isDefaultNetwork(request.network)) return network.localInterface({ ...common, ...ownMac });
  const record = networks.find(request.network);
  if (record === undefined) throw new EnxameError('not-found', `network ${request.network} not found`);
  const link = network.localInterface({
    ...common,
    ...ownMac,
    network: record,
    ...(wanted === undefined ? {} : { wanted }),
    ...(wantedIpv6 === undefined ? {} : { wantedIpv6 }),
  });
  if (record.plugin !== undefined) {
    const endpoint = { networkId: record.id, endpointId: endpointId(place.containerId, record.id) };
    return { ...link, plugin: { ...record.plugin, ...endpoint }, network: placeOf(request, record) };
  }
  const { mtu = link.mtu, interfacePrefix = 'eth' } = bridgeOptionsOf(record.options);
  return { ...link, name: `${interfacePrefix}${place.index}`, mtu, network: placeOf(request, record) };
}

export function placeOf(
  { aliases, links, address, ipv6Address }: AttachRequest,
  { id, name }: { id: string; name: string },
): NonNullable<ContainerInterface['network']> {
  return {
    id,
    name,
    aliases: [...aliases],
    ...(links?.length ? { links: [...links] } : {}),
    isAddressAsked: address !== undefined,
    ...(ipv6Address === undefined ? {} : { isIpv6AddressAsked: true }),
    ...(ipv6Address === undefined || inOneWriting(ipv6Address) === ipv6Address
      ? {}
      : { ipv6Writing: ipv6Address }),
  };
}

/** A shorter ID prefix could be the name of another network, which the container is not on. */
const idLengthMin = 12;

/** Finds the container's interface on a network, by the network's name, ID or ID prefix. */
export function interfaceOn(
  { network: { interfaces } }: ContainerConfig,
  reference: string,
  networks: LocalNetworks,
): ContainerInterface | undefined {
  if (isDefaultNetwork(reference)) return interfaces.find(({ network }) => network === undefined);
  const id = networks.find(reference)?.id;
  const isId = id === undefined && reference.length >= idLengthMin;
  const on = (is: (network: { id: string; name: string }) => boolean): ContainerInterface | undefined =>
    interfaces.find(({ network }) => network !== undefined && is(network));
  return (
    on((network) => network.id === id || network.id === reference || network.name === reference) ??
    (isId ? on((network) => network.id.startsWith(reference)) : undefined)
  );
}

/** Throws if two of a container's interfaces have the same name. */
export function requireOwnNames(links: readonly ContainerInterface[]): void {
  const names = links.map(({ name }) => name);
  const twice = names.find((name, i) => names.indexOf(name) !== i);
  if (twice === undefined) return;
  throw new EnxameError('conflict', `the container cannot have two network interfaces named ${twice}`);
}

/**
 * Chooses the interface for each address family's default route. Internal networks are excluded. Among the interfaces
 * with the highest gateway priority, the one that already has the route wins, or else the first.
 */
export function withDefaultRoutes(links: readonly ContainerInterface[]): ContainerInterface[] {
  const ipv4Default = defaultRouteOf(links, (link) => (link.isIpv6Only ? undefined : link));
  const ipv6Default = defaultRouteOf(links, ({ ipv6 }) => ipv6);
  return links.map((link) => ({
    ...link,
    defaultRoute: link === ipv4Default,
    ...(link.ipv6 === undefined ? {} : { ipv6: { ...link.ipv6, defaultRoute: link === ipv6Default } }),
  }));
}

function defaultRouteOf(
  links: readonly ContainerInterface[],
  placeOn: (link: ContainerInterface) => NetworkPlace | undefined,
): ContainerInterface | undefined {
  const able = links.filter((link) => placeOn(link) !== undefined);
  const candidates = able.filter(({ isInternal }) => isInternal !== true);
  const highest = Math.max(...candidates.map(({ gatewayPriority = 0 }) => gatewayPriority));
  const best = candidates.filter(({ gatewayPriority = 0 }) => gatewayPriority === highest);
  return best.find((link) => placeOn(link)?.defaultRoute) ?? best[0];
}

/** Returns the lowest unused interface index. */
export function freeIndex(links: readonly ContainerInterface[]): number {
  const used = new Set(links.map(interfaceIndexOf));
  let index = 0;
  while (used.has(index)) index++;
  return index;
}

/** True if the interface's network did not exist when the container was created. */
export function isUnresolved({ network }: Pick<ContainerInterface, 'network'>): boolean {
  return network?.id === '';
}

/** Returns the IPv4, IPv6 and link-local addresses of all resolved interfaces. */
export function addressesOf(all: readonly ContainerInterface[]): string[] {
  const links = all.filter((link) => !isUnresolved(link));
  return links.flatMap(({ address, ipv6, linkLocalAddresses = [] }) => [
    address,
    ...(ipv6 === undefined ? [] : [ipv6.address]),
    ...linkLocalAddresses,
  ]);
}

/** Throws if the container uses the host's network, another container's network, or `none`. */
export function requireOwnNetwork(config: ContainerConfig): void {
  if (config.namespaces?.network === undefined && config.network.mode === 'routed') return;
  throw invalidArgument(
    config.network.mode === 'none' && config.namespaces?.network === undefined
      ? 'container cannot be connected to multiple networks with one of the networks in private (none) mode'
      : 'container sharing network namespace with another container or host cannot be connected to any other network',
  );
}
