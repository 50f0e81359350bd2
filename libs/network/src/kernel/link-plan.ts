/** Decides which traffic between nodes uses encrypted links, and generates their `wg` configuration. Pure. */
import {
  areApart,
  canLink,
  isLinkEncrypted,
  isPublicAddress,
  joinHostPort,
  warningEndings,
  type PeerItem,
} from '#libs/model';
import type { EncryptedTraffic, NetworkProgram, NodePort } from '../contract.js';
import { isIpv6 } from '../ipv6.js';
import { encryptionOverheadBytes } from '../underlay.js';

/** NAT routers forget a mapping after 30 seconds of silence. */
const keepaliveSeconds = 25;
/** WireGuard negotiates new session keys every two minutes. A peer without a handshake for this long is unreachable. */
const sessionSecondsMax = 180;

/** A key pair in base64, as WireGuard writes it. */
export interface LinkKey {
  privateKey: string;
  publicKey: string;
}

/** Returns the nodes to which the packets of all networks are sent encrypted. */
export function linkedNodes({ self, peers, settings }: NetworkProgram): ReadonlySet<string> {
  const own = peers.find(({ id }) => id === self);
  if (own === undefined) return new Set();
  const isLinked = (peer: PeerItem): boolean =>
    settings.encryptsAllLinks === true
      ? canLink(own) && canLink(peer)
      : settings.encryptsPublicLinks === true && isLinkEncrypted(own, peer);
  return new Set(peers.filter((peer) => peer.id !== self && isLinked(peer)).map(({ id }) => id));
}

/**
 * Returns the nodes that this one can reach only through the cluster's relay, because the two are behind different NAT
 * routers.
 */
function relayedPeers({ self, peers, settings }: NetworkProgram): readonly PeerItem[] {
  const own = peers.find(({ id }) => id === self);
  const hasRelay = peers.some(({ id }) => id === settings.relay && id !== self);
  return own !== undefined && hasRelay ? peers.filter((peer) => peer.id !== self && areApart(own, peer)) : [];
}

/**
 * Returns the link device and the ports that the firewall must accept on it. Undefined if the device does not exist.
 */
export function linksOf(
  device: string | undefined,
  program: NetworkProgram | undefined,
): { device: string; port: number; tcpPorts: number[] } | undefined {
  if (device === undefined || program === undefined) return undefined;
  const own = program.peers.find(({ id }) => id === program.self);
  const tcpPorts =
    linkedNodes(program).size === 0 ? [] : [own?.linkPort ?? [], own?.managerPort ?? []].flat();
  return { device, port: program.settings.dataPathPort, tcpPorts };
}

export function needsLinks(program: NetworkProgram): boolean {
  return program.networks.some(({ encrypted }) => encrypted) || linkedNodes(program).size > 0;
}

/**
 * Returns the `wg` configuration. `reached` holds the public keys of nodes with a recent handshake. Their current
 * endpoint is kept, because behind NAT it differs from the address that they report.
 */
export function linkConfiguration(
  program: NetworkProgram,
  { privateKey }: LinkKey,
  reached: ReadonlySet<string> = new Set(),
): string {
  const { self, peers, networks } = program;
  const own = peers.find(({ id }) => id === self);
  const linked = linkedNodes(program);
  const isForAll = networks.some(({ encrypted }) => encrypted);
  const relayed = relayedPeers(program).filter(({ id }) => isForAll || linked.has(id));
  const others = peers.flatMap((peer) => {
    const { id, address, linkKey, linkPort } = peer;
    if (id === self || linkKey === undefined || linkPort === undefined) return [];
    if (!(isForAll || linked.has(id)) || relayed.includes(peer)) return [];
    // Peers are told apart by the addresses that their packets come from.
    const from = [peer, ...(id === program.settings.relay ? relayed : [])].flatMap(addressesOf);
    // Set no endpoint for a peer behind another NAT router: its private address means a different host here, so the
    // peer must initiate the connection.
    const isKnown = reached.has(linkKey) || (peer.site !== undefined && peer.site !== own?.site);
    return [
      '[Peer]',
      `PublicKey = ${linkKey}`,
      `AllowedIPs = ${from.map((each) => `${each}/${isIpv6(each) ? 128 : 32}`).join(', ')}`,
      ...(isKnown ? [] : [`Endpoint = ${joinHostPort(address, linkPort)}`]),
      `PersistentKeepalive = ${keepaliveSeconds}`,
    ];
  });
  const port = own?.linkPort === undefined ? [] : [`ListenPort = ${own.linkPort}`];
  return `${['[Interface]', `PrivateKey = ${privateKey}`, ...port, ...others].join('\n')}\n`;
}

function addressesOf({ address, advertisedAddress = address }: PeerItem): string[] {
  return isIpv6(address) === isIpv6(advertisedAddress)
    ? [...new Set([address, advertisedAddress])]
    : [address];
}

/**
 * Returns the nodes whose agents and managers are also reached over links. With IPv6, links carry only overlay traffic.
 */
