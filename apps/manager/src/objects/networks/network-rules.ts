/** Validates the body of `POST /networks/create`, and converts it to a network spec. Pure. */
import {
  EnxameError,
  invalidArgument,
  isEncrypted,
  type ClusterView,
  type IpamConfig,
  type NetworkSpec,
} from '#libs/model';
import {
  askedSubnets,
  checkAddresses,
  findIpv6Conflict,
  findSubnetConflict,
  formatIpv6Prefix,
  formatPrefix,
  hasRoomFor,
  ingressNetwork,
  isIpv6,
  parseIpv6Prefix,
  parsePrefix,
  requireApart,
  subnetsOf,
  type AddressConfig,
} from '#libs/network';
import { requireWireGuard } from '../../api/edge/wireguard.js';
import { requireInScope, type Access } from '../../api/routing/index.js';
import type { NetworkCreateDto } from './network-create.dto.js';

const predefined = ['host', 'none', 'bridge', 'default'];

/**
 * Users cannot create networks with these drivers. With any other driver except overlay, including plugins, each node
 * creates its own local network.
 */
const fixedDrivers = ['host', 'null', 'none', 'default'];

/** Returns the spec to store. Throws if the caller may not create this network. */
export function checkedNetworkSpec(view: ClusterView, access: Access, body: NetworkCreateDto): NetworkSpec {
  requireInScope(access, 'network', body);
  access.policy?.checkNew(view, 'network', body);
  const spec = networkSpecOf(view, body);
  access.policy?.checkNetwork(view, spec);
  return spec;
}

function networkSpecOf(view: ClusterView, body: NetworkCreateDto): NetworkSpec {
  const isOfNodes = !['', 'overlay', ...fixedDrivers].includes(body.Driver ?? '');
  if (!isOfNodes) refuseMissing(body);
  const name = body.Name;
  if (predefined.includes(name)) {
    throw new EnxameError('forbidden', `operation is not permitted on predefined ${name} network`);
  }
  if (view.networkByName(name) !== undefined) {
    throw new EnxameError('conflict', `network with name ${name} already exists`);
  }
  if (isOfNodes) return nodeLocalSpecOf(body);
  const ipv4 = subnetConfigsOf(body, 'ipv4');
  const ipv6 = body.EnableIPv6 === true ? subnetConfigsOf(body, 'ipv6') : [];
  const configs = [...ipv4, ...ipv6].filter(({ Subnet }) => Subnet !== undefined).map(withoutEmpty);
  const hasOptions = Object.keys(body.IPAM?.Options ?? {}).length > 0;
  const spec: NetworkSpec = {
    Name: name,
    Labels: body.Labels ?? {},
    Driver: 'overlay',
    ...(body.Internal === true ? { Internal: true } : {}),
    ...(body.Attachable === true ? { Attachable: true } : {}),
    ...(body.Ingress === true ? { Ingress: true } : {}),
    ...(body.Options === undefined ? {} : { Options: body.Options }),
    ...(body.EnableIPv6 === true ? { EnableIPv6: true } : {}),
    ...(configs.length === 0 && !hasOptions ? {} : ipamOf(body, configs)),
  };
  checkOverlayOptions(body.Options ?? {});
  if (body.Ingress === true) checkIngress(view, body);
  if (isEncrypted(spec)) requireWireGuard(view, 'encrypted networks need');
  const conflict = findSubnetConflict(view, { spec });
  if (conflict === undefined) {
    for (const config of ipv4) checkConfig(config);
    if (spec.EnableIPv6) checkIpv6(view, spec);
    return spec;
  }
  if (ipv4.some(({ Subnet }) => Subnet !== undefined))
    throw invalidArgument(`invalid IPAM.Config: ${conflict}`);
  // Start with Docker's own error message.
  throw new EnxameError(
    'resource-exhausted',
    `all predefined address pools have been fully subnetted: ${conflict}`,
  );
}

/** Returns the IPAM settings of one address family. Settings without a subnet count as IPv4, as in Docker. */
function subnetConfigsOf({ IPAM }: NetworkCreateDto, family: 'ipv4' | 'ipv6'): AddressConfig[] {
  return (IPAM?.Config ?? []).filter(({ Subnet = '' }) => isIpv6(Subnet) === (family === 'ipv6'));
}

