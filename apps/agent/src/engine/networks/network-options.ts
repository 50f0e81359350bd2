/** Parses the options of Docker's network drivers (`docker network create -o`) into our network settings. Pure. */
import { EnxameError, type ParentKind, invalidArgument } from '#libs/model';
import { parseIpv4 } from '#libs/network';

type Options = Readonly<Record<string, string>>;

/** Options of the driver `bridge`. */
export interface BridgeOptions {
  mtu?: number;
  /** Prefix of interface names in containers. */
  interfacePrefix?: string;
  /** The default host address for published ports. */
  hostAddress?: string;
  isClosed: boolean;
  keepsSource: boolean;
  /** Name of the bridge on the node. */
  device?: string;
}

const prefix = 'com.docker.network.';
const names = {
  mtu: `${prefix}driver.mtu`,
  interfacePrefix: `${prefix}container_iface_prefix`,
  hostAddress: `${prefix}bridge.host_binding_ipv4`,
  betweenContainers: `${prefix}bridge.enable_icc`,
  masquerade: `${prefix}bridge.enable_ip_masquerade`,
  ipv4: `${prefix}enable_ipv4`,
  ipv6: `${prefix}enable_ipv6`,
  device: `${prefix}bridge.name`,
} as const;

/** Options of Docker's bridge driver that support only the value listed here. Undefined rejects every value. */
const fixedOptions: Readonly<Record<string, string | undefined>> = {
  [`${prefix}bridge.inhibit_ipv4`]: 'false',
  [`${prefix}bridge.gateway_mode_ipv4`]: 'nat',
  [`${prefix}bridge.gateway_mode_ipv6`]: 'nat',
  [`${prefix}bridge.trusted_host_interfaces`]: '',
  [`${prefix}bridge.default_bridge`]: 'false',
  [`${prefix}host_ipv4`]: '',
  [`${prefix}host_ipv6`]: '',
};

/** Interface names of the kernel, without characters that mean something to `nft` and `ip`: `eth*` would match several. */
export const devicePattern = /^(?!\.{1,2}$)[^/:\s"'#*\\]{1,15}$/;

/** Reads options of the driver `bridge`. Unknown names change nothing, as in Docker. Throws for an impossible value. */
export function bridgeOptionsOf(options: Options): BridgeOptions {
  for (const [name, value] of Object.entries(options)) {
    if (Object.hasOwn(fixedOptions, name) && fixedOptions[name] !== value)
      throw new EnxameError(
        'not-implemented',
        `the network option ${name}=${value} is not available in this version`,
      );
  }
  const mtu = matching(options, names.mtu, /^\d{2,5}$/);
  const interfacePrefix = matching(options, names.interfacePrefix, /^[a-z][a-z0-9_-]{0,6}[a-z_-]$/i);
  const device = matching(options, names.device, devicePattern);
  const hostAddress = options[names.hostAddress] || undefined;
  if (hostAddress !== undefined && parseIpv4(hostAddress) === undefined)
    throw invalidArgument(`invalid ${names.hostAddress}: ${hostAddress}`);
  return {
    ...(mtu === undefined ? {} : { mtu: Number(mtu) }),
    ...(interfacePrefix === undefined ? {} : { interfacePrefix }),
    ...(hostAddress === undefined || hostAddress === '0.0.0.0' ? {} : { hostAddress }),
    ...(device === undefined ? {} : { device }),
    isClosed: !truthOf(options, names.betweenContainers, true),
    keepsSource: !truthOf(options, names.masquerade, true),
  };
}

/** Older Compose files, which had no field for IPv6, enable it with this option. */
export function asksForIpv6(options: Options): boolean {
  return truthOf(options, names.ipv6, false);
}

export function asksForIpv4(options: Options): boolean {
  return truthOf(options, names.ipv4, true);
}

/** If `device` is absent, a dummy device is created for the network. */
export interface ParentOptions {
  device?: string;
  kind: ParentKind;
}

const macvlanModes = ['bridge', 'private', 'vepa', 'passthru'] as const;
const ipvlanModes = ['l2', 'l3', 'l3s'] as const;
const ipvlanFlags = ['bridge', 'private', 'vepa'] as const;

/** Reads options of the drivers `macvlan` and `ipvlan`. Unknown names are refused, as in Docker. */
export function parentOptionsOf(driver: 'macvlan' | 'ipvlan', options: Options): ParentOptions {
  const modes = driver === 'macvlan' ? ['macvlan_mode'] : ['ipvlan_mode', 'ipvlan_flag'];
  const known = ['parent', names.mtu, names.ipv4, names.ipv6, ...modes];
  for (const name of Object.keys(options)) {
    if (!known.includes(name)) throw invalidArgument(`invalid ${driver} option: ${name}`);
  }
  matching(options, names.mtu, /^\d{2,5}$/);
  const { parent } = options;
  if (parent && !devicePattern.test(parent))
    throw invalidArgument(`invalid network option parent=${parent}: not a valid interface name`);
  return {
    ...(parent ? { device: parent } : {}),
    kind:
      driver === 'macvlan'
        ? `macvlan ${oneOf(options, 'macvlan_mode', macvlanModes)}`
        : `ipvlan ${oneOf(options, 'ipvlan_mode', ipvlanModes)} ${oneOf(options, 'ipvlan_flag', ipvlanFlags)}`,
  };
}

function oneOf<Word extends string>(options: Options, name: string, words: readonly [Word, ...Word[]]): Word {
  const value = options[name] || words[0];
  const found = words.find((word) => word === value);
  if (found === undefined)
    throw invalidArgument(`invalid network option ${name}=${value}: must be one of ${words.join(', ')}`);
  return found;
}

function matching(options: Options, name: string, pattern: RegExp): string | undefined {
  const value = options[name];
  if (value === undefined || value === '') return undefined;
  if (!pattern.test(value)) throw invalidArgument(`invalid ${name}: ${value}`);
  return value;
}

/** Parses a boolean as Go does. */
function truthOf(options: Options, name: string, otherwise: boolean): boolean {
  const value = matching(options, name, /^(1|t|true|0|f|false)$/i);
  return value === undefined ? otherwise : /^[1t]/i.test(value);
}
