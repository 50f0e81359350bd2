/** A container's networks and ports as Docker shows them. */
import type { ContainerInterface, NetworkPlace } from '#libs/model';
import { containerMacAddress } from '#libs/network';
import type { ContainerConfig, ContainerPort, ContainerState } from '#libs/runtime';
import { defaultNetworkName } from '../../networks/container-interfaces.js';
import type { UnnamedNetworks } from '../../networks/container-networks.js';
import { namesOf } from '../../networks/local-program.js';
import { endpointId } from '../../networks/network-ids.js';
import { isTaskOn } from '../../networks/network-users.js';

export interface NetworkContext {
  /** Ports the container exposes, `80/tcp`. */
  exposed: readonly string[];
  /** The container's published ports. */
  ports: readonly ContainerPort[];
  unnamed: UnnamedNetworks;
}

export function networkModeOf(config: ContainerConfig): string {
  const shown = config.inspect?.hostConfig as { NetworkMode?: string } | undefined;
  if (shown?.NetworkMode) return shown.NetworkMode;
  return config.network.mode === 'routed' ? 'default' : config.network.mode;
}

export function presentNetworkSettings(
  state: ContainerState,
  { exposed, ports, unnamed }: NetworkContext,
): Record<string, unknown> {
  const { config } = state;
  return {
    Bridge: '',
    SandboxID: state.pid === 0 ? '' : config.id,
    SandboxKey: state.pid === 0 ? '' : `/proc/${state.pid}/ns/net`,
    Ports: state.pid === 0 ? {} : portMapOf(exposed, ports),
    HairpinMode: false,
    LinkLocalIPv6Address: '',
    LinkLocalIPv6PrefixLen: 0,
    SecondaryIPAddresses: null,
    SecondaryIPv6Addresses: null,
    GlobalIPv6Address: '',
    GlobalIPv6PrefixLen: 0,
    IPv6Gateway: '',
    ...bridgeEndpoint(state, unnamed.bridgeId),
    Networks: networksOf(state, unnamed),
  };
}

const everyAddress = '0.0.0.0';

function portMapOf(exposed: readonly string[], ports: readonly ContainerPort[]): Record<string, unknown> {
  const map: Record<string, { HostIp: string; HostPort: string }[] | null> = {};
  for (const port of exposed) map[port] = null;
  for (const { protocol, containerPort, hostAddress = everyAddress, hostPort } of ports) {
    const key = `${containerPort}/${protocol}`;
    (map[key] ??= []).push({ HostIp: hostAddress, HostPort: String(hostPort) });
  }
  return map;
}

/** The ports of `docker ps`. */
export function portListOf(
  exposed: readonly string[],
  ports: readonly ContainerPort[],
): Record<string, unknown>[] {
  const bound = new Set(ports.map(({ protocol, containerPort }) => `${containerPort}/${protocol}`));
  return [
    ...exposed
      .filter((port) => !bound.has(port))
      .map((port) => ({ PrivatePort: Number.parseInt(port, 10), Type: port.split('/')[1] ?? 'tcp' })),
    ...ports.map(({ protocol, containerPort, hostAddress = everyAddress, hostPort }) => ({
      IP: hostAddress,
      PrivatePort: containerPort,
      PublicPort: hostPort,
      Type: protocol,
    })),
  ];
}

/** Networks of a container; only a running one shows addresses. */
export function networksOf(state: ContainerState, unnamed: UnnamedNetworks): Record<string, unknown> {
  const { config, pid, startedAtMs } = state;
  if (config.namespaces?.network !== undefined) return {};
  if (config.network.mode !== 'routed') return { [config.network.mode]: emptyEndpoint };
  return Object.fromEntries(
    config.network.interfaces.map((link) => {
      const { network } = link;
      const isOfTask = 'com.docker.swarm.task.id' in config.labels;
      const ofTask = isOfTask ? unnamed.ofTasks.find((item) => isTaskOn(item, link)) : undefined;
      const networkId = network?.id ?? (isOfTask ? (ofTask?.id ?? '') : unnamed.bridgeId);
      const shown = {
        ...emptyEndpoint,
        DriverOpts: link.driverOptions ?? null,
        GwPriority: link.gatewayPriority ?? 0,
        NetworkID: networkId,
        ...(startedAtMs === undefined ? { MacAddress: askedMacAddress(link) } : {}),
        ...(pid === 0 ? {} : { EndpointID: endpointId(config.id, networkId), ...addressesOf(link) }),
      };
      if (network === undefined && isOfTask)
        return [ofTask?.name ?? link.name, { ...shown, IPAMConfig: { IPv4Address: link.address } }];
      if (network === undefined) return [defaultNetworkName, { ...shown, IPAMConfig: askedOf(link) }];
      const more = {
        IPAMConfig: askedOf(link),
        Links: network.links ?? null,
        Aliases: network.aliases,
        DNSNames: namesOf(config, network.aliases),
      };
      return [network.name, { ...shown, ...more }];
    }),
  );
}

const emptyEndpoint = {
  IPAMConfig: null,
  Links: null,
  Aliases: null,
  MacAddress: '',
  DriverOpts: null,
  GwPriority: 0,
  NetworkID: '',
  EndpointID: '',
  Gateway: '',
  IPAddress: '',
  IPPrefixLen: 0,
  IPv6Gateway: '',
  GlobalIPv6Address: '',
  GlobalIPv6PrefixLen: 0,
  DNSNames: null,
};

function askedOf({
  address,
  ipv6,
  linkLocalAddresses,
  network,
}: ContainerInterface): Record<string, unknown> | null {
  const asked = {
    ...(network?.isAddressAsked ? { IPv4Address: address } : {}),
    ...(network?.isIpv6AddressAsked && ipv6 ? { IPv6Address: network.ipv6Writing ?? ipv6.address } : {}),
    ...(linkLocalAddresses === undefined ? {} : { LinkLocalIPs: linkLocalAddresses }),
  };
  return Object.keys(asked).length === 0 ? null : asked;
}

function askedMacAddress({ macAddress = '', address }: ContainerInterface): string {
  return macAddress === containerMacAddress(address) ? '' : macAddress;
}

function addressesOf({ ipv6, ...link }: ContainerInterface): Record<string, unknown> {
  return {
    ...(link.isIpv6Only
      ? {}
      : {
          Gateway: link.nodeAddress ?? link.gateway,
          IPAddress: link.address,
          IPPrefixLen: prefixLengthOf(link),
        }),
    MacAddress: link.macAddress ?? '',
    ...(ipv6 === undefined
      ? {}
      : {
          IPv6Gateway: ipv6.nodeAddress ?? ipv6.gateway,
          GlobalIPv6Address: ipv6.address,
          GlobalIPv6PrefixLen: prefixLengthOf(ipv6),
        }),
  };
}

function prefixLengthOf({ subnet }: Pick<NetworkPlace, 'subnet'>): number {
  return Number(subnet.split('/')[1] ?? 32);
}

/** Docker's deprecated top-level fields (`IPAddress`, `Gateway`, ...), which show the default bridge alone. */
function bridgeEndpoint({ config, pid }: ContainerState, bridgeId: string): Record<string, unknown> {
  const isOfTask = 'com.docker.swarm.task.id' in config.labels;
  const link = config.network.interfaces.find(({ network }) => network === undefined);
  if (link === undefined || isOfTask || pid === 0)
    return { EndpointID: '', Gateway: '', IPAddress: '', IPPrefixLen: 0, MacAddress: '' };
  return { EndpointID: endpointId(config.id, bridgeId), ...addressesOf(link) };
}
