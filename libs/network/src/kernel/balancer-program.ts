/** Converts a network program into the balancer's program: addresses and ports with their backends. Pure. */
import {
  portKey,
  type BalancedNetwork,
  type BalancedPeer,
  type BalancerProgram,
  type Ipv6Program,
  type PublishedPort,
  type VirtualAddress,
} from '#libs/balancer';
import {
  endpointsInUse,
  publishedPortsOf,
  memoized,
  type BalanceItem,
  type EndpointItem,
  type NetworkId,
  type OwnNetworkDefaults,
  type PeerItem,
} from '#libs/model';
import { isIpv6 } from '../ipv6.js';
import { partsOf, twinOn } from '../subnet-parts.js';
import { innerAddress } from '../underlay.js';
import type {
  LocalNetworkItem,
  LocalPort,
  LocalProgram,
  NetworkProgram,
  NodeNetworkOptions,
  ServicePort,
} from '../contract.js';
import { portsByLinks } from './link-plan.js';
import {
  bridgePrefix,
  containerPrefix,
  encryptedDevice,
  linkMarks,
  namedBridges,
  nodeMacAddress,
  overlayPrefix,
  peerMark,
} from './names.js';
import { portName, type PortHolder } from './port-holders.js';
import { withoutEndpoints } from './withdrawals.js';

function addressOn(endpoint: EndpointItem, networkId: NetworkId): string | undefined {
  return endpoint.networks.find((network) => network.networkId === networkId)?.address;
}

function present(addresses: readonly (string | undefined)[]): string[] {
  return addresses.filter((address): address is string => address !== undefined).sort();
}

function backendsOf(
  item: BalanceItem,
  addressOf: (endpoint: EndpointItem) => string | undefined,
): Pick<VirtualAddress, 'backends' | 'share'> {
  const { endpoints, newPercent: percent = 0 } = item;
  const backends = present(endpointsInUse(item).map(addressOf));
  if (percent === 0 || percent === 100) return { backends };
  return {
    backends,
    share: { percent, backends: present(endpoints.filter(({ isNew }) => isNew).map(addressOf)) },
  };
}

/** Connections to published ports go directly to a task's first address, on whichever network that is. */
function publishedPorts(item: BalanceItem, isHostMode: boolean): PublishedPort[] {
  const to = backendsOf(item, ({ networks }) => networks[0]?.address);
  // A host-mode port exists only on nodes that run a task. On other nodes it stays free for the node's own use.
  if (isHostMode && to.backends.length === 0) return [];
  const others = item.endpoints.filter(({ targetPorts }) => targetPorts !== undefined);
  return publishedPortsOf(item)
    .filter(
      ({ PublishMode, PublishedPort }) => (PublishMode === 'host') === isHostMode && PublishedPort !== 0,
    )
    .map(({ Protocol: protocol, PublishedPort: publishedPort, TargetPort: targetPort }) => ({
      protocol,
      publishedPort,
      targetPort,
      ...to,
      ...ownPortsOf(others, `${publishedPort}/${protocol}`),
    }));
}

function ownPortsOf(endpoints: readonly EndpointItem[], key: string): Pick<PublishedPort, 'ownPorts'> {
  const entries = endpoints.flatMap(({ networks: [first], targetPorts }) => {
    const port = targetPorts?.[key];
    return first === undefined || port === undefined ? [] : [[first.address, port] as const];
  });
  return entries.length === 0 ? {} : { ownPorts: Object.fromEntries(entries) };
}

/**
 * Prefers local endpoints separately for each side of a rollout's split, so that the new version gets its share on
 * every node.
 */
function withLocalPreferred(item: BalanceItem, self: string): BalanceItem {
  if (!item.prefersLocal) return item;
  const localSides = new Set(
    item.endpoints.filter(({ nodeId }) => nodeId === self).map(({ isNew }) => isNew),
  );
  if (localSides.size === 0) return item;
  return {
    ...item,
    endpoints: item.endpoints.filter(({ nodeId, isNew }) => nodeId === self || !localSides.has(isNew)),
  };
}

/**
 * The virtual addresses and ports of a service that every node balances. Memoized, so that the rules of an unchanged
 * service are rendered only once.
 */
