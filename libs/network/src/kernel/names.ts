/** Names and numbers of this node's kernel objects. All of them follow from the options, so a crash loses none. */
import { markMask, translatedIndex } from '#libs/model';
import { hashName } from '../hash.js';

/** `-` ends the tag, which cannot contain one: no cluster's prefix begins another's. */
export function overlayPrefix(tag: string): string {
  return `x${tag}-`;
}

/** Name of a network's VXLAN device: `x`, 8 of tag, `-`, and 24 bits in base 36 make 15 characters at most. */
export function overlayDevice(tag: string, vni: number): string {
  return `${overlayPrefix(tag)}${vni.toString(36)}`;
}

/** Below the overlay devices of encrypted networks. */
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

/** Marks devices whose names are their users' choice. */
export function deviceAlias(tag: string): string {
  return `enxame-${tag}`;
}

/** Locally administered; the same on all overlay devices of a node, so that a frame's sender names its node. */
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

/** Tells marks of links and of encrypted networks from the others. */
const encryptedBit = 0x40000000;

/** Number of the routing table of the same connections, for what encrypted networks answer. */
export function encryptedTable(mark: number): number {
  return (mark ^ encryptedBit) >>> 0;
}

/** What all marks have in common that a rule of this node asks for. */
export function commonMark(markBase: number): { mark: number; mask: number } {
  const mask = (markMask(markBase) & ~encryptedBit) >>> 0;
  return { mark: (markBase & mask) >>> 0, mask };
}

/**
 * Marks of connections between the nodes' own programs: by an encrypted link, and without. The first is also the number of the
 * routing table that leads to the links. The second also marks connections
 * from outside clients that have an address of a container network. No peer has these indexes.
 */
export function linkMarks(markBase: number): { link: number; plain: number } {
  return { link: encryptedTable(markBase), plain: encryptedTable(markBase | translatedIndex) };
}

/**
 * Rule priorities of this node's own: the overlay's exception first, then whatever looks into other tables, both between local
 * and main. `last` is after main and default, where the kernel would find no route. `own` and `unmarked` packets are told apart
 * before them, and `passed` is where the latter go on.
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

/** Metric of this node's routes to nowhere and to itself, by which it knows them again. The low bits of a mark base are zero. */
export function unreachableMetric(markBase: number): number {
  return (markBase | 1) >>> 0;
}

/**
 * Mark of the sockets by which `enxame-ports` answers IPv6 clients (native/ports.h has the same number): firewalls let through what comes
 * for them. Below every node's own marks.
 */
export const ipv6PortsMark = '0x0de00006';
