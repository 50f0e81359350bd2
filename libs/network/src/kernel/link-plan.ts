/** What of a node's traffic with the others goes by encrypted links, and their configuration for `wg`. Pure. */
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

/** Ways through routers that translate addresses are forgotten after 30 seconds of silence. */
const keepaliveSeconds = 25;
/** WireGuard agrees on new session keys every two minutes. A peer without them for longer is not there. */
const sessionSecondsMax = 180;

/** Both halves as WireGuard writes them, in base64. */
export interface LinkKey {
  privateKey: string;
  publicKey: string;
}

/** Nodes to which every packet goes encrypted, of whichever network it is. */
export function linkedNodes({ self, peers, settings }: NetworkProgram): ReadonlySet<string> {
  const own = peers.find(({ id }) => id === self);
  if (own === undefined) return new Set();
  const isLinked = (peer: PeerItem): boolean =>
    settings.encryptsAllLinks === true
      ? canLink(own) && canLink(peer)
      : settings.encryptsPublicLinks === true && isLinkEncrypted(own, peer);
  return new Set(peers.filter((peer) => peer.id !== self && isLinked(peer)).map(({ id }) => id));
}

/** Nodes that this one reaches through the cluster's relay alone, since each is behind a router of its own. */
function relayedPeers({ self, peers, settings }: NetworkProgram): readonly PeerItem[] {
  const own = peers.find(({ id }) => id === self);
  const hasRelay = peers.some(({ id }) => id === settings.relay && id !== self);
  return own !== undefined && hasRelay ? peers.filter((peer) => peer.id !== self && areApart(own, peer)) : [];
}

/** The firewall's view of the device: packets for this port come by it. Undefined while it is not there. */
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
 * `reached`: public keys of nodes that answer where they are now. Behind a router that is another place than they know
 * themselves, so it stays.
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
    // One behind a router calls by itself: its own address is somebody else's here.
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

/** Nodes whose own programs are reached by links, too. With IPv6 these carry overlays alone. */
export function nodesByLinks(program: NetworkProgram): PeerItem[] {
  const linked = linkedNodes(program);
  return program.peers.filter((peer) => linked.has(peer.id) && !reachedAt(peer).some(isIpv6));
}

function reachedAt({ address, advertisedAddress = address }: PeerItem): string[] {
  return [address, advertisedAddress];
}

/** Where the other nodes' own programs are that this one calls by links: `address . port`, as nft writes it. */
export function portsByLinks(program: NetworkProgram): string[] {
  return nodesByLinks(program).flatMap(({ address, advertisedAddress = address, linkPort, managerPort }) =>
    [linkPort, managerPort].flatMap((port) => (port === undefined ? [] : `${advertisedAddress} . ${port}`)),
  );
}

/**
 * TCP ports of `own` that have to be open beside the links' UDP port. New nodes come to a manager's first port; a node that is
 * alone still waits for all of them.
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

/** Encrypted packets have less room. `mtu`: of the others. */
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

/** UDP ports at which the others reach this node: that of the overlay, of its encrypted links, or both. */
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

/** For the program as the managers sent it. */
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
