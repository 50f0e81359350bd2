/**
 * IPv6 on cluster networks. Every IPv4 address on such a network has an IPv6 twin at the same offset in the IPv6
 * subnet. Each can be computed from the other, so IPv6 addresses are never allocated or stored. Pure.
 */
import type { NetworkSpec, TwinSubnets } from '#libs/model';
import { hash32 } from './hash.js';
import { contains, formatIpv4, parsePrefix, parseIpv4 } from './ipv4.js';
import { formatIpv6, formatIpv6Prefix, ipv6PrefixAt, isIpv6, parseIpv6, parseIpv6Prefix } from './ipv6.js';

const addressBits = 128;
const ipv4Bits = 32;
const ownLength = 64;

/**
 * Returns undefined if the network has no IPv6. If the user specified no subnet, an RFC 4193 subnet is derived from the
 * network's ID.
 */
export function ipv6SubnetOf({
  id,
  spec,
}: {
  id: string;
  spec: Pick<NetworkSpec, 'EnableIPv6' | 'IPAM'>;
}): string | undefined {
  if (spec.EnableIPv6 !== true) return undefined;
  const asked = spec.IPAM?.Config?.find(({ Subnet = '' }) => isIpv6(Subnet))?.Subnet;
  const prefix = asked === undefined ? undefined : parseIpv6Prefix(asked);
  if (prefix !== undefined) return formatIpv6Prefix(prefix);
  const digits = (BigInt(hash32(id)) << 24n) | BigInt(hash32(`${id}#`) & 0xffffff);
  return formatIpv6Prefix({ base: ((0xfdn << 56n) | digits) << BigInt(ownLength), length: ownLength });
}

/**
 * Returns the IPv6 range for the network's nth IPv4 subnet: the nth IPv6 subnet, or else a part of the first one that
 * no earlier IPv4 subnet maps to.
 */
export function ipv6PartOf(
  network: Parameters<typeof ipv6SubnetOf>[0],
  number: number,
): Pick<TwinSubnets, 'ipv6Subnet' | 'ipv6Start'> {
  const first = ipv6SubnetOf(network);
  if (first === undefined) return {};
  const configs = network.spec.IPAM?.Config?.filter(({ Subnet = '' }) => isIpv6(Subnet)) ?? [];
  const own = parseIpv6Prefix(configs[number]?.Subnet ?? (number === 0 ? first : ''));
  const range = parseIpv6Prefix(configs[own === undefined ? 0 : number]?.IPRange ?? '');
  const base = range?.base ?? own?.base ?? parseIpv6Prefix(first)?.base ?? 0n;
  const start = own === undefined ? base + (BigInt(number) << BigInt(ipv4Bits)) : base;
  return {
    ipv6Subnet: own === undefined ? first : formatIpv6Prefix(own),
    ...(start === own?.base ? {} : { ipv6Start: formatIpv6(start) }),
  };
}

/** Returns true if the IPv6 subnet has room for a twin of every address in an IPv4 subnet of this length. */
export function hasRoomFor(
  { ipv6Subnet = '', ipv6Start }: Pick<TwinSubnets, 'ipv6Subnet' | 'ipv6Start'>,
  ipv4Length: number,
): boolean {
  const prefix = parseIpv6Prefix(ipv6Subnet);
  if (prefix === undefined) return false;
  const start = parseIpv6(ipv6Start ?? '') ?? prefix.base;
  const end = prefix.base + (1n << BigInt(addressBits - prefix.length));
  return start + (1n << BigInt(ipv4Bits - ipv4Length)) <= end;
}

/** Returns the IPv6 twin of an IPv4 address of the network. */
export function twinAddress(subnets: TwinSubnets, address: string): string | undefined {
  const value = twinValue(subnets, address);
  return value === undefined ? undefined : formatIpv6(value);
}

/** Returns the IPv4 twin of an IPv6 address. The IPv6 subnet is larger, so only its first addresses have one. */
export function ipv4TwinOf(subnets: TwinSubnets, address: string): string | undefined {
  const [ipv4, start, value] = [parsePrefix(subnets.subnet), startOf(subnets), parseIpv6(address)];
  if (ipv4 === undefined || start === undefined || value === undefined) return undefined;
  const place = value - start;
  return place < 0n || place >= BigInt(ipv4.size) ? undefined : formatIpv4(ipv4.base + Number(place));
}

/** Returns the IPv6 prefix that corresponds to a block of the IPv4 subnet. */
export function twinBlock(network: TwinSubnets, block: string): string | undefined {
  const [address = '', length = ''] = block.split('/');
  const value = twinValue(network, address);
  if (value === undefined) return undefined;
  return formatIpv6Prefix(ipv6PrefixAt(value, addressBits - ipv4Bits + Number(length)));
}

/** Undefined for an address of another subnet. */
function twinValue(subnets: TwinSubnets, address: string): bigint | undefined {
  if (subnets.ipv6Subnet === undefined) return undefined;
  const [ipv4, start, value] = [parsePrefix(subnets.subnet), startOf(subnets), parseIpv4(address)];
  if (ipv4 === undefined || start === undefined || value === undefined) return undefined;
  return contains(ipv4, value) ? start + BigInt(value - ipv4.base) : undefined;
}

function startOf({ ipv6Subnet = '', ipv6Start = '' }: TwinSubnets): bigint | undefined {
  return parseIpv6(ipv6Start) ?? parseIpv6Prefix(ipv6Subnet)?.base;
}

/** Returns a node's link-local address on the overlays, which other nodes use as their next hop. */
export function nodeLinkAddress(nodeIndex: number): string {
  return `fe80::2:${nodeIndex.toString(16)}`;
}
