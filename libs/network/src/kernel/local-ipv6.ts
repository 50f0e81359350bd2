/** Chooses IPv6 subnets and container addresses for node-local networks. */
import { EnxameError, invalidArgument, type OwnNetworkDefaults } from '#libs/model';
import { hostname } from 'node:os';
import { hash32 } from '../hash.js';
import {
  formatIpv6,
  formatIpv6Prefix,
  ipv6Contains,
  ipv6Overlap,
  ipv6PrefixAt,
  parseIpv6,
  parseIpv6Prefix,
  type Ipv6Prefix,
} from '../ipv6.js';
import type { AddressPlan } from '../contract.js';
import { listJson, type RouteJson } from './command.js';
import { poolOverlap } from '../address-config.js';
import { readOrEmpty } from '../read-or-empty.js';

/** The node's address on each container's link. The host end of every interface has it. */
export const ipv6Gateway = 'fe80::1';
const linkLocal: Ipv6Prefix = { base: 0xfe80n << 112n, length: 10 };

const networkLength = 64;
const networksMax = 65_536;
/** More addresses than a node has containers. A larger range would only make them longer to read. */
const addressBitsMax = 16;

/** One of this node's unique local subnets (RFC 4193): `fd`, 40 bits derived from the node's name, and an index. */
function ownIpv6Subnet(nodeName: string, index: number): Ipv6Prefix {
  const own = (BigInt(hash32(nodeName)) << 8n) | BigInt(hash32(`${nodeName}#`) & 0xff);
  const site = (0xfdn << 40n) | own;
  return { base: ((site << 16n) | BigInt(index)) << BigInt(networkLength), length: networkLength };
}

/** Returns false if the kernel has no IPv6, or disables it for new devices. */
export function canHaveIpv6(): boolean {
  return readOrEmpty('/proc/sys/net/ipv6/conf/default/disable_ipv6').trim() === '0';
}

/**
 * Returns the IPv6 subnet of `bridge`, if the node's configuration enables one. It is deterministic, because running
 * containers depend on it.
 */
export function bridgeIpv6Of({
  markBase,
  own,
}: {
  markBase: number;
  own?: OwnNetworkDefaults;
}): AddressPlan | undefined {
  if (own?.bridgeIpv6 === undefined || own.hasNoBridge || !canHaveIpv6()) return undefined;
  const asked = parseIpv6Prefix(own.bridgeIpv6.subnet ?? '');
  const prefix = asked ?? ownIpv6Subnet(`${markBase}/${hostname()}`, networksMax - 1);
  return { subnet: formatIpv6Prefix(prefix), gateway: formatIpv6(prefix.base + 1n) };
}

/**
 * Returns the wanted subnet, or else a free one of the node's own. Throws `forbidden` if the wanted one overlaps
 * another. Pure.
 */
export function chooseIpv6Subnet(
  wanted: string | undefined,
  taken: readonly Ipv6Prefix[],
  nodeName: string,
): string {
  const isFree = (candidate: Ipv6Prefix): boolean => !taken.some((other) => ipv6Overlap(candidate, other));
  if (wanted === undefined) {
    for (let index = 0; index < networksMax; index++) {
      const candidate = ownIpv6Subnet(nodeName, index);
      if (isFree(candidate)) return formatIpv6Prefix(candidate);
    }
    throw new EnxameError('resource-exhausted', 'all predefined address pools have been fully subnetted');
  }
  const asked = parseIpv6Prefix(wanted);
  if (asked === undefined) throw invalidArgument(`invalid subnet ${wanted}: not an IPv6 CIDR`);
  // Containers reach each other through the node, which does not forward packets between link-local addresses.
  if (ipv6Overlap(asked, linkLocal))
    throw new EnxameError(
      'not-implemented',
      `subnet ${wanted}: link-local subnets are not implemented yet, use one in fd00::/8`,
    );
  if (isFree(asked)) return formatIpv6Prefix(asked);
  throw poolOverlap();
}

/**
 * Returns the prefixes that the kernel has routes for. As with IPv4, ignores devices whose names start with
 * `containers`.
 */
export async function routedIpv6(containers: string): Promise<Ipv6Prefix[]> {
  const routes = await listJson<RouteJson>('ip', ['-6', 'route', 'show', 'table', 'all']);
  return routes.flatMap(({ type, dst = '', dev = '' }) => {
    if (type === 'multicast' || dev.startsWith(containers)) return [];
    const prefix = parseIpv6Prefix(dst.includes('/') ? dst : `${dst}/128`);
    // Skip default routes, which reserve no addresses.
    return prefix === undefined || prefix.length === 0 ? [] : [prefix];
  });
}

/** Returns the address that the container requested, or else a free one. Throws with Docker's messages. */
export function chooseIpv6Address(
  plan: AddressPlan,
  request: { containerId: string; taken: Pick<ReadonlySet<string>, 'has'>; wanted?: string },
): string {
  const { containerId, taken, wanted } = request;
  const reserved = [plan.gateway, ...Object.values(plan.auxiliaryAddresses ?? {})];
  const isUsed = (address: string): boolean => reserved.includes(address) || taken.has(address);
  const subnet = parseIpv6Prefix(plan.subnet);
  if (wanted !== undefined) {
    const value = parseIpv6(wanted);
    if (value === undefined) throw invalidArgument(`invalid IPv6 address: ${wanted}`);
    if (subnet === undefined || !ipv6Contains(subnet, value))
      throw invalidArgument(`no configured subnet contains IP address ${wanted}`);
    const address = formatIpv6(value);
    if (isUsed(address)) throw new EnxameError('conflict', 'Address already in use');
    return address;
  }
  const pool = parseIpv6Prefix(plan.addressRange ?? plan.subnet) ?? ipv6PrefixAt(0n, 128);
  const count = 2 ** Math.min(addressBitsMax, 128 - pool.length);
  const start = hash32(containerId);
  for (let step = 0; step < count; step++) {
    const offset = (start + step) % count;
    const address = formatIpv6(pool.base + BigInt(offset));
    // A subnet's first address is the subnet-router anycast address.
    if ((offset !== 0 || plan.addressRange !== undefined) && !isUsed(address)) return address;
  }
  throw new EnxameError(
    'resource-exhausted',
    `no available IPv6 addresses on this network's address pool: ${plan.addressRange ?? plan.subnet}`,
  );
}
