/**
 * The names and numbers of this node's kernel objects. All are derived from the options, so none is lost in a crash.
 */
import { markMask, translatedIndex } from '#libs/model';
import { hashName } from '../hash.js';

/** The tag cannot contain `-`, so no cluster's prefix is a prefix of another's. */
export function overlayPrefix(tag: string): string {
  return `x${tag}-`;
}

/** Name of a network's VXLAN device: `x`, 8 of tag, `-`, and 24 bits in base 36 make 15 characters at most. */
export function overlayDevice(tag: string, vni: number): string {
  return `${overlayPrefix(tag)}${vni.toString(36)}`;
}

/** The WireGuard device that carries all encrypted traffic between nodes. */
export function encryptedDevice(tag: string): string {
  return `w${tag}`;
}

export function containerPrefix(tag: string): string {
  return `e${hashName(tag, 4)}-`;
}

/** Node side of a container's interface, 15 characters. */
export function containerDevice(tag: string, containerId: string, index: number): string {
  return `${containerPrefix(tag)}${hashName(`${containerId}/${index}`, 9)}`;
}

/** Bridges share the prefix of containers' devices, so every rule and setting for those covers them. */
export function bridgePrefix(tag: string): string {
  return `${containerPrefix(tag)}b-`;
}

/** Bridge of a network whose user did not name one, 15 characters. */
export function bridgeDevice(tag: string, networkId: string): string {
  return `${bridgePrefix(tag)}${hashName(networkId, 7)}`;
}

/** The bridges that users named: unlike the others, they need rules of their own. */
export function namedBridges(tag: string, networks: readonly { bridge?: { device: string } }[]): string[] {
  const devices = networks.flatMap(({ bridge }) => bridge?.device ?? []);
  return devices.filter((device) => !device.startsWith(bridgePrefix(tag))).sort();
}

/** The alias that identifies our devices when users have chosen their names. */
export function deviceAlias(tag: string): string {
  return `enxame-${tag}`;
}

/**
 * A locally administered address. All overlay devices of a node share it, so that a frame's source address identifies
 * the node.
 */
export function nodeMacAddress(nodeIndex: number): string {
  const byte = (value: number): string => (value & 255).toString(16).padStart(2, '0');
  return `02:65:6e:78:${byte(nodeIndex >>> 8)}:${byte(nodeIndex)}`;
}

/**
 * MAC address of a container's interface. It follows from the IP address, as Docker's does, so that no two on a network
 * share one.
 */
export function containerMacAddress(address: string): string {
  const bytes = address.split('.').map((part) => Number(part).toString(16).padStart(2, '0'));
  return `02:42:${bytes.join(':')}`;
}

/** Firewall mark, and number of the routing table, of connections that came in through the node of this index. */
export function peerMark(markBase: number, nodeIndex: number): number {
  return (markBase | nodeIndex) >>> 0;
}

/** Distinguishes the marks of links and encrypted networks from the others. */
const encryptedBit = 0x40000000;

/** Returns the routing table for replies from encrypted networks on connections with this peer mark. */
export function encryptedTable(mark: number): number {
  return (mark ^ encryptedBit) >>> 0;
}

/** Returns the bits shared by all marks that this node's routing rules match. */
export function commonMark(markBase: number): { mark: number; mask: number } {
  const mask = (markMask(markBase) & ~encryptedBit) >>> 0;
  return { mark: (markBase & mask) >>> 0, mask };
}

/**
 * Returns the firewall marks for connections between the nodes' own programs: `link` with encryption, and `plain`
 * without. `link` is also the number of the links' routing table. `plain` also marks connections from outside clients
 * whose address is in a container network. Both use reserved node indexes, so they never equal a peer's mark.
 */
export function linkMarks(markBase: number): { link: number; plain: number } {
  return { link: encryptedTable(markBase), plain: encryptedTable(markBase | translatedIndex) };
}

/**
 * Returns this node's routing rule priorities. In order, between the kernel's local and main rules:
 * - `own`: locally generated packets jump to `overlay`.
 * - `unmarked`: other packets without one of the node's marks jump to `passed`.
 * - `overlay`: exceptions that must precede `marks`.
 * - `marks`: lookups in the node's own routing tables.
 * `last` follows main and default, for packets that would otherwise have no route.
 */
export function rulePriorities(
  markBase: number,
): Record<'own' | 'unmarked' | 'overlay' | 'marks' | 'passed' | 'last', number> {
  const overlay = 1000 + ((markBase >>> 12) % 15_000) * 2;
  return {
    own: overlay - 2,
    unmarked: overlay - 1,
    overlay,
    marks: overlay + 1,
    passed: overlay + 2,
    last: overlay + 40_000,
  };
}

/** The metric that identifies this node's unreachable routes and local routes. The low bits of a mark base are zero. */
export function unreachableMetric(markBase: number): number {
  return (markBase | 1) >>> 0;
}

/**
 * The mark on the sockets with which `enxame-ports` serves IPv6 clients, so that firewalls can accept their packets.
 * native/ports.h has the same number. It is below every node's own marks.
 */
export const ipv6PortsMark = '0x0de00006';
