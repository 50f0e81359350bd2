/** How full a network's subnets are: `Status` of `GET /networks/{id}`, from API 1.52 on. Pure. */
import { parseIpv4, parsePrefix } from './ipv4.js';
import { isIpv6, parseIpv6, parseIpv6Prefix } from './ipv6.js';
import type { AddressConfig } from './address-config.js';

interface Range {
  first: bigint;
  last: bigint;
}

/** `used`: addresses of containers and services. */
export function addressUsage(subnets: readonly AddressConfig[], used: readonly string[]): object {
  const entries = subnets.flatMap(({ Subnet = '', IPRange, Gateway = '', AuxiliaryAddresses }) => {
    const subnet = rangeOf(Subnet);
    if (subnet === undefined) return [];
    const pool = rangeOf(IPRange ?? '') ?? subnet;
    const named = [Gateway, ...Object.values(AuxiliaryAddresses ?? {}), ...used];
    const parse = isIpv6(Subnet) ? parseIpv6 : parseIpv4;
    // The subnet's first address is reserved, and in IPv4 the broadcast address.
    const ends = isIpv6(Subnet) ? [subnet.first] : [subnet.first, subnet.last];
    const taken = [...new Set([...ends, ...named.flatMap((text) => parse(text) ?? []).map(BigInt)])];
    const countIn = ({ first, last }: Range): number =>
      taken.filter((one) => one >= first && one <= last).length;
    const free = Number(pool.last - pool.first + 1n) - countIn(pool);
    // Cap the free count: Go clients parse it as a uint64, and JavaScript numbers above the cap are not exact.
    const usage = { IPsInUse: countIn(subnet), DynamicIPsAvailable: Math.min(free, Number.MAX_SAFE_INTEGER) };
    return [[Subnet, usage] as const];
  });
  return { IPAM: { Subnets: Object.fromEntries(entries) } };
}

function rangeOf(cidr: string): Range | undefined {
  const prefix = isIpv6(cidr) ? parseIpv6Prefix(cidr) : parsePrefix(cidr);
  if (prefix === undefined) return undefined;
  const first = BigInt(prefix.base);
  return { first, last: first + 2n ** BigInt((isIpv6(cidr) ? 128 : 32) - prefix.length) - 1n };
}
