/** Reads the networks that a create request asks for. The network of its network mode comes first. */
import { stringsOf } from '#libs/docker-api';
import { EnxameError, invalidArgument } from '#libs/model';
import { isIpv6, parseIpv4 } from '#libs/network';
import { isDefaultNetwork, isUserDefined, type AttachRequest } from './container-interfaces.js';
import { checkEndpointOptions } from './endpoint-options.js';

interface EndpointSettings {
  Aliases?: unknown;
  IPAMConfig?: { IPv4Address?: unknown; IPv6Address?: unknown; LinkLocalIPs?: unknown } | null;
  Links?: unknown;
  MacAddress?: unknown;
  DriverOpts?: unknown;
  GwPriority?: unknown;
}

export function attachmentsOf(
  mode: string,
  body: { MacAddress?: string; NetworkingConfig?: unknown },
): AttachRequest[] {
  const config = objectOf(body.NetworkingConfig, 'NetworkingConfig')['EndpointsConfig'];
  const endpoints = Object.entries(objectOf(config, 'NetworkingConfig.EndpointsConfig'));
  const requests = new Map<string, AttachRequest>();
  // Older clients write `bridge` in EndpointsConfig and `default` in the network mode.
  const key = (name: string): string => (isDefaultNetwork(name) ? 'bridge' : name);
  // Join the default network only if no other is named. Otherwise it would give a container on an internal network
  // outside access.
  const named = endpoints.map(([network]) => key(network));
  const main = isDefaultNetwork(mode) && !named.includes('bridge') ? (named[0] ?? 'bridge') : key(mode);
  requests.set(main, { network: mode, aliases: [] });
  for (const [network, value] of endpoints) {
    const at = `NetworkingConfig.EndpointsConfig.${network}`;
    requests.set(key(network), attachmentOf(network, value, at));
  }
  const first = requests.get(main);
  const macAddress = macAddressOf(body.MacAddress);
  if (first === undefined || macAddress === undefined) return [...requests.values()];
  if (first.macAddress !== undefined && first.macAddress !== macAddress)
    throw invalidArgument(
      'the container-wide MAC address must match the endpoint-specific MAC address for the main network, or be left empty',
    );
  requests.set(main, { ...first, macAddress });
  return [...requests.values()];
}

/** `at` is the field path for error messages. */
export function attachmentOf(network: string, value: unknown, at: string): AttachRequest {
  const settings: EndpointSettings = objectOf(value, at);
  const { Aliases: aliases, IPAMConfig: addresses } = settings;
  const address = textIn(addresses?.IPv4Address, `${at}.IPAMConfig.IPv4Address`);
  const ipv6Address = textIn(addresses?.IPv6Address, `${at}.IPAMConfig.IPv6Address`);
  const linkLocalAddresses = stringsIn(addresses?.LinkLocalIPs, `${at}.IPAMConfig.LinkLocalIPs`);
  for (const each of linkLocalAddresses) {
    if (isIpv6(each))
      throw new EnxameError(
        'not-implemented',
        `${at}.IPAMConfig.LinkLocalIPs: only IPv4 addresses are supported, not ${each}`,
      );
    if (parseIpv4(each) === undefined) throw invalidArgument(`invalid link-local IP address: ${each}`);
  }
  const driverOptions = stringsOf(objectOf(settings.DriverOpts, `${at}.DriverOpts`), `${at}.DriverOpts`);
  checkEndpointOptions(driverOptions);
  const names = stringsIn(aliases, `${at}.Aliases`);
  const links = stringsIn(settings.Links, `${at}.Links`);
  const macAddress = macAddressOf(settings.MacAddress);
  const gatewayPriority = settings.GwPriority ?? 0;
  if (!Number.isInteger(gatewayPriority))
    throw invalidArgument(`invalid ${at}.GwPriority: must be a whole number`);
  const unsupported = [
    ...(address || ipv6Address
      ? ['user specified IP address is supported on user defined networks only']
      : []),
    ...(names.length > 0
      ? ['network-scoped alias is supported only for containers in user defined networks']
      : []),
  ];
  if (!isUserDefined(network) && unsupported.length > 0)
    throw invalidArgument(`invalid endpoint settings:\n${unsupported.join('\n')}`);
  return {
    network,
    aliases: names,
    ...(links.length === 0 ? {} : { links }),
    ...(address ? { address } : {}),
    ...(ipv6Address ? { ipv6Address } : {}),
    ...(linkLocalAddresses.length === 0 ? {} : { linkLocalAddresses }),
    ...(macAddress === undefined ? {} : { macAddress }),
    ...(Object.keys(driverOptions).length === 0 ? {} : { driverOptions }),
    ...(gatewayPriority === 0 ? {} : { gatewayPriority: Number(gatewayPriority) }),
  };
}

/** Normalises a MAC address, also one written with `-`, to `aa:bb:cc:dd:ee:ff`. */
export function macAddressOf(value: unknown): string | undefined {
  if (value === undefined || value === null || value === '') return undefined;
  const text = String(value);
  if (!/^[0-9a-f]{2}([:-])[0-9a-f]{2}(\1[0-9a-f]{2}){4}$/i.test(text))
    throw invalidArgument(`invalid MAC address ${text}`);
  return text.toLowerCase().replaceAll('-', ':');
}

/** As in Go, null is read as an empty string. */
function textIn(value: unknown, field: string): string {
  const text = value ?? '';
  if (typeof text !== 'string') throw invalidArgument(`invalid ${field}: must be a string`);
  return text;
}

function stringsIn(value: unknown, field: string): string[] {
  const list: unknown[] = Array.isArray(value) ? value : [];
  return list.map((item) => {
    const text = item ?? '';
    if (typeof text !== 'string') throw invalidArgument(`invalid ${field}: must contain only strings`);
    return text;
  });
}

function objectOf(value: unknown, field: string): Record<string, unknown> {
  if (value === null || value === undefined) return {};
  if (typeof value !== 'object' || Array.isArray(value))
    throw invalidArgument(`invalid ${field}: must be an object`);
  return value as Record<string, unknown>;
}
