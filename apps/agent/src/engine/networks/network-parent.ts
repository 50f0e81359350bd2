/**
 * Chooses the node device for a network: its parent interface or its bridge, which may exist already or have to be
 * created.
 */
import { EnxameError, invalidArgument } from '#libs/model';
import type { LocalNetworkItem, NetworkBridge, NetworkParent } from '#libs/network';
import type { BridgeOptions, ParentOptions } from './network-options.js';

const vlanIdMax = 4_094;

export interface ParentContext {
  /** Id of the network that the device is for. */
  networkId: string;
  networks: readonly (LocalNetworkItem & { name: string })[];
  hasDevice(name: string): boolean;
}

/** Throws if another network uses the device, or if the device does not exist and cannot be created. */
export function parentOf({ device, kind }: ParentOptions, context: ParentContext): NetworkParent {
  if (device === undefined) return { device: `dm-${context.networkId.slice(0, 12)}`, kind, made: {} };
  if (device === 'lo')
    throw invalidArgument(`loopback interface is not a valid ${kind.split(' ')[0]} parent link`);
  const user = context.networks.find(({ parent }) => parent?.device === device);
  if (user !== undefined)
    throw new EnxameError('forbidden', `network ${user.name} is already using parent interface ${device}`);
  if (context.hasDevice(device)) return { device, kind };
  const [, of = '', number = ''] = /^(.+)\.(\d{1,4})$/.exec(device) ?? [];
  if (of === '' || Number(number) < 1 || Number(number) > vlanIdMax)
    throw invalidArgument(`invalid subinterface vlan name ${device}, example formatting is eth0.10`);
  if (!context.hasDevice(of)) throw invalidArgument(`failed to find master interface ${of} on this node`);
  return { device, kind, made: { vlan: { of, id: Number(number) } } };
}

interface BridgeContext extends Omit<ParentContext, 'networkId'> {
  hasIpv6: boolean;
  /**
   * The name that the node would give the bridge device. Undefined if the network must be routed instead of bridged.
   */
  ownDevice: string | undefined;
}

/**
 * Returns the bridge device for a new `bridge` network, or undefined if the network is routed and its options name no
 * device. A network with `enable_icc=false` is routed, so that the node's firewall sees all of its traffic. Throws if
 * another network has the device.
 */
export function bridgeOf(
  { device, isClosed }: Pick<BridgeOptions, 'device' | 'isClosed'>,
  { networks, hasDevice, hasIpv6, ownDevice }: BridgeContext,
): NetworkBridge | undefined {
  const isSwitched = ownDevice !== undefined && !isClosed;
  if (device === undefined) return isSwitched ? { device: ownDevice, isMade: true, isSwitched } : undefined;
  const user = networks.find(({ bridge }) => bridge?.device === device);
  if (user !== undefined)
    throw new EnxameError(
      'forbidden',
      `cannot create network with bridge name ${device}: conflicts with network ${user.id} (${user.name}): networks have same bridge name`,
    );
  const isMade = !hasDevice(device);
  if (!isMade && hasIpv6)
    throw new EnxameError(
      'not-implemented',
      `IPv6 on an existing bridge (com.docker.network.bridge.name=${device}) is not available in this version: create the network without IPv6, or choose an unused bridge name`,
    );
  return { device, isMade, ...(isSwitched ? { isSwitched } : {}) };
}

/**
 * Throws if the parent device is still missing after the network was applied, which means that the kernel lacks VLAN
 * support.
 */
export function requireParent({ parent }: LocalNetworkItem, hasDevice: (name: string) => boolean): void {
  if (parent === undefined || parent.kind === 'moved' || hasDevice(parent.device)) return;
  throw new EnxameError(
    'internal',
    `failed to create the interface ${parent.device}: VLANs need the kernel module 8021q on this node`,
  );
}