function withoutEmpty({ Subnet = '', IPRange, Gateway, AuxiliaryAddresses }: AddressConfig): IpamConfig {
  return {
    Subnet,
    ...(IPRange ? { IPRange } : {}),
    ...(Gateway ? { Gateway } : {}),
    ...(Object.keys(AuxiliaryAddresses ?? {}).length === 0
      ? {}
      : { AuxiliaryAddresses: AuxiliaryAddresses! }),
  };
}

function checkConfig(config: AddressConfig): void {
  const { Subnet: subnet = '', Gateway, IPRange } = config;
  if (subnet === '' && (Gateway || IPRange))
    throw invalidArgument('invalid IPAM.Config: "Gateway" and "IPRange" require "Subnet"');
  // Normalize the subnet first, so that one with host bits set is accepted.
  const prefix = parsePrefix(subnet);
  if (subnet !== '')
    checkAddresses({ ...config, Subnet: prefix === undefined ? subnet : formatPrefix(prefix) });
}

/** Checks the IPv6 subnets. Each IPv4 address of the network maps to an IPv6 address, so they must be large enough. */
function checkIpv6(view: ClusterView, spec: NetworkSpec): void {
  const asked = (spec.IPAM?.Config ?? []).filter(({ Subnet = '' }) => isIpv6(Subnet));
  if (asked.length === 0) return;
  for (const config of asked) {
    const prefix = parseIpv6Prefix(config.Subnet ?? '');
    if (prefix === undefined)
      throw invalidArgument(`invalid IPAM.Config: subnet ${config.Subnet} is not an IPv6 CIDR`);
    checkAddresses({ ...config, Subnet: formatIpv6Prefix(prefix) });
  }
  const subnet = askedSubnets(spec)[0] ?? `0.0.0.0/${view.cluster?.subnetSize ?? 24}`;
  for (const [number, pair] of subnetsOf({ id: '', spec, subnet }).entries()) {
    const { Subnet, IPRange } = asked[number] ?? asked[0]!;
    const length = parsePrefix(pair.subnet)?.length ?? 0;
    if (!hasRoomFor({ ...pair, ipv6Subnet: IPRange ?? Subnet ?? '' }, length))
      throw invalidArgument(
        `invalid IPAM.Config: subnet ${IPRange ?? Subnet} is too small: it needs at least as many addresses as the IPv4 subnet${number === 0 ? '' : 's'}. Use a prefix length of /${96 + length} or shorter`,
      );
  }
  // The allocator checks again, because another network may be created at the same moment.
  const conflict = findIpv6Conflict({ id: '', spec }, view.networks.all());
  if (conflict !== undefined) throw invalidArgument(`invalid IPAM.Config: ${conflict}`);
  requireApart(asked.map(({ Subnet = '' }) => Subnet));
}

/** The nodes validate the options and addresses, because each node may have different devices. */
function nodeLocalSpecOf(body: NetworkCreateDto): NetworkSpec {
  const { Name, Labels = {}, Driver = '', Internal, Attachable, Options, IPAM, ConfigFrom } = body;
  if (body.Ingress === true)
    throw invalidArgument(`invalid Ingress: an ingress network cannot use the driver ${Driver}`);
  if (body.ConfigOnly === true)
    throw invalidArgument('invalid ConfigOnly: config-only networks must have local scope');
  const from = ConfigFrom?.Network ?? '';
  if (from !== '' && (Object.keys(Options ?? {}).length > 0 || (IPAM?.Config ?? []).length > 0)) {
    throw new EnxameError(
      'forbidden',
      'user specified configurations are not supported if the network depends on a configuration network',
    );
  }
  return {
    Name,
    Labels,
    Driver,
    ...(Internal === true ? { Internal } : {}),
    ...(Attachable === true ? { Attachable } : {}),
    ...(from === '' ? {} : { ConfigFrom: { Network: from } }),
    ...(Options === undefined ? {} : { Options }),
    ...(IPAM?.Config === undefined ? {} : ipamOf(body, IPAM.Config)),
  };
}

