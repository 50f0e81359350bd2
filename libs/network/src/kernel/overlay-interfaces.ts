/** Computes the interfaces of tasks on cluster networks, with or without IPv6. */
import type { ContainerInterface, NetworkItem } from '#libs/model';
import type { NetworkProgram } from '../contract.js';
import { partsOf, partWith, twinOn } from '../subnet-parts.js';
import { ipv6Gateway } from './local-ipv6.js';
import { containerDevice, containerMacAddress } from './names.js';

interface Place {
  item: NetworkItem;
  /** IPv4. */
  address: string;
}

/** In each address family, the first network that is not internal gets the default route. */
export function taskInterfaces(
  places: readonly Place[],
  node: { containerId: string; tag: string; gateway: string; mtu: number },
): ContainerInterface[] {
  const defaultIndex = places.findIndex(({ item }) => !item.internal);
  const ipv6Default = places.findIndex(({ item }) => item.ipv6Subnet !== undefined && !item.internal);
  return places.map(({ item, address }, index) => ({
    name: `eth${index}`,
    hostName: containerDevice(node.tag, node.containerId, index),
    address,
    macAddress: containerMacAddress(address),
    gateway: node.gateway,
    subnet: partWith(partsOf(item), address).subnet,
    ...routesBeside(item, address, node.gateway),
    ...ipv6PlaceOn({ item, address }, index === ipv6Default),
    defaultRoute: index === defaultIndex,
    ...(item.internal ? { isInternal: true } : {}),
    mtu: item.mtu ?? node.mtu,
  }));
}

function ipv6PlaceOn(
  { item, address: ipv4 }: Place,
  defaultRoute: boolean,
): Pick<ContainerInterface, 'ipv6'> {
  const { ipv6Subnet = '' } = partWith(partsOf(item), ipv4);
  const address = twinOn(item, ipv4);
  if (address === undefined) return {};
  return { ipv6: { address, subnet: ipv6Subnet, gateway: ipv6Gateway, defaultRoute } };
}

/** Returns routes to the network's other subnets, which are needed if the default route uses another interface. */
export function routesBeside(
  item: NetworkItem,
  address: string,
  gateway: string,
): Pick<ContainerInterface, 'routes'> {
  const parts = partsOf(item);
  const own = partWith(parts, address);
  const others = parts.filter(({ subnet }) => subnet !== own.subnet);
  if (others.length === 0) return {};
  return {
    routes: others.flatMap(({ subnet, ipv6Subnet }) => [
      { destination: subnet, gateway },
      ...(ipv6Subnet === undefined || ipv6Subnet === own.ipv6Subnet
        ? []
        : [{ destination: ipv6Subnet, gateway: ipv6Gateway }]),
    ]),
  };
}

/** Strips IPv6 from the program, for a node without IPv6. Its containers join the networks with IPv4 only. */
export function withoutIpv6(program: NetworkProgram): NetworkProgram {
  const networks = program.networks.map(({ ipv6Subnet: _dropped, moreSubnets, ...rest }) =>
    moreSubnets ? { ...rest, moreSubnets: moreSubnets.map(({ subnet }) => ({ subnet })) } : rest,
  );
  return { ...program, networks };
}
