/**
 * Cluster networks with several subnets. Such a network has one device and one name, and routes for each subnet. Pure.
 */
import type { NetworkItem, NetworkSpec, TwinSubnets } from '#libs/model';
import { contains, formatPrefix, parseIpv4, parsePrefix } from './ipv4.js';
import { isIpv6 } from './ipv6.js';
import { ipv6PartOf, twinAddress } from './overlay-ipv6.js';

/** Returns the IPv4 subnets that the user requested, in canonical form. */
export function askedSubnets({ IPAM }: Pick<NetworkSpec, 'IPAM'>): string[] {
  return (IPAM?.Config ?? []).flatMap(({ Subnet = '' }) => {
    const prefix = isIpv6(Subnet) ? undefined : parsePrefix(Subnet);
    return prefix === undefined ? [] : formatPrefix(prefix);
  });
}

/** All subnets of a network; `subnet` is the first one, which the cluster may have chosen. */
export function subnetsOf(network: { id: string; spec: NetworkSpec; subnet: string }): TwinSubnets[] {
  return [network.subnet, ...askedSubnets(network.spec).slice(1)].map((subnet, number) => ({
    subnet,
    ...ipv6PartOf(network, number),
  }));
}

/** Splits a network into one item per subnet, each with that subnet's blocks. */
export function partsOf(network: NetworkItem): NetworkItem[] {
  const { moreSubnets, subnet, ipv6Subnet, ipv6Start, ...common } = network;
  if (moreSubnets === undefined) return [network];
  const first = {
    subnet,
    ...(ipv6Subnet === undefined ? {} : { ipv6Subnet }),
    ...(ipv6Start === undefined ? {} : { ipv6Start }),
  };
  return [first, ...moreSubnets].map((part) => ({
    ...common,
    ...part,
    blocks: Object.fromEntries(
      Object.entries(network.blocks).map(([nodeId, blocks]) => [
        nodeId,
        blocks.filter((block) => isIn(part, block.split('/', 1)[0] ?? '')),
      ]),
    ) as NetworkItem['blocks'],
  }));
}

/** Returns the subnet that contains the address, or else the first. */
export function partWith<T extends TwinSubnets>(parts: readonly T[], address: string): T {
  const [first, ...others] = parts;
  return others.find((part) => isIn(part, address)) ?? first!;
}

/** Returns the IPv6 twin of an IPv4 address of the network. */
export function twinOn(network: NetworkItem, address: string): string | undefined {
  const { moreSubnets = [] } = network;
  return twinAddress(
    moreSubnets.length === 0 ? network : partWith([network, ...moreSubnets], address),
    address,
  );
}

/** Returns the address, followed by its IPv6 twin if it has one. */
export function withTwin(network: NetworkItem | undefined, address: string): string[] {
  const twin = network && twinOn(network, address);
  return twin === undefined ? [address] : [address, twin];
}

function isIn({ subnet }: TwinSubnets, address: string): boolean {
  const [prefix, value] = [parsePrefix(subnet), parseIpv4(address)];
  return prefix !== undefined && value !== undefined && contains(prefix, value);
}
