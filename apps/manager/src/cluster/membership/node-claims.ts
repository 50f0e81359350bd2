/**
 * Validates the network details that a node reports when it joins and in every session. Other nodes put these values
 * into their routes, firewall and WireGuard configuration, so a wrong value breaks those nodes, not the sender. Pure.
 */
import {
  canLink,
  EnxameError,
  invalidArgument,
  isLinkEncrypted,
  isPublicAddress,
  trafficEncryptionOf,
  type ClusterView,
  type Linked,
  type Node,
  type NodeId,
} from '#libs/model';
import { BlockList, isIP, SocketAddress } from 'node:net';

type Place = Pick<Node['status'], 'address' | 'dataPathAddress' | 'site' | 'linkKey'>;

const notUnicast = new BlockList();
notUnicast.addSubnet('0.0.0.0', 8);
notUnicast.addSubnet('224.0.0.0', 4);
notUnicast.addAddress('255.255.255.255');
notUnicast.addAddress('::', 'ipv6');
notUnicast.addSubnet('ff00::', 8, 'ipv6');

const familyOf = (address: string): 'ipv4' | 'ipv6' => (isIP(address) === 6 ? 'ipv6' : 'ipv4');

export function checkAddress(field: string, address: string): void {
  // Node.js accepts a zone (`fe80::1%eth0`), which means nothing on other machines.
  if (isIP(address) === 0 || address.includes('%')) throw invalid(field, 'must be an IP address');
  if (notUnicast.check(address, familyOf(address)))
    throw invalid(field, `${address} is not a unicast address`);
}

export function checkPort(field: string, port: number): void {
  if (port < 1 || port > 65_535) throw invalid(field, 'must be a port from 1 to 65535');
}

/** 32 bytes in canonical base64: `wg` refuses anything else. */
export function checkLinkKey(key: string): void {
  if (!/^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/.test(key))
    throw invalid('link_key', 'must be a WireGuard public key');
}

/** Overlays use the smallest MTU of all nodes. No network that carries a cluster has less than this. */
export const mtuMin = 1_000;

function invalid(field: string, rule: string): EnxameError {
  return invalidArgument(`${field}: ${rule}`);
}

/** Normalizes an address, because an IPv6 address can be written in many ways. */
function canonical(address: string): string {
  return address.includes(':') ? new SocketAddress({ address, family: 'ipv6' }).address : address;
}

function addressesOf({ address, dataPathAddress }: Place): string[] {
  return (dataPathAddress === undefined ? [address] : [address, dataPathAddress]).map(canonical);
}

/**
 * Yields the other nodes that are not down. Skips those at `ownAddress`, which are earlier records of the connecting
 * machine.
 */
function* othersOf(view: Pick<ClusterView, 'nodes'>, nodeId: NodeId, ownAddress: string | undefined) {
  for (const node of view.nodes.all()) {
    const { state, address } = node.status;
    if (node.id !== nodeId && state !== 'down' && address !== ownAddress) yield node;
  }
}

export interface Claimant {
  nodeId: NodeId;
  /** The source address of the node's connection. */
  remote: string;
}

/**
 * Throws `conflict` if the node claims an address of another live node. A connection from an address proves that the
 * node owns it.
 */
export function requireOwnAddresses(
  view: Pick<ClusterView, 'nodes'>,
  { nodeId, remote }: Claimant,
  place: Place,
): void {
  const known = view.nodes.get(nodeId)?.status;
  const accepted = [remote, ...(known === undefined ? [] : addressesOf(known))];
  const claimed = addressesOf(place).filter((address) => !accepted.includes(address));
  if (claimed.length === 0) return;
  for (const { id, status, description } of othersOf(
    view,
    nodeId,
    place.address === remote ? remote : undefined,
  )) {
    // Private addresses repeat behind different routers.
    if (place.site !== undefined && status.site !== undefined && place.site !== status.site) continue;
    const taken = addressesOf(status).find((address) => claimed.includes(address));
    if (taken === undefined) continue;
    throw new EnxameError(
      'conflict',
      `address ${taken} belongs to node ${description.hostname} (${id}): advertise another address, or remove that node if it is gone`,
    );
  }
}

/**
 * True if another live node has this key. WireGuard tells peers apart by their keys, so the two would get each other's
 * traffic.
 */
export function isLinkKeyTaken(
  view: Pick<ClusterView, 'nodes'>,
  { nodeId, remote }: Claimant,
  linkKey: string,
): boolean {
  if (view.nodes.get(nodeId)?.status.linkKey === linkKey) return false;
  for (const { status } of othersOf(view, nodeId, remote)) if (status.linkKey === linkKey) return true;
  return false;
}

/** With `auto`, throws if the new node and another would talk in clear text over a public address. */
export function requireEncryptedLinks(view: ClusterView, hostname: string, joining: Linked): void {
  if (trafficEncryptionOf(view.cluster) !== 'auto') return;
  for (const { description, status } of view.nodes.all()) {
    if (status.state === 'down' || ![joining, status].some(({ address }) => isPublicAddress(address)))
      continue;
    if (isLinkEncrypted(joining, status)) continue;
    throw new EnxameError(
      'failed-precondition',
      `${hostname} and ${description.hostname} would talk unencrypted over a public address, because ${canLink(joining) ? description.hostname : hostname} lacks WireGuard. ` +
        'Install wireguard-tools and the kernel module there, and restart enxame. To allow clear text, run "enxame up --encryption off localhost" on a manager',
    );
  }
}