const balancedEverywhere = memoized((item: BalanceItem) => ({
  virtualAddresses: item.endpoint.virtualIps.map(
    ({ networkId, address }): VirtualAddress => ({
      serviceId: item.id,
      networkId,
      address,
      ...backendsOf(item, (endpoint) => addressOn(endpoint, networkId)),
    }),
  ),
  ports: publishedPorts(item, false),
}));

/**
 * Returns the service ports that this node serves. A host-mode port is included only if the node runs a task of the
 * service that has its own address, because on the host network the container listens on the port itself.
 */
export function servicePortsOf({ balance, self }: NetworkProgram): ServicePort[] {
  return balance.flatMap((item) => {
    const { id, endpoints, allowedClients } = item;
    const isHere = endpoints.some(({ nodeId, networks }) => nodeId === self && networks.length > 0);
    return publishedPortsOf(item).flatMap((port) => {
      const isHostMode = port.PublishMode === 'host';
      if (port.PublishedPort === 0 || (isHostMode && !isHere)) return [];
      const { Protocol: protocol, PublishedPort: publishedPort, TargetPort: targetPort, addresses } = port;
      const limits = { ...(allowedClients && { allowedClients }), ...(addresses && { addresses }) };
      return [{ serviceId: id, protocol, publishedPort, targetPort, isHostMode, ...limits }];
    });
  });
}

/** Returns undefined if the container has no address of this family, or the port is published only on the other. */
function localPort(family: 'ipv4' | 'ipv6', local: LocalPort): PublishedPort | undefined {
  const { protocol, hostAddress, hostPort, port } = local;
  const address = family === 'ipv4' ? local.address : local.ipv6Address;
  // For a container without IPv4, both fields hold an IPv6 address.
  if (address === undefined || isIpv6(address) !== (family === 'ipv6')) return undefined;
  if (hostAddress !== undefined && isIpv6(hostAddress) !== (family === 'ipv6')) return undefined;
  const isEvery = hostAddress === undefined || hostAddress === '0.0.0.0' || hostAddress === '::';
  return {
    protocol,
    publishedPort: hostPort,
    targetPort: port,
    backends: [address],
    ...(isEvery ? {} : { address: hostAddress }),
  };
}

/**
 * Describes a local network for the balancer. Do not call it for macvlan or ipvlan networks, which bypass the balancer.
 */
function balanced(subnet: string, network: LocalNetworkItem, overlapsHost?: boolean): BalancedNetwork {
  const { internal, isClosed, keepsSource, linkLocalAddresses, bridge } = network;
  return {
    subnet,
    ...(subnet.includes(':') ? {} : moreOf(linkLocalAddresses)),
    internal,
    ...(overlapsHost ? { overlapsHost } : {}),
    ...(isClosed ? { isClosed } : {}),
    ...(keepsSource ? { keepsSource } : {}),
    ...(bridge?.isSwitched ? { switchedBy: bridge.device } : {}),
  };
}

/** Returns one entry per subnet of a network, listing the other subnets as additional addresses of its containers. */
function besideEachOther(
  subnets: readonly string[],
  more: readonly string[] = [],
): Pick<BalancedNetwork, 'subnet' | 'more'>[] {
  return subnets.map((subnet) => ({
    subnet,
    ...moreOf([...subnets.filter((other) => other !== subnet), ...more]),
  }));
}

function moreOf(more: readonly string[] = []): Pick<BalancedNetwork, 'more'> {
  return more.length === 0 ? {} : { more };
}

