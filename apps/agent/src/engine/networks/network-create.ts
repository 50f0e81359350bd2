/** `docker network create` for a local network: converts the request into the network's record. */
import { EnxameError, invalidArgument, isEnxameError } from '#libs/model';
import {
  checkAddresses,
  requireApart,
  gatewayIn,
  hasDevice,
  inOneWriting,
  isIpv6Config,
  type AddressConfig,
  type NodeNetwork,
} from '#libs/network';
import type { NodePlugins, PluginScope } from '#libs/runtime';
import { newNetworkId, type LocalNetworkRecord, type LocalNetworks } from './local-networks.js';
import { checkLocalRequest, isPluginDriver, type LocalNetworkCreateDto } from './network-create.dto.js';
import { asksForIpv4, asksForIpv6, bridgeOptionsOf, parentOptionsOf } from './network-options.js';
import { bridgeOf, parentOf } from './network-parent.js';

/** The number of /16 subnets in class E, excluding 255.0.0.0/8, which contains the broadcast address. */
const unseenSubnetsMax = 15 * 256;

export interface NetworkCreateContext {
  network: Pick<NodeNetwork, 'findBridge' | 'findSubnet' | 'findIpv6Subnet'>;
  networks: LocalNetworks;
  plugins: Pick<NodePlugins, 'managed' | 'networks'>;
  /** If absent, the network's plugin, if any, is asked for its scope. */
  pluginScope?: PluginScope;
  nowMs(): number;
  /** True if this is the node's instance of a cluster network. */
  isOfCluster?: boolean;
}

/** Throws an error that names the invalid field. */
export async function recordOf(
  body: LocalNetworkCreateDto,
  { network, networks, plugins, pluginScope, nowMs, isOfCluster = false }: NetworkCreateContext,
): Promise<LocalNetworkRecord> {
  checkLocalRequest(body);
  const options = body.Options ?? {};
  const driver = isPluginDriver(body.Driver) ? plugins.managed.nameOf(body.Driver) : undefined;
  if (driver !== undefined && (pluginScope ?? (await plugins.networks.scopeOf(driver))) === 'global')
    requireOwnRange(driver, body, isOfCluster);
  const parent =
    body.Driver === 'macvlan' || body.Driver === 'ipvlan' ? parentOptionsOf(body.Driver, options) : undefined;
  const hasIpv6 = body.EnableIPv6 ?? asksForIpv6(options);
  const hasIpv4 = body.EnableIPv4 ?? asksForIpv4(options);
  // A network on a parent device may have neither, because its containers can obtain addresses themselves.
  if (!hasIpv4 && !hasIpv6 && parent === undefined) throw invalidArgument('IPv4 or IPv6 must be enabled');
  const bridgeOptions = parent === undefined && driver === undefined ? bridgeOptionsOf(options) : undefined;
  const asked = addressesAsked(body, { hasIpv4, hasIpv6 });
  const further = asked.further.map((config) => planOf(config, config.Subnet ?? ''));
  // The node does not allocate a given subnet on a parent device, because that subnet belongs to the outside network.
  const findSubnet = (subnet?: string): Promise<string> | string =>
    parent !== undefined && subnet !== undefined ? subnet : network.findSubnet(subnet);
  const findIpv6Subnet = (subnet?: string): Promise<string> | string =>
    parent !== undefined && subnet !== undefined ? subnet : network.findIpv6Subnet(subnet);
  const id = newNetworkId();
  const pool = driver === undefined ? undefined : await poolOf(body, plugins);
  const plan = hasIpv4
    ? (pool?.plan ?? planOf(asked.ipv4, await findSubnet(asked.ipv4?.Subnet || undefined)))
    : { ...planOf(undefined, await unseenSubnet(findSubnet)), isIpv6Only: true as const };
  const bridge =
    bridgeOptions &&
    bridgeOf(bridgeOptions, {
      networks: networks.list(),
      hasDevice,
      hasIpv6,
      ownDevice: network.findBridge({ id, subnet: plan.subnet }),
    });
  return {
    id,
    name: body.Name,
    ...plan,
    ...(hasIpv6 ? { ipv6: planOf(asked.ipv6, await findIpv6Subnet(asked.ipv6?.Subnet || undefined)) } : {}),
    ...(further.length === 0 ? {} : { further }),
    ...(driver === undefined
      ? {}
      : {
          plugin: { driver, ...(pool === undefined ? {} : { pool: pool.place }) },
          parent: { device: '', kind: 'moved' as const },
        }),
    ...(parent === undefined
      ? {}
      : { parent: parentOf(parent, { networkId: id, networks: networks.list(), hasDevice }) }),
    ...(bridge === undefined ? {} : { bridge }),
    // Without a parent option, the network gets a dummy device that leads nowhere, so it is internal.
    internal: (body.Internal ?? false) || (parent !== undefined && parent.device === undefined),
    attachable: body.Attachable ?? false,
    labels: body.Labels ?? {},
    options,
    ...(body.IPAM?.Options ? { ipamOptions: body.IPAM.Options } : {}),
    ...writingsOf(body.IPAM?.Config ?? []),
    createdAtMs: nowMs(),
  };
}

