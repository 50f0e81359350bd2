/**
 * The underlay network, in either address family. Container networks and the routes between nodes use IPv4. So if the
 * nodes reach each other over IPv6, each also gets an IPv4 address inside the overlays, derived from its index. Pure.
 */
import type { PeerItem } from '#libs/model';
import { formatIpv4, parseIpv4 } from './ipv4.js';
import { ipv6Contains, isIpv6, parseIpv6, parseIpv6Prefix } from './ipv6.js';

/**
 * 169.254.208.0, to which a node's index is added. The result is link-local up to index 12,287, which suits addresses
 * that only the nodes ever see.
 */
const innerBase = 0xa9fed000;

/**
 * Returns a node's address inside the overlays. It is the next hop of overlay routes to the node, and the source of the
 * node's own packets.
 */
export function innerAddress({ address, index }: Pick<PeerItem, 'address' | 'index'>): string {
  return isIpv6(address) ? formatIpv4(innerBase + index) : address;
}

/** Ethernet 14, IP 20 or 40, UDP 8, VXLAN 8. `address` is a node's underlay address. */
export function overlayOverheadBytes(address: string): number {
  return isIpv6(address) ? 70 : 50;
}

/** IP 20 or 40, UDP 8, WireGuard 32. */
export function encryptionOverheadBytes(address: string): number {
  return isIpv6(address) ? 80 : 60;
}

/** Addresses that cannot identify another machine: unspecified, loopback, link-local and multicast. */
const nowhere = ['::/127', 'fe80::/10', 'ff00::/8'].map((text) => parseIpv6Prefix(text)!);

/**
 * Returns false for an address that this node cannot send to. One such peer must not break the node's whole network.
 */
export function isReachable(address: string, own: string): boolean {
  if (address === own || isIpv6(address) !== isIpv6(own)) return false;
  if (isIpv6(address)) {
    const value = parseIpv6(address);
    return value !== undefined && !nowhere.some((prefix) => ipv6Contains(prefix, value));
  }
  const first = (parseIpv4(address) ?? 0) >>> 24;
  return first !== 0 && first !== 127 && first < 224;
}