/** Options are meant for IPAM plugins. The default driver only stores them, as in Docker. */
function ipamOf({ IPAM }: NetworkCreateDto, configs: IpamConfig[]): Pick<NetworkSpec, 'IPAM'> {
  const { Driver, Options = {} } = IPAM ?? {};
  const given = Object.keys(Options).length === 0 ? {} : { Options };
  return { IPAM: { Driver: Driver || 'default', Config: configs, ...given } };
}

function refuseMissing(body: NetworkCreateDto): void {
  const driver = body.Driver ?? '';
  if (driver !== 'overlay' && !(driver === '' && body.Scope === 'swarm')) {
    throw missing(`cluster networks with the driver ${driver || 'bridge'}`);
  }
  if (body.Scope !== undefined && body.Scope !== '' && body.Scope !== 'swarm') {
    throw invalidArgument('invalid Scope: an overlay network must have swarm scope');
  }
  if (body.ConfigOnly === true || (body.ConfigFrom?.Network ?? '') !== '') {
    throw missing('config-only networks (ConfigOnly, ConfigFrom)');
  }
  if (body.EnableIPv4 === false)
    throw invalidArgument('invalid EnableIPv4: overlay networks always have IPv4');
  const ipam = body.IPAM;
  if ((ipam?.Driver ?? '') !== '' && ipam?.Driver !== 'default')
    throw missing(`the IPAM driver ${ipam?.Driver}`);
}

function checkIngress(view: ClusterView, { Attachable, Internal }: NetworkCreateDto): void {
  const present = ingressNetwork(view);
  if (present !== undefined)
    throw new EnxameError('conflict', `ingress network (${present.id}) is already present`);
  if (Attachable === true) throw invalidArgument('ingress network cannot be attachable');
  if (Internal === true) throw invalidArgument('ingress network cannot be internal');
}

const mtuOption = 'com.docker.network.driver.mtu';
/** IPv4's minimum MTU and maximum packet size. */
const mtuRange = { first: 68, last: 65_535 };

/**
 * Options of Docker's drivers, each with the values that match how overlay networks behave here. Any other value is
 * rejected, because it would have no effect. Options that no driver knows are user-defined, as in Docker.
 */
const trueOfOverlays: Readonly<Record<string, readonly string[]>> = {
  encrypted: ['', 'true', '1', 'false', '0'],
  'com.docker.network.driver.overlay.vxlanid_list': [],
  'com.docker.network.enable_ipv4': ['true', '1'],
  'com.docker.network.enable_ipv6': ['false', '0'],
  'com.docker.network.container_iface_prefix': ['eth'],
  'com.docker.network.host_ipv4': [],
  'com.docker.network.host_ipv6': [],
  'com.docker.network.bridge.name': [],
  'com.docker.network.bridge.enable_icc': ['true', '1'],
  'com.docker.network.bridge.enable_ip_masquerade': ['true', '1'],
  'com.docker.network.bridge.host_binding_ipv4': ['0.0.0.0'],
  'com.docker.network.bridge.gateway_mode_ipv4': ['nat'],
  'com.docker.network.bridge.gateway_mode_ipv6': ['nat'],
  'com.docker.network.bridge.inhibit_ipv4': ['false', '0'],
  'com.docker.network.bridge.trusted_host_interfaces': [],
  'com.docker.network.bridge.default_bridge': ['false', '0'],
  parent: [],
  macvlan_mode: [],
  ipvlan_mode: [],
  ipvlan_flag: [],
};

function checkOverlayOptions(options: Readonly<Record<string, string>>): void {
  for (const [name, value] of Object.entries(options)) {
    const isTrue = !Object.hasOwn(trueOfOverlays, name) || trueOfOverlays[name]?.includes(value);
    if (!isTrue) throw missing(`the overlay network option ${name}=${value} (Options.${name})`);
  }
  const mtu = options[mtuOption] ?? '';
  if (mtu === '') return;
  if (!/^\d+$/.test(mtu) || Number(mtu) < mtuRange.first || Number(mtu) > mtuRange.last)
    throw invalidArgument(`invalid Options.${mtuOption}: must be from ${mtuRange.first} to ${mtuRange.last}`);
}

function missing(feature: string): EnxameError {
  return new EnxameError('not-implemented', `${feature}: not implemented yet`);
}
