/**
 * Addresses of other machines that the node depends on. An overlay whose subnet contains one must not cut the node off
 * from it.
 */
import type { NetworkItem, PeerItem } from '#libs/model';
import { contains, parseIpv4, parsePrefix } from '../ipv4.js';
import { ipv6Contains, isIpv6, parseIpv6, parseIpv6Prefix } from '../ipv6.js';
import { partsOf } from '../subnet-parts.js';
import type { HostRoutes } from './host-routes.js';

export interface UsedAddress {
  address: string;
  /** `a name server`, `node web-2` */
  what: string;
}

/** Omits IPv4 addresses for which the machine has a specific route, which already protects them. */
export function usedAddresses(
  { servers, peers }: { servers: readonly UsedAddress[]; peers: readonly PeerItem[] },
  { prefixes }: Pick<HostRoutes, 'prefixes'>,
): ParsedAddress[] {
  const nodes = peers.flatMap(({ hostname, address, advertisedAddress }) =>
    [address, advertisedAddress].flatMap((each) =>
      each === undefined ? [] : { address: each, what: `node ${hostname}` },
    ),
  );
  return [...servers, ...nodes]
    .map((each) => ({
      ...each,
      value: isIpv6(each.address) ? parseIpv6(each.address) : parseIpv4(each.address),
    }))
    .filter(({ value }) => typeof value !== 'number' || !prefixes.some((prefix) => contains(prefix, value)));
}

/** The value of an IPv4 address is a number, and that of an IPv6 address a bigint. */
type ParsedAddress = UsedAddress & { value: number | bigint | undefined };

export function usedAddressIn(subnet: string, used: readonly ParsedAddress[]): UsedAddress | undefined {
  if (isIpv6(subnet)) {
    const prefix = parseIpv6Prefix(subnet);
    return prefix && used.find(({ value }) => typeof value === 'bigint' && ipv6Contains(prefix, value));
  }
  const prefix = parsePrefix(subnet);
  return prefix && used.find(({ value }) => typeof value === 'number' && contains(prefix, value));
}

/**
 * Warns of overlay subnets that contain an address that the node depends on. With IPv4, only the network's containers
 * cannot reach that address. With IPv6 the node may lose it too, because IPv6 routes are in the main table.
 */
export function hiddenAddressWarnings(
  networks: readonly NetworkItem[],
  used: readonly ParsedAddress[],
): string[] {
  return networks.flatMap(partsOf).flatMap(({ name, subnet: ipv4Subnet, ipv6Subnet }) =>
    [ipv4Subnet, ...(ipv6Subnet === undefined ? [] : [ipv6Subnet])].flatMap((subnet) => {
      const hidden = usedAddressIn(subnet, used);
      const who =
        subnet === ipv4Subnet
          ? 'Containers on that network cannot'
          : 'This node and its containers may be unable to';
      return hidden === undefined
        ? []
        : `WARNING: The subnet ${subnet} of network ${name} contains ${hidden.address}, the address of ${hidden.what}. ${who} connect to it. Create the network again with another --subnet.`;
    }),
  );
}