/** `balancer` is the IPv4 program. Its addresses on cluster networks are mapped to their IPv6 twins. */
export function ipv6ProgramOf(
  {
    tag,
    own,
    ipv6Bridge: bridge,
  }: Pick<NodeNetworkOptions, 'tag'> & {
    own?: OwnNetworkDefaults | undefined;
    /** Subnet of `bridge`. */
    ipv6Bridge?: string | undefined;
  },
  { networks, endpoints }: LocalProgram,
  program: Pick<NetworkProgram, 'networks'>,
  balancer: Pick<
    BalancerProgram,
    'virtualAddresses' | 'localBackends' | 'lostBackends' | 'dataPathPort' | 'blocksOutside' | 'guest'
  >,
): Ipv6Program {
  const overlays = program.networks.filter(({ ipv6Subnet }) => ipv6Subnet !== undefined);
  const twinsOf = (addresses: readonly string[]): string[] =>
    overlays.flatMap((network) => addresses.flatMap((address) => twinOn(network, address) ?? []));
  return {
    tag,
    containerPrefix: containerPrefix(tag),
    dataPathPort: balancer.dataPathPort,
    ...(balancer.blocksOutside ? { blocksOutside: true } : {}),
    ...(balancer.guest === undefined ? {} : { isGuest: true }),
    bridgePrefix: bridgePrefix(tag),
    overlayPrefix: overlayPrefix(tag),
    bridges: namedBridges(tag, networks),
    networks: [
      ...overlays.flatMap((network) => {
        const subnets = [...new Set(partsOf(network).flatMap(({ ipv6Subnet }) => ipv6Subnet ?? []))];
        return besideEachOther(subnets).map((each) => ({ ...each, internal: network.internal }));
      }),
      ...(bridge === undefined
        ? []
        : [{ subnet: bridge, internal: false, isClosed: own?.isBridgeClosed === true }]),
      ...networks.flatMap((network) =>
        network.ipv6 === undefined || network.parent !== undefined
          ? []
          : [balanced(network.ipv6.subnet, network)],
      ),
    ],
    virtualAddresses: balancer.virtualAddresses.flatMap((virtual) => {
      const network = overlays.find(({ id }) => id === virtual.networkId);
      const address = network && twinOn(network, virtual.address);
      if (address === undefined) return [];
      const twins = (backends: readonly string[]) => backends.flatMap((each) => twinOn(network!, each) ?? []);
      const { backends, share } = virtual;
      return {
        ...virtual,
        address,
        backends: twins(backends),
        ...(share && { share: { ...share, backends: twins(share.backends) } }),
      };
    }),
    localBackends: twinsOf(balancer.localBackends),
    lostBackends: twinsOf(balancer.lostBackends ?? []),
    publishedPorts: endpoints.flatMap(({ ports }) => ports.flatMap((port) => localPort('ipv6', port) ?? [])),
  };
}

