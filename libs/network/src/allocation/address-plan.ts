/**
 * Divides a subnet. A large subnet consists of blocks: the first holds the gateway and the services' virtual addresses,
 * and the others are assigned to nodes, so that other nodes need only one route per node and network. A small subnet
 * has no blocks, and its addresses are allocated individually.
 */
import type { NetworkSpec } from '#libs/model';
import { isIpv6 } from '../ipv6.js';
import { ipv4TwinOf, twinAddress } from '../overlay-ipv6.js';
import { subnetsOf } from '../subnet-parts.js';
import { contains, formatIpv4, formatPrefix, isEnd, parseIpv4, parsePrefix, prefixAt } from '../ipv4.js';
import type { Prefix } from '../ipv4.js';

/** Subnets longer than this have too few addresses for a block per node. */
const blockedSubnetLengthMax = 20;
const blockLengthMin = 24;

/**
 * Returns the prefix length of a subnet's blocks: /24, or longer if that is needed to get 256 blocks. Undefined if the
 * subnet is too small for 256 blocks of 16 addresses.
 */
export function blockLength(subnet: Prefix): number | undefined {
  if (subnet.length > blockedSubnetLengthMax) return undefined;
  return Math.max(blockLengthMin, subnet.length + 8);
}

/**
 * Finds a free address in the range by linear probing from a hashed position. A just-freed address is then rarely
 * reused at once, so late packets for its old owner reach nobody. Skips the range's first and last addresses, which
 * some software treats as network and broadcast addresses.
 */
export function probe(range: Prefix, hash: number, isFree: (address: number) => boolean): number | undefined {
  const usable = range.size - 2;
  if (usable <= 0) return undefined;
  for (let step = 0; step < usable; step++) {
    const address = range.base + 1 + ((hash + step) % usable);
    if (isFree(address)) return address;
  }
  return undefined;
}

/** Returns the subnet's gateway address, which is reserved. `asked` is the user's choice, if any. */
export function gatewayOf(subnet: Prefix, asked = ''): number {
  return parseIpv4(asked) ?? subnet.base + 1;
}

/** Returns the gateways of a network's subnets as the API shows them. Each IPv6 gateway is the twin of the IPv4 one. */
export function gatewaysOf(network: {
  id: string;
  spec: NetworkSpec;
  subnet: string;
}): { ipv4: string; ipv6: string | undefined }[] {
  const asked = (network.spec.IPAM?.Config ?? []).filter(({ Subnet = '' }) => !isIpv6(Subnet));
  return subnetsOf(network).map((subnets, number) => {
    const ipv4 = formatIpv4(gatewayOf(storedPrefix(subnets.subnet), asked[number]?.Gateway));
    return { ipv4, ipv6: twinAddress(subnets, ipv4) };
  });
}

/** A subnet of a network, and the part of it that can be allocated. */
export interface AddressPool {
  subnet: Prefix;
  /** Part of the subnet that addresses come from (`--ip-range`), or all of it. */
  range: Prefix;
  /** The gateway and the user's auxiliary addresses. IPv6 addresses are represented by their IPv4 twins. */
  reserved: ReadonlySet<number>;
}

/** Returns a network's pools in the order in which they are used. */
export function poolsOf(network: { id: string; spec: NetworkSpec; subnet: string }): AddressPool[] {
  const configs = network.spec.IPAM?.Config ?? [];
  const ipv4 = configs.filter(({ Subnet = '' }) => !isIpv6(Subnet));
  const ipv6 = configs.filter(({ Subnet = '' }) => isIpv6(Subnet));
  return subnetsOf(network).map((subnets, number) => {
    const subnet = storedPrefix(subnets.subnet);
    const { IPRange = '', Gateway, AuxiliaryAddresses } = ipv4[number] ?? {};
    const others = [ipv6[number]?.Gateway ?? '', ...Object.values(ipv6[number]?.AuxiliaryAddresses ?? {})];
    const taken = [
      ...Object.values(AuxiliaryAddresses ?? {}),
      ...others.flatMap((address) => ipv4TwinOf(subnets, address) ?? []),
    ];
    return {
      subnet,
      range: parsePrefix(IPRange) ?? subnet,
      reserved: new Set([gatewayOf(subnet, Gateway), ...taken.flatMap((text) => parseIpv4(text) ?? [])]),
    };
  });
}

/**
 * Returns the range to probe for single addresses. `probe` skips both ends, which is right only for a whole subnet, so
 * a smaller range is widened.
 */
export function singlesOf({ subnet, range }: AddressPool): Prefix {
  return range.length === subnet.length ? subnet : withEnds(range);
}

/** Widens a range by one at each end, so that `probe` can return any of its addresses, even if it has only one. */
export function withEnds({ base, size, length }: Prefix): Prefix {
  return { base: base - 1, size: size + 2, length };
}

/** Returns true if the address is in the subnet and is neither its first, its last nor reserved. */
export function mayHave({ subnet, reserved }: AddressPool, address: number): boolean {
  return contains(subnet, address) && !isEnd(subnet, address) && !reserved.has(address);
}

/**
 * Yields the ranges for virtual addresses in order of preference: the first block, free blocks from the high end, then
 * any address.
 */
export function* virtualIpRanges(pool: AddressPool, blocks: ReadonlySet<string>): Generator<Prefix> {
  const { range: subnet } = pool;
  const length = blockLength(subnet);
  if (length === undefined) {
    yield singlesOf(pool);
    return;
  }
  yield prefixAt(subnet.base, length);
  // Stop at the first block that a node owns. Nodes take blocks from the low end, so virtual addresses land in a node's
  // block only when no block is free, at about 250 nodes.
  const size = 2 ** (32 - length);
  for (let base = subnet.base + subnet.size - size; base > subnet.base; base -= size) {
    const range: Prefix = { base, length, size };
    if (blocks.has(formatPrefix(range))) break;
    yield range;
  }
  yield singlesOf(pool);
}

/** The blocks of a range that no node has, the lowest first. */
export function* freeBlocks(subnet: Prefix, blocks: ReadonlySet<string>): Generator<Prefix, void> {
  const length = blockLength(subnet);
  if (length === undefined) return;
  const size = 2 ** (32 - length);
  for (let base = subnet.base + size; base < subnet.base + subnet.size; base += size) {
    const block: Prefix = { base, length, size };
    if (!blocks.has(formatPrefix(block))) yield block;
  }
}

export function blocksTaken(blocks: Readonly<Record<string, readonly string[]>>): Set<string> {
  return new Set(Object.values(blocks).flat());
}

/** Parses a prefix from the store. Only this library writes those, so an invalid one is a programming error. */
export function storedPrefix(text: string): Prefix {
  const prefix = parsePrefix(text);
  if (!prefix) throw new Error(`internal error: the stored address range "${text}" is not an IPv4 CIDR`);
  return prefix;
}