export function nodesByLinks(program: NetworkProgram): PeerItem[] {
  const linked = linkedNodes(program);
  return program.peers.filter((peer) => linked.has(peer.id) && !reachedAt(peer).some(isIpv6));
}

function reachedAt({ address, advertisedAddress = address }: PeerItem): string[] {
  return [address, advertisedAddress];
}

/** Returns the agent and manager ports of other nodes that are reached over links, in nft's `address . port` form. */
export function portsByLinks(program: NetworkProgram): string[] {
  return nodesByLinks(program).flatMap(({ address, advertisedAddress = address, linkPort, managerPort }) =>
    [linkPort, managerPort].flatMap((port) => (port === undefined ? [] : `${advertisedAddress} . ${port}`)),
  );
}

/**
 * Returns the TCP ports in `own` that must be open in addition to the links' UDP port: none if all other nodes use
 * links. A node that is alone needs them all, because new nodes join through a manager's first port.
 */
export function tcpPortsBesideLinks(program: NetworkProgram, own: readonly number[]): readonly number[] {
  const others = program.peers.filter(({ id }) => id !== program.self);
  return others.length > 0 && nodesByLinks(program).length === others.length ? [] : own;
}

/** `listing`: what `wg show DEVICE latest-handshakes` prints. */
export function reachedIn(listing: string, nowMs: number): ReadonlySet<string> {
  const peers = listing.split('\n').map((line) => line.split('\t'));
  const isRecent = (seconds: string | undefined): boolean =>
    nowMs / 1000 - Number(seconds ?? 0) < sessionSecondsMax;
  return new Set(peers.flatMap(([key, seconds]) => (key && isRecent(seconds) ? key : [])));
}

/** `listing`: what `wg show DEVICE transfer` prints. */
export function receivedIn(listing: string): number {
  return listing.split('\n').reduce((sum, line) => sum + Number(line.split('\t')[1] ?? 0), 0);
}

/** Lowers the networks' MTUs to leave room for encryption. `mtu` is the MTU without encryption. */
export function withRoomForEncryption(program: NetworkProgram, mtu: number): NetworkProgram {
  if (!needsLinks(program)) return program;
  const own = program.peers.find(({ id }) => id === program.self);
  const largest = mtu - encryptionOverheadBytes(own?.address ?? '');
  // Any network's packets may go to a node with an encrypted link.
  const isForAll = linkedNodes(program).size > 0;
  const networks = program.networks.map((network) =>
    isForAll || network.encrypted ? { ...network, mtu: Math.min(network.mtu ?? largest, largest) } : network,
  );
  return { ...program, networks };
}

/**
 * Returns the UDP ports on which other nodes reach this one: the overlay's port, the encrypted links' port, or both.
 */
export function udpPorts(program: NetworkProgram): NodePort[] {
  const { networks, peers, self, settings } = program;
  const linked = linkedNodes(program);
  const others = peers.filter(({ id }) => id !== self);
  const isPlain =
    others.length === 0
      ? !networks.some(({ encrypted }) => encrypted)
      : networks.some(({ encrypted }) => !encrypted) && others.some(({ id }) => !linked.has(id));
  const linkPort = peers.find(({ id }) => id === self)?.linkPort;
  return [
    ...(isPlain ? [settings.dataPathPort] : []),
    ...(needsLinks(program) && linkPort !== undefined ? [linkPort] : []),
  ].map((port) => ({ protocol: 'udp', port }));
}

const lacking = warningEndings.noWireGuard;

/** Describes which traffic is encrypted. Pass the whole program, including the networks that this node refused. */
export function encryptedTraffic(program: NetworkProgram): EncryptedTraffic {
  const { self, peers, networks, settings } = program;
  const own = peers.find(({ id }) => id === self);
  const others = peers.filter(({ id }) => id !== self);
  const encrypted = networks.filter((network) => network.encrypted).map(({ name }) => name);
  if (own === undefined || own.linkKey === undefined) {
    const isPlain =
      settings.encryptsPublicLinks === true &&
      [own, ...others].some((peer) => peer !== undefined && isPublicAddress(peer.address));
    return {
      warnings: [
        ...(encrypted.length > 0
          ? [
              `WARNING: this node cannot join the encrypted networks ${encrypted.join(', ')}: this node has ${lacking}`,
            ]
          : []),
        ...(isPlain && others.length > 0
          ? [
              `WARNING: traffic between this node and public addresses is not encrypted: this node has ${lacking}`,
            ]
          : []),
      ],
    };
  }
  const linked = linkedNodes(program);
  if (networks.length > 0 && encrypted.length === networks.length)
    return { what: 'all traffic between nodes', warnings: [] };
  const what = [
    ...(linked.size > 0 ? [`traffic with ${linked.size} of ${others.length} nodes`] : []),
    ...(encrypted.length > 0 ? ['networks created with --opt encrypted'] : []),
  ].join(' and ');
  return { ...(what === '' ? {} : { what }), warnings: [] };
}