export function balancerProgramOf(
  program: NetworkProgram,
  options: Pick<NodeNetworkOptions, 'tag' | 'linkLocalGateway' | 'markBase' | 'address' | 'guest'>,
  withdrawn: ReadonlySet<string>,
  local: LocalProgram & {
    bridge?: string | undefined;
    isBridgeClosed?: boolean | undefined;
    overlapping?: ReadonlySet<string>;
    linked?: ReadonlySet<string>;
    adoptsConnections?: boolean;
    flowTable?: BalancerProgram['flowTable'];
    /** See `VirtualAddress`. */
    logGroup?: number;
    /** Published ports that stay with the programs and containers that had them first. */
    kept?: readonly PortHolder[];
  } = { networks: [], endpoints: [] },
): BalancerProgram {
  const encrypted = program.networks.filter((network) => network.encrypted);
  const byLinks = portsByLinks(program);
  const virtualAddresses: VirtualAddress[] = [];
  const ports = new Map<string, PublishedPort>();
  const localBackends = new Set<string>();
  // Duplicate ports are rejected when services are created. If one occurs anyway, the service with the lower ID keeps
  // it.
  const publish = (port: PublishedPort): void => {
    if (!ports.has(portKey(port))) ports.set(portKey(port), port);
  };
  const { kept = [], logGroup } = local;
  const keptEverywhere = new Set(kept.filter(({ address }) => address === undefined).map(portName));
  const publishService = (port: PublishedPort): void => {
    if (!keptEverywhere.has(portName({ protocol: port.protocol, port: port.publishedPort }))) publish(port);
  };
  const known = new Set<string>(program.networks.map((network) => network.id));
  const balance = program.balance.map((item) =>
    withLocalPreferred(withoutEndpoints(item, withdrawn), program.self),
  );
  for (const item of balance.sort((a, b) => (a.id < b.id ? -1 : 1))) {
    const everywhere = balancedEverywhere(item);
    const holds = logGroup !== undefined && item.sleepsAfterMs !== undefined && item.endpoints.length === 0;
    for (const virtual of everywhere.virtualAddresses)
      if (known.has(virtual.networkId)) virtualAddresses.push(holds ? { ...virtual, logGroup } : virtual);
    everywhere.ports.forEach(publishService);
    const here = item.endpoints.filter(({ nodeId }) => nodeId === program.self);
    // Skip services without a virtual address or a published port. Their tasks cannot reach themselves through the
    // balancer, so they need no entry in `localBackends`.
    if (here.length === 0 || item.endpoint.virtualIps.length + publishedPortsOf(item).length === 0) continue;
    publishedPorts({ ...item, endpoints: here }, true).forEach(publishService);
    for (const { networks } of here) for (const { address } of networks) localBackends.add(address);
  }
  for (const own of local.endpoints.flatMap((endpoint) => endpoint.ports)) {
    const port = localPort('ipv4', own);
    if (port === undefined) continue;
    publish(port);
    localBackends.add(own.address);
  }
  return {
    tag: options.tag,
    generation: program.generation,
    address: options.address,
    linkLocalGateway: options.linkLocalGateway,
    markBase: options.markBase,
    ...(options.guest === undefined ? {} : { guest: options.guest }),
    outsideMark: linkMarks(options.markBase).plain,
    ...(local.adoptsConnections ? { adoptsConnections: true } : {}),
    ...(local.flowTable === undefined ? {} : { flowTable: local.flowTable }),
    ...(program.self === '' ? { isStandalone: true } : {}),
    dataPathPort: program.settings.dataPathPort,
    ...(program.settings.blocksOutside ? { blocksOutside: true } : {}),
    ...(encrypted.length === 0 && !local.linked?.size
      ? {}
      : {
          encrypted: {
            device: encryptedDevice(options.tag),
            vnis: encrypted.map(({ vni }) => vni).sort(),
            ...(byLinks.length === 0 || !local.linked?.size
              ? {}
              : { links: { ports: byLinks, marks: linkMarks(options.markBase) } }),
          },
        }),
    devicePrefix: {
      overlay: overlayPrefix(options.tag),
      container: containerPrefix(options.tag),
      bridge: bridgePrefix(options.tag),
    },
    bridges: namedBridges(options.tag, local.networks),
    localNetworks: [
      ...(local.bridge === undefined
        ? []
        : [
            {
              subnet: local.bridge,
              ...moreOf(local.linkLocalAddresses?.['bridge']),
              internal: false,
              ...(local.isBridgeClosed ? { isClosed: true } : {}),
            },
          ]),
      ...local.networks
        .filter(({ parent }) => parent === undefined)
        .map((network) => balanced(network.subnet, network, local.overlapping?.has(network.subnet))),
    ],
    networks: program.networks.flatMap((network) =>
      besideEachOther(
        partsOf(network).map(({ subnet }) => subnet),
        local.linkLocalAddresses?.[network.id],
      ).map((each) => ({
        ...each,
        internal: network.internal,
        ...(local.overlapping?.has(each.subnet) ? { overlapsHost: true } : {}),
      })),
    ),
    peers: program.peers
      .filter((peer) => peer.id !== program.self)
      .map((peer) => ({
        address: innerAddress(peer),
        ...secondAddressOf(peer),
        macAddress: nodeMacAddress(peer.index),
        mark: peerMark(options.markBase, peer.index),
        ...(local.linked?.has(peer.id) ? { isLinked: true } : {}),
      })),
    virtualAddresses,
    publishedPorts: [...ports.values()],
    localBackends: [...localBackends].sort(),
    portLimits: servicePortsOf({ ...program, balance: balance.filter(({ privatePorts }) => privatePorts) }),
    keptPorts: kept.flatMap(({ protocol, port, address }) =>
      address === undefined ? [] : { protocol, port, address },
    ),
  };
}

/**
 * Returns the peer's second IPv4 address, besides the one used for overlays. The peer's own connections may come from
 * it.
 */
function secondAddressOf({
  advertisedAddress,
  ipv4Address,
}: PeerItem): Pick<BalancedPeer, 'advertisedAddress'> {
  const isIpv4 = advertisedAddress !== undefined && !isIpv6(advertisedAddress);
  const address = isIpv4 ? advertisedAddress : ipv4Address;
  return address === undefined ? {} : { advertisedAddress: address };
}
