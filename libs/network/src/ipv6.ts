/** IPv6 addresses and prefixes as numbers. */

/** A prefix with its host bits cleared. */
export interface Ipv6Prefix {
  base: bigint;
  length: number;
}

const addressBits = 128;
const groupCount = 8;
const groupBits = 16n;

/** Returns undefined if the text is not an IPv6 address. Zones (`%eth0`) and embedded IPv4 are not accepted. */
export function parseIpv6(text: string): bigint | undefined {
  const halves = text.split('::').map((half) => (half === '' ? [] : half.split(':')));
  const [head = [], tail] = halves;
  const missing = groupCount - head.length - (tail?.length ?? 0);
  if (halves.length > 2 || (tail === undefined ? missing !== 0 : missing < 1)) return undefined;
  const groups = [...head, ...Array.from({ length: missing }, () => '0'), ...(tail ?? [])];
  if (!groups.every((group) => /^[0-9a-f]{1,4}$/i.test(group))) return undefined;
  return groups.reduce((value, group) => (value << groupBits) | BigInt(`0x${group}`), 0n);
}

/** Text by RFC 5952, as the kernel's tools print it: lower case, the longest run of zeros left out. */
export function formatIpv6(value: bigint): string {
  const text = Array.from({ length: groupCount }, (_, index) =>
    ((value >> (groupBits * BigInt(groupCount - 1 - index))) & 0xffffn).toString(16),
  ).join(':');
  const runs = text.match(/(?<![^:])0(:0)+(?![^:])/g) ?? [];
  const [longest = ''] = runs.sort((a, b) => b.length - a.length);
  if (longest === '') return text;
  const at = text.search(new RegExp(`(?<![^:])${longest}(?![^:])`));
  return `${text.slice(0, at).replace(/:$/, '')}::${text.slice(at + longest.length).replace(/^:/, '')}`;
}

/** Parses a prefix and clears the host bits. Returns undefined if the text is not in CIDR form. */
export function parseIpv6Prefix(text: string): Ipv6Prefix | undefined {
  const [address = '', length = '', more] = text.split('/');
  const value = parseIpv6(address);
  if (value === undefined || more !== undefined || !/^\d{1,3}$/.test(length)) return undefined;
  return Number(length) > addressBits ? undefined : ipv6PrefixAt(value, Number(length));
}

export function ipv6PrefixAt(address: bigint, length: number): Ipv6Prefix {
  const hostBits = BigInt(addressBits - length);
  return { base: (address >> hostBits) << hostBits, length };
}

export function formatIpv6Prefix({ base, length }: Ipv6Prefix): string {
  return `${formatIpv6(base)}/${length}`;
}

export function ipv6Contains({ base, length }: Ipv6Prefix, address: bigint): boolean {
  return ipv6PrefixAt(address, length).base === base;
}

export function ipv6Overlap(a: Ipv6Prefix, b: Ipv6Prefix): boolean {
  return a.length < b.length ? ipv6Contains(a, b.base) : ipv6Contains(b, a.base);
}

export function isIpv6(text: string): boolean {
  return text.includes(':');
}
