/**
 * Validates `--subnet`, `--gateway`, `--ip-range` and `--aux-address` together, and reports all errors at once. Pure.
 */
import { EnxameError, invalidArgument } from '#libs/model';
import { contains, formatIpv4, formatPrefix, isEnd, parseIpv4, parsePrefix } from './ipv4.js';
import { formatIpv6, formatIpv6Prefix, ipv6Contains, isIpv6, parseIpv6, parseIpv6Prefix } from './ipv6.js';

/** Entry of `IPAM.Config`. */
export interface AddressConfig {
  Subnet?: string;
  IPRange?: string;
  Gateway?: string;
  AuxiliaryAddresses?: Record<string, string> | null;
}

export function isIpv6Config({ Subnet = '', IPRange = '', Gateway = '' }: AddressConfig): boolean {
  return isIpv6(Subnet || IPRange || Gateway);
}

/** A subnet of either address family. */
interface Subnet {
  /** The subnet in canonical form. */
  text: string;
  /** True if the subnet was written with its base address, without host bits. */
  isExact: boolean;
  length: number;
  first: string;
  /** Returns undefined if the text is not an address of the subnet's family. */
  holds(address: string): boolean | undefined;
}

function subnetOf(text: string): Subnet | undefined {
  const ipv6 = parseIpv6Prefix(text);
  if (ipv6 !== undefined) {
    return {
      text: formatIpv6Prefix(ipv6),
      isExact: parseIpv6(text.split('/', 1)[0] ?? '') === ipv6.base,
      length: ipv6.length,
      first: formatIpv6(ipv6.base + 1n),
      holds(address) {
        const value = parseIpv6(address);
        return value === undefined ? undefined : ipv6Contains(ipv6, value);
      },
    };
  }
  const ipv4 = parsePrefix(text);
  if (ipv4 === undefined) return undefined;
  return {
    text: formatPrefix(ipv4),
    isExact: formatPrefix(ipv4) === text,
    length: ipv4.length,
    first: formatIpv4(ipv4.base + 1),
    holds(address) {
      const value = parseIpv4(address);
      return value === undefined ? undefined : contains(ipv4, value);
    },
  };
}

/** Throws `invalid-argument` with Docker's messages. */
export function checkAddresses(config: AddressConfig): void {
  const { Subnet: subnet = '', IPRange: range, Gateway: gateway } = config;
  const parent = subnetOf(subnet);
  if (parent === undefined) throw invalid([`invalid subnet ${subnet}: invalid CIDR block notation`]);
  const outside = (address: string): string | undefined => {
    const isInside = parent.holds(address);
    if (isInside === undefined) return 'invalid address';
    return isInside ? undefined : `parent subnet ${subnet} doesn't contain this address`;
  };
  const wrong: string[] = [];
  if (!parent.isExact) wrong.push(`invalid subnet ${subnet}: it should be ${parent.text}`);
  if (range) wrong.push(...rangeErrors(range, subnet, parent));
  const gatewayError = gateway ? outside(gateway) : undefined;
  if (gatewayError !== undefined) wrong.push(`invalid gateway ${gateway}: ${gatewayError}`);
  for (const [name, address] of Object.entries(config.AuxiliaryAddresses ?? {})) {
    const error = outside(address);
    if (error !== undefined) wrong.push(`invalid auxiliary address ${name}: ${error}`);
  }
  if (wrong.length > 0) throw invalid(wrong);
}

/** Throws if two subnets of a network overlap. */
export function requireApart(subnets: readonly string[]): void {
  const areApart = subnets.every((one, i) => subnets.slice(i + 1).every((other) => !haveCommon(one, other)));
  if (areApart) return;
  throw poolOverlap();
}

export const poolOverlap = (): EnxameError =>
  new EnxameError('forbidden', 'invalid pool request: Pool overlaps with other one on this address space');

function haveCommon(one: string, other: string): boolean {
  const [a, b] = [subnetOf(one), subnetOf(other)];
  return a !== undefined && b !== undefined && (a.holds(baseOf(b)) === true || b.holds(baseOf(a)) === true);
}

/** Returns the gateway address: the requested one, or else the subnet's first usable address. */
export function gatewayIn(subnet: string, asked: string | undefined): string {
  const parent = subnetOf(subnet);
  if (asked && parent?.holds(asked)) {
    if (!isEndOf(subnet, asked)) return inOneWriting(asked);
    throw invalid([`invalid gateway ${asked}: the first and last addresses of ${subnet} are reserved`]);
  }
  if (asked || parent === undefined)
    throw invalid([`invalid gateway ${asked}: parent subnet ${subnet} doesn't contain it`]);
  return parent.first;
}

/** Returns true for an IPv4 subnet's network or broadcast address. IPv6 has neither. */
function isEndOf(subnet: string, address: string): boolean {
  const [parent, value] = [parsePrefix(subnet), parseIpv4(address)];
  return parent !== undefined && value !== undefined && isEnd(parent, value);
}

/** Returns the canonical form of an IPv6 address or subnet. They have many spellings, and are compared as strings. */
export function inOneWriting(text: string): string {
  const prefix = parseIpv6Prefix(text);
  if (prefix !== undefined) return formatIpv6Prefix(prefix);
  const value = parseIpv6(text);
  return value === undefined ? text : formatIpv6(value);
}

function rangeErrors(text: string, subnet: string, parent: Subnet): string[] {
  const range = subnetOf(text);
  if (range === undefined) return [`invalid ip-range ${text}: invalid CIDR block notation`];
  const wrong: string[] = [];
  if (range.length < parent.length)
    wrong.push(`invalid ip-range ${text}: CIDR block is bigger than its parent subnet ${subnet}`);
  if (!range.isExact) wrong.push(`invalid ip-range ${text}: it should be ${range.text}`);
  if (!parent.holds(baseOf(range)) && !range.holds(baseOf(parent)))
    wrong.push(`invalid ip-range ${text}: parent subnet ${subnet} doesn't contain ip-range`);
  return wrong;
}

function baseOf({ text }: Subnet): string {
  return text.slice(0, text.indexOf('/'));
}

function invalid(errors: readonly string[]): EnxameError {
  return invalidArgument(`invalid network config:\n${errors.join('\n')}`);
}
