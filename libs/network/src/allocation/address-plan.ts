/**
 * How one subnet is cut up. A large subnet is made of blocks: the first holds the gateway and the services' virtual
 * addresses, the others are handed to nodes one by one, so that other nodes need one route per node and network.
 * A small subnet has no blocks; its addresses are given out singly.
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

/** Prefix length of a subnet's blocks: 256 of them where that leaves at least 16 addresses each. */
export function blockLength(subnet: Prefix): number | undefined {
  if (subnet.length > blockedSubnetLengthMax) return undefined;
  return Math.max(blockLengthMin, subnet.length + 8);
}

/**
 * A free address of the range, probing linearly from a place the hash chooses: an address that was just freed is
 * then rarely the next one given out, and late packets for its old owner find nobody.
 * The first and last address of a range are left out; some software takes them for network and broadcast.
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

/** The subnet's own gateway address; nothing else may have it. `asked`: as the user wants it. */
export function gatewayOf(subnet: Prefix, asked = ''): number {
  return parseIpv4(asked) ?? subnet.base + 1;
}

/** What the API shows as the gateways of a network's subnets, those of IPv6 by their twins. */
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

/** A subnet of a network, and what of it is given out. */
export interface AddressPool {
  subnet: Prefix;
  /** Part of the subnet that addresses come from (`--ip-range`), or all of it. */
  range: Prefix;
  /** The gateway, and addresses that the user keeps for others. Those of IPv6 count by their twins. */
  reserved: ReadonlySet<number>;
}

/** In the order in which they are used up. */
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

/** Where single addresses are looked for: `probe` leaves out the ends, which only a whole subnet does not give. */
export function singlesOf({ subnet, range }: AddressPool): Prefix {
  return range.length === subnet.length ? subnet : withEnds(range);
}

/** For `probe`, to give out all of a range, also where it has one address. */
export function withEnds({ base, size, length }: Prefix): Prefix {
  return { base: base - 1, size: size + 2, length };
}

/** Whether the address is neither the first nor the last of the subnet, nor kept for somebody. */
export function mayHave({ subnet, reserved }: AddressPool, address: number): boolean {
  return contains(subnet, address) && !isEnd(subnet, address) && !reserved.has(address);
}

/** The ranges where virtual addresses live, best first: the first block, those taken from the far end, then any address. */
export function* virtualIpRanges(pool: AddressPool, blocks: ReadonlySet<string>): Generator<Prefix> {
  const { range: subnet } = pool;
  const length = blockLength(subnet);
  if (length === undefined) {
    yield singlesOf(pool);
    return;
  }
  yield prefixAt(subnet.base, length);
  // Nodes take blocks from the low end, so both meet only when no block is left: with some 250 nodes on the network.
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

/** A stored prefix; the store holds only what this library wrote, so anything else is a programming error. */
export function storedPrefix(text: string): Prefix {
  const prefix = parsePrefix(text);
  if (!prefix) throw new Error(`internal error: the stored address range "${text}" is not an IPv4 CIDR`);
  return prefix;
}
