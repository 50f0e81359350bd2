/**
 * An unresolved network is one that does not exist when a container is created. The container's start resolves it, or
 * fails.
 */
import { interfaceIndexOf, type ContainerInterface } from '#libs/model';
import { placeOf, type AttachRequest } from './container-interfaces.js';

/**
 * Returns a placeholder interface that stores the request until its network exists. `gateway` is the node's address
 * until then.
 */
export function unresolvedInterface(
  request: AttachRequest,
  index: number,
  gateway: string,
): ContainerInterface {
  const {
    address = '',
    ipv6Address,
    linkLocalAddresses,
    macAddress,
    gatewayPriority,
    driverOptions,
  } = request;
  const nowhere = { gateway, subnet: '', defaultRoute: false };
  return {
    name: `eth${index}`,
    hostName: '',
    mtu: 0,
    address,
    ...nowhere,
    ...(ipv6Address === undefined ? {} : { ipv6: { address: ipv6Address, ...nowhere } }),
    ...(linkLocalAddresses === undefined ? {} : { linkLocalAddresses }),
    ...(macAddress === undefined ? {} : { macAddress }),
    ...(gatewayPriority === undefined ? {} : { gatewayPriority }),
    ...(driverOptions === undefined ? {} : { driverOptions }),
    network: placeOf(request, { id: '', name: request.network }),
  };
}

/** Recovers the request that was passed to `unresolvedInterface`. */
export function requestOfUnresolved(link: ContainerInterface): { request: AttachRequest; index: number } {
  const { network, address, ipv6, linkLocalAddresses, macAddress, gatewayPriority, driverOptions } = link;
  const { name = '', aliases = [], links } = network ?? {};
  return {
    index: interfaceIndexOf(link),
    request: {
      network: name,
      aliases,
      ...(links === undefined ? {} : { links }),
      ...(address === '' ? {} : { address }),
      ...(ipv6 === undefined ? {} : { ipv6Address: ipv6.address }),
      ...(linkLocalAddresses === undefined ? {} : { linkLocalAddresses }),
      ...(macAddress === undefined ? {} : { macAddress }),
      ...(gatewayPriority === undefined ? {} : { gatewayPriority }),
      ...(driverOptions === undefined ? {} : { driverOptions }),
    },
  };
}
