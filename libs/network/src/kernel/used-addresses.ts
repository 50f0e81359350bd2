/**
 * Addresses of other machines that the node depends on. An overlay whose subnet contains one must not cut the node off
 * from it.
 */
import type { NetworkItem, PeerItem } from '#libs/model';
import { contains, parseIpv4, parsePrefix } from '../ipv4.js';
import { partsOf } from '../subnet-parts.js';
import type { HostRoutes } from './host-routes.js';

export interface UsedAddress {
  address: string;
  value: number;
  /** `a name server`, `node web-2` */
  what: string;
}

/** Omits addresses for which the machine has a specific route, which already protects them. */
export function usedAddresses(
  { nameServers, peers }: { nameServers: readonly string[]; peers: readonly PeerItem[] },
  { prefixes }: Pick<HostRoutes, 'prefixes'>,
): UsedAddress[] {
  const used = (what: string, address = ''): UsedAddress | [] => {
    const value = parseIpv4(address);
    return value === undefined || prefixes.some((prefix) => contains(prefix, value))
      ? []
      : { address, value, what };
  };
  return [
    ...nameServers.flatMap((address) => used('a name server', address)),
    ...peers.flatMap(({ hostname, address, advertisedAddress }) =>
      [address, advertisedAddress].flatMap((each) => used(`node ${hostname}`, each)),
    ),
  ];
}

export function usedAddressIn(subnet: string, used: readonly UsedAddress[]): UsedAddress | undefined {
  const prefix = parsePrefix(subnet);
  return prefix && used.find(({ value }) => contains(prefix, value));
}

/** The node can still reach such an address, but the network's own containers cannot. */
export function hiddenAddressWarnings(
  networks: readonly NetworkItem[],
  used: readonly UsedAddress[],
): string[] {
  return networks.flatMap(partsOf).flatMap(({ name, subnet }) => {
    const hidden = usedAddressIn(subnet, used);
    return hidden === undefined
      ? []
      : `WARNING: The subnet ${subnet} of network ${name} contains ${hidden.address}, the address of ${hidden.what}. Containers on that network cannot connect to it. Create the network again with another --subnet.`;
  });
}