/**
 * Throws unless this is a cluster network with an IP range or an IPAM plugin. The network spans all nodes, so two nodes
 * could otherwise assign the same address.
 */
function requireOwnRange(driver: string, { IPAM }: LocalNetworkCreateDto, isOfCluster: boolean): void {
  if (!isOfCluster)
    throw new EnxameError(
      'failed-precondition',
      `network plugin ${driver} has global scope: create its networks on a manager`,
    );
  const hasPool = IPAM?.Driver && IPAM.Driver !== 'default';
  if (!hasPool && !IPAM?.Config?.some(({ IPRange }) => IPRange))
    throw new EnxameError(
      'failed-precondition',
      `network plugin ${driver} has global scope, so containers on different nodes could get the same IP address. Give each node its own --ip-range (through --config-from), or use an IPAM plugin (--ipam-driver)`,
    );
}

/** Finds a placeholder subnet for a network without IPv4, among the reserved class E addresses (RFC 1112). */
async function unseenSubnet(findSubnet: (subnet: string) => Promise<string> | string): Promise<string> {
  for (let number = 0; number < unseenSubnetsMax; number++) {
    try {
      return await findSubnet(`${240 + (number >> 8)}.${number & 255}.0.0/16`);
    } catch (error) {
      if (!isEnxameError(error) || error.code !== 'forbidden') throw error;
    }
  }
  throw new EnxameError(
    'resource-exhausted',
    `cannot create another network without IPv4: this node already has the maximum of ${unseenSubnetsMax}`,
  );
}

/** Requests a subnet from the IPAM plugin. Undefined if the node allocates the subnet itself. */
async function poolOf(
  { IPAM }: LocalNetworkCreateDto,
  plugins: NetworkCreateContext['plugins'],
): Promise<
  { plan: Pick<LocalNetworkRecord, 'subnet' | 'gateway'>; place: { driver: string; id: string } } | undefined
> {
  if (!IPAM?.Driver || IPAM.Driver === 'default') return undefined;
  const driver = plugins.managed.nameOf(IPAM.Driver);
  const asked = IPAM.Config?.find((config) => !isIpv6Config(config));
  const { poolId, ...plan } = await plugins.networks.requestPool(driver, {
    subnet: asked?.Subnet ?? '',
    range: asked?.IPRange ?? '',
    gateway: asked?.Gateway ?? '',
    options: IPAM.Options ?? {},
  });
  return { plan, place: { driver, id: poolId } };
}

/** Returns the requested addresses. As in Docker, those of a disabled address family are ignored. */
function addressesAsked(
  { IPAM: ipam }: LocalNetworkCreateDto,
  { hasIpv4, hasIpv6 }: { hasIpv4: boolean; hasIpv6: boolean },
): { ipv4: AddressConfig | undefined; ipv6: AddressConfig | undefined; further: AddressConfig[] } {
  const configs = ipam?.Config ?? [];
  const [ipv6, ...moreIpv6] = hasIpv6 ? configs.filter(isIpv6Config) : [];
  const [ipv4, ...moreIpv4] = hasIpv4 ? configs.filter((config) => !isIpv6Config(config)) : [];
  for (const config of [ipv4, ipv6]) {
    if (config?.Subnet || config?.IPRange || config?.Gateway) checkAddresses(config);
  }
  const further = [...moreIpv4, ...moreIpv6];
  for (const config of further) checkAddresses(config);
  requireApart([ipv4, ipv6, ...further].flatMap((config) => config?.Subnet || []));
  return { ipv4, ipv6, further };
}

function writingsOf(configs: readonly AddressConfig[]): Pick<LocalNetworkRecord, 'writings'> {
  const texts = configs.flatMap(({ Subnet = '', Gateway = '', AuxiliaryAddresses }) => [
    Subnet,
    Gateway,
    ...Object.values(AuxiliaryAddresses ?? {}),
  ]);
  const unusual = texts.filter((text) => inOneWriting(text) !== text);
  if (unusual.length === 0) return {};
  return { writings: Object.fromEntries(unusual.map((text) => [inOneWriting(text), text])) };
}

function planOf(
  asked: AddressConfig | undefined,
  subnet: string,
): Pick<LocalNetworkRecord, 'subnet' | 'gateway' | 'addressRange' | 'auxiliaryAddresses'> {
  const others = Object.entries(asked?.AuxiliaryAddresses ?? {});
  return {
    subnet,
    gateway: gatewayIn(subnet, asked?.Gateway),
    ...(asked?.IPRange ? { addressRange: asked.IPRange } : {}),
    ...(others.length === 0
      ? {}
      : { auxiliaryAddresses: Object.fromEntries(others.map(([name, text]) => [name, inOneWriting(text)])) }),
  };
}
