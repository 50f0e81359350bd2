/** Computes the kernel program for the node's local networks from those networks and the running containers. Pure. */
import type { ContainerInterface } from '#libs/model';
import type { ContainerConfig } from '#libs/runtime';
import type { LocalEndpoint, LocalNetworkItem, LocalProgram } from '#libs/network';
import { defaultNetworkName } from './container-interfaces.js';
import type { LocalNetworkRecord } from './local-networks.js';
import { bridgeOptionsOf } from './network-options.js';

const shortIdLength = 12;

export function localProgramOf(
  networks: readonly LocalNetworkRecord[],
  running: readonly ContainerConfig[],
): LocalProgram {
  const internal = new Set(networks.filter((network) => network.internal).map(({ id }) => id));
  const links = running.flatMap(({ network }) => network.interfaces);
  const linkLocal = linkLocalByNetwork(links);
  const linkLocalElsewhere = [...linkLocal].filter(([id]) => networks.every((record) => record.id !== id));
  const isolated = running
    .filter(isIsolated)
    .flatMap(({ id, network }) => [id, ...network.interfaces.map(({ address }) => address)]);
  return {
    ...(isolated.length === 0 ? {} : { isolated }),
    networks: networks.map((record) => networkOf(record, linkLocal.get(record.id) ?? [])),
    endpoints: running.flatMap((config) => endpointOf(config, internal) ?? []),
    ...(linkLocalElsewhere.length === 0
      ? {}
      : { linkLocalAddresses: Object.fromEntries(linkLocalElsewhere) }),
  };
}

export function isIsolated({ network: { interfaces } }: ContainerConfig): boolean {
  return interfaces.length > 0 && interfaces.every(({ isInternal }) => isInternal);
}

/** Returns the sorted link-local addresses by network ID. The default network's key is `bridge`. */
function linkLocalByNetwork(links: readonly ContainerInterface[]): Map<string, string[]> {
  const found = new Map<string, string[]>();
  for (const { network, linkLocalAddresses = [] } of links) {
    const id = network?.id ?? defaultNetworkName;
    if (linkLocalAddresses.length > 0)
      found.set(id, [...(found.get(id) ?? []), ...linkLocalAddresses].sort());
  }
  return found;
}

function networkOf(
  { id, name, subnet, gateway, internal, ipv6, further, parent, bridge, options }: LocalNetworkRecord,
  linkLocalAddresses: readonly string[],
): LocalNetworkItem {
  const { isClosed, keepsSource } = bridgeOptionsOf(options);
  return {
    id,
    name,
    subnet,
    gateway,
    internal,
    ...(ipv6 === undefined ? {} : { ipv6 }),
    ...(further === undefined ? {} : { further }),
    ...(parent === undefined ? {} : { parent }),
    ...(bridge === undefined ? {} : { bridge }),
    ...(linkLocalAddresses.length === 0 ? {} : { linkLocalAddresses }),
    ...(isClosed ? { isClosed } : {}),
    ...(keepsSource ? { keepsSource } : {}),
  };
}

function endpointOf(config: ContainerConfig, internal: ReadonlySet<string>): LocalEndpoint | undefined {
  const { interfaces, ports = [] } = config.network;
  // As in Docker, DNS resolves names only on user-defined networks, not on the default `bridge`.
  const addresses = interfaces.flatMap(({ address, ipv6, isIpv6Only, network }) =>
    network === undefined || (isIpv6Only && ipv6 === undefined)
      ? []
      : [
          {
            networkId: network.id,
            ...(isIpv6Only && ipv6 !== undefined
              ? { address: ipv6.address }
              : { address, ...(ipv6 === undefined ? {} : { ipv6Address: ipv6.address }) }),
            names: withNetwork(namesOf(config, network.aliases), network.name),
            ...(network.links === undefined ? {} : { links: linkedNames(network.links) }),
          },
        ],
  );
  // Ports are not forwarded to internal networks, or to interfaces on a parent device, which are reached directly
  // through that device.
  const routed = interfaces.filter(
    ({ parent, network }) => parent === undefined && (network === undefined || !internal.has(network.id)),
  );
  const ipv6 = routed.find((link) => link.ipv6?.defaultRoute)?.ipv6;
  const ipv4 = routed.filter(({ isIpv6Only }) => !isIpv6Only);
  const target = ipv4.find(({ defaultRoute }) => defaultRoute) ?? ipv4[0] ?? ipv6;
  if (addresses.length === 0 && (ports.length === 0 || target === undefined)) return undefined;
  return {
    addresses,
    asksFrom: [config.id, ...interfaces.map(({ address }) => address)],
    ports: ports.flatMap(({ protocol, containerPort, hostAddress, hostPort }) =>
      target === undefined
        ? []
        : [
            {
              protocol,
              hostPort,
              address: target.address,
              ...(ipv6 === undefined ? {} : { ipv6Address: ipv6.address }),
              port: containerPort,
              ...(hostAddress === undefined ? {} : { hostAddress }),
            },
          ],
    ),
  };
}

/** A container is also called `NAME.NETWORK`. */
function withNetwork(names: readonly string[], network: string): string[] {
  return [...names, ...names.map((name) => `${name}.${network}`)];
}

/** Parses `NAME:ALIAS` or `NAME` entries into a map from alias to name. */
function linkedNames(links: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    links.map((link) => {
      const [name = '', alias = name] = link.split(':');
      return [alias.toLowerCase(), name];
    }),
  );
}

export function namesOf(config: ContainerConfig, aliases: readonly string[]): string[] {
  return [...new Set([config.name, ...aliases, config.id.slice(0, shortIdLength), config.hostname])];
}
