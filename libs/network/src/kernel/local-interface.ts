/** Computes the interface of a standalone container on a node-local network. Pure. */
import {
  EnxameError,
  invalidArgument,
  isEnxameError,
  type ContainerInterface,
  type NetworkPlace,
} from '#libs/model';
import type { AddressPlan, BridgePlan, LocalInterfaceRequest, LocalNetworkItem } from '../contract.js';
import { isIpv6 } from '../ipv6.js';
import { chooseIpv6Address, ipv6Gateway } from './local-ipv6.js';
import { chooseAddress } from './local-network.js';
import { containerDevice, containerMacAddress } from './names.js';

export interface LocalInterfaceContext {
  tag: string;
  linkLocalGateway: string;
  /** The node's default `bridge` network. */
  bridge: BridgePlan | undefined;
  /** MTU of containers' interfaces. */
  mtu: number;
}

/** Throws with Docker's message if a requested address is invalid or unavailable. */
export function localInterfaceOf(
  request: LocalInterfaceRequest,
  { tag, linkLocalGateway, bridge, mtu }: LocalInterfaceContext,
): ContainerInterface {
  const { network, index = 0 } = request;
  const first = network ?? bridge;
  if (first === undefined) {
    throw new EnxameError(
      'resource-exhausted',
      'no free subnet for this node\'s bridge network (set "bip" or "default-address-pools" in the node\'s configuration)',
    );
  }
  if (network?.isIpv6Only && request.wanted !== undefined)
    throw invalidArgument(
      `no configured subnet contains IP address ${request.wanted}: the network is IPv6-only`,
    );
  const { plan, address } = chooseFrom([first, ...furtherOf(network, 'ipv4')], (each) =>
    chooseAddress(each, request),
  );
  const { subnet, gateway: nodeAddress } = plan;
  const ipv6 = ipv6PlaceOf(request, bridge);
  const macAddress = request.macAddress ?? containerMacAddress(address);
  const isSwitched = network?.bridge?.isSwitched;
  const common = {
    name: `eth${index}`,
    // A bridge port is named after its address, so that it replaces a dead container's port that would still answer ARP
    // for that address.
    hostName: isSwitched
      ? containerDevice(tag, address, 0)
      : containerDevice(tag, request.containerId, index),
    address,
    subnet,
    defaultRoute: index === 0 && network?.internal !== true && !network?.isIpv6Only,
    ...(network?.isIpv6Only ? { isIpv6Only: true as const } : {}),
    ...(network?.internal ? { isInternal: true } : {}),
    ...(network?.bridge === undefined ? {} : { bridge: network.bridge.device }),
    ...(isSwitched ? { isSwitched } : {}),
    ...(ipv6 === undefined ? {} : { ipv6 }),
  };
  if (network?.parent === undefined) {
    const node = nodeAddress ? { nodeAddress } : {};
    return { ...common, macAddress, gateway: linkLocalGateway, ...node, mtu };
  }
  const { device, kind } = network.parent;
  // All ipvlan interfaces share their parent's MAC address.
  const sharesMac = kind.startsWith('ipvlan');
  if (sharesMac && request.macAddress !== undefined)
    throw invalidArgument('ipvlan interfaces do not support custom mac address assignment');
  return {
    ...common,
    ...(sharesMac ? {} : { macAddress }),
    gateway: routerOf(network, nodeAddress),
    mtu: 0,
    parent: { device, kind, nameserver: linkLocalGateway },
  };
}

function ipv6PlaceOf(
  { network, wantedIpv6, index = 0, containerId, taken }: LocalInterfaceRequest,
  bridge: BridgePlan | undefined,
): NetworkPlace | undefined {
  const { ipv6 } = network ?? bridge ?? {};
  if (ipv6 === undefined) {
    if (wantedIpv6 === undefined) return undefined;
    throw invalidArgument(`no configured subnet contains IP address ${wantedIpv6}`);
  }
  const wanted = wantedIpv6 === undefined ? {} : { wanted: wantedIpv6 };
  const { plan, address } = chooseFrom([ipv6, ...furtherOf(network, 'ipv6')], (each) =>
    chooseIpv6Address(each, { containerId, taken, ...wanted }),
  );
  return {
    address,
    subnet: plan.subnet,
    ...(network?.parent === undefined
      ? { gateway: ipv6Gateway, nodeAddress: plan.gateway }
      : { gateway: routerOf(network, plan.gateway) }),
    defaultRoute: index === 0,
  };
}

function furtherOf(network: LocalNetworkItem | undefined, family: 'ipv4' | 'ipv6'): AddressPlan[] {
  return (network?.further ?? []).filter(({ subnet }) => isIpv6(subnet) === (family === 'ipv6'));
}

/** Chooses from the first subnet that contains the requested address, or that has a free one. */
function chooseFrom(
  plans: readonly AddressPlan[],
  choose: (plan: AddressPlan) => string,
): { plan: AddressPlan; address: string } {
  let refusal: unknown;
  for (const plan of plans) {
    try {
      return { plan, address: choose(plan) };
    } catch (error) {
      const mayBeElsewhere =
        isEnxameError(error) && (error.code === 'resource-exhausted' || error.code === 'invalid-argument');
      if (!mayBeElsewhere) throw error;
      refusal = error;
    }
  }
  throw refusal;
}

/** Returns the gateway of a network on a parent device. An internal network has none. */
function routerOf({ internal }: LocalNetworkItem, gateway: string): string {
  return internal ? '' : gateway;
}
