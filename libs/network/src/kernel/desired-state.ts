/** A network program as kernel objects: devices, neighbours, forwarding entries, routes and rules. Pure. */
import { containerTable, type NetworkItem, type PeerItem } from '#libs/model';
import { isIpv6 } from '../ipv6.js';
import { nodeLinkAddress, twinAddress, twinBlock } from '../overlay-ipv6.js';
import { partsOf } from '../subnet-parts.js';
import { innerAddress, isReachable } from '../underlay.js';
import type { AddressPlan, LocalNetworkItem, MadeDevice, NetworkProgram } from '../contract.js';
import { ipv6Gateway } from './local-ipv6.js';
import {
  containerMacAddress,
  encryptedDevice,
  encryptedTable,
  linkMarks,
  nodeMacAddress,
  unreachableMetric,
  overlayDevice,
  peerMark,
  rulePriorities,
} from './names.js';
import {
  encryptedReplyRule,
  lastRule,
  markRule,
  outsideReplyRule,
  ownPacketsRule,
  passingRules,
  peerPlace,
} from './routing-rules.js';

export interface OverlayDevice {
  vni: number;
  port: number;
  localAddress: string;
  macAddress: string;
  mtu: number;
  /** If set, the overlay's packets leave only through this device. */
  below?: string;
}

/** Kernel objects by name, with their settings. */
export interface KernelState {
  devices: Map<string, OverlayDevice>;
  /** Devices created for the networks attached to them. For those from an earlier run, only the name is known. */
  parents: Map<string, MadeDevice>;
  /** `<device> <address>` to MAC address. */
  neighbours: Map<string, string>;
  /** `<device> <MAC address>` to underlay address. */
  forwarding: Map<string, string>;
  /** `<table> <destination>` to the rest of the route; the destination may begin with the route's type. */
  routes: Map<string, string>;
  /** Whole rules, `<priority> <selector> lookup <table>`. */
  rules: Set<string>;
}

export function emptyKernelState(): KernelState {
  return {
    devices: new Map(),
    parents: new Map(),
    neighbours: new Map(),
    forwarding: new Map(),
    routes: new Map(),
    rules: new Set(),
  };
}

/** Maps individually routed addresses to their nodes. An address may stay here while no endpoint has it. */
export type SingleRoutes = ReadonlyMap<string, string>;

export interface DesiredStateOptions {
  tag: string;
  markBase: number;
  address: string;
  /** MTU of the overlay devices. */
  mtu: number;
  /** Networks that only this node has. */
  local: readonly LocalNetworkItem[];
  /** The node's `bridge`, and its own address there. */
  bridgeSubnet?: string | undefined;
  bridgeAddress?: string | undefined;
  bridgeIpv6?: Pick<AddressPlan, 'subnet' | 'gateway'> | undefined;
  /**
   * By network ID: the node of each address that needs its own route, because it lies in none of that node's address
   * blocks.
   */
  singleRoutes: ReadonlyMap<string, SingleRoutes>;
  /** The nodes to which the packets of all networks are sent encrypted. */
  linked?: ReadonlySet<string>;
  /** Container subnets that overlap addresses of the machine itself or of hosts behind its routers. */
  overlapping?: ReadonlySet<string>;
}

export function unreachableKey(block: string, table: number | string = 'main'): string {
  return `${table} unreachable ${block}`;
}

export function unreachableRoute(markBase: number): string {
  return `metric ${unreachableMetric(markBase)}`;
}

export function ownAddressKey(address: string): string {
  return `local local ${address}`;
}

export function ownAddressRoute(markBase: number): string {
  return `dev lo metric ${unreachableMetric(markBase)}`;
}

/** Returns the peers that have addresses on the network. */
function peersOn(
  network: NetworkItem,
  peersById: ReadonlyMap<string, PeerItem>,
  { singleRoutes }: DesiredStateOptions,
): PeerItem[] {
  const ids = new Set([...Object.keys(network.blocks), ...(singleRoutes.get(network.id)?.values() ?? [])]);
  return [...ids].flatMap((id) => peersById.get(id) ?? []);
}

function addNetwork(
  state: KernelState,
  network: NetworkItem,
  peers: readonly PeerItem[],
  { program, own }: { program: NetworkProgram; own: PeerItem | undefined },
  options: DesiredStateOptions,
): void {
  const device = overlayDevice(options.tag, network.vni);
  const source = innerAddress({ address: options.address, index: own?.index ?? 0 });
  state.devices.set(device, {
    vni: network.vni,
    port: program.settings.dataPathPort,
    localAddress: options.address,
    macAddress: nodeMacAddress(own?.index ?? 0),
    mtu: network.mtu ?? options.mtu,
    ...(network.encrypted ? { below: encryptedDevice(options.tag) } : {}),
  });
  const table = containerTable(options.markBase);
  // Unassigned addresses are routed to this device, which has no neighbour for them, and never to the default route.
  // The route also lets the node itself reach virtual addresses, whose packets need a route before they are translated.
  state.routes.set(`${table} ${network.subnet}`, `dev ${device} scope link src ${source}`);
  // Refuse packets to containers that are gone, so that their senders need not wait for an answer.
  for (const block of network.blocks[program.self] ?? []) {
    state.routes.set(unreachableKey(block, table), unreachableRoute(options.markBase));
  }
  for (const peer of peers) {
    const macAddress = nodeMacAddress(peer.index);
    state.neighbours.set(`${device} ${innerAddress(peer)}`, macAddress);
    // To encrypt, name the WireGuard device in the forwarding entry. Otherwise VXLAN follows the routing table, even if
    // it is bound to that device.
    const way =
      network.encrypted || options.linked?.has(peer.id) ? ` via ${encryptedDevice(options.tag)}` : '';
    state.forwarding.set(`${device} ${macAddress}`, `${peer.address}${way}`);
    for (const block of network.blocks[peer.id] ?? []) {
      state.routes.set(`${table} ${block}`, `via ${innerAddress(peer)} dev ${device} onlink src ${source}`);
    }
  }
  const peersById = new Map(peers.map((peer) => [peer.id as string, peer]));
  for (const [address, nodeId] of options.singleRoutes.get(network.id) ?? []) {
    const peer = peersById.get(nodeId);
    if (peer)
      state.routes.set(`${table} ${address}`, `via ${innerAddress(peer)} dev ${device} onlink src ${source}`);
  }
}

/**
 * Adds the same routes for the network's IPv6 addresses, in the main table. Packets to unassigned addresses are
 * rejected immediately.
 */
function addIpv6(
  state: KernelState,
  network: NetworkItem,
  peers: readonly PeerItem[],
  { tag, markBase, singleRoutes }: DesiredStateOptions,
): void {
  if (network.ipv6Subnet === undefined) return;
  const device = overlayDevice(tag, network.vni);
  state.routes.set(unreachableKey(network.ipv6Subnet), unreachableRoute(markBase));
  const singles = [...(singleRoutes.get(network.id) ?? [])];
  for (const peer of peers) {
    const gateway = nodeLinkAddress(peer.index);
    state.neighbours.set(`${device} ${gateway}`, nodeMacAddress(peer.index));
    const blocks = (network.blocks[peer.id] ?? []).map((block) => twinBlock(network, block));
    const own = singles.filter(([, nodeId]) => nodeId === peer.id);
    for (const to of [...blocks, ...own.map(([address]) => twinAddress(network, address))])
      if (to !== undefined) state.routes.set(`main ${to}`, `via ${gateway} dev ${device}`);
  }
}

/** Kernel state for networks that only this node has. */
export function desiredLocalState(
  networks: readonly LocalNetworkItem[],
  markBase: number,
  overlapping: ReadonlySet<string>,
): KernelState {
  const state = emptyKernelState();
  for (const network of networks) addLocalNetwork(state, network, markBase, overlapping);
  return state;
}

function addLocalNetwork(
  state: KernelState,
  network: LocalNetworkItem,
  markBase: number,
  overlapping: ReadonlySet<string>,
): void {
  const { parent, ipv6, bridge } = network;
  if (parent !== undefined) {
    if (parent.made !== undefined) state.parents.set(parent.device, parent.made);
    return;
  }
  const plans = ipv6 === undefined ? [network] : [network, ipv6];
  if (bridge?.isMade === true) {
    const own = plans.map(({ gateway }) => `${gateway}/${isIpv6(gateway) ? 128 : 32}`);
    const forNeighbours = ipv6 === undefined ? [] : [`${ipv6Gateway}/64`];
    // Use a fixed MAC address. The kernel's choice would change as ports come and go, and containers cache it.
    const macAddress = containerMacAddress(network.gateway);
    state.parents.set(bridge.device, { bridge: { macAddress, addresses: [...own, ...forNeighbours] } });
  }
  // Route the containers' link-local addresses to the bridge. Without a bridge, each container's device has the route.
  if (bridge !== undefined)
    for (const address of network.linkLocalAddresses ?? [])
      state.routes.set(`${containerTable(markBase)} ${address}`, `dev ${bridge.device}`);
  for (const { subnet, gateway } of plans) {
    const table = isIpv6(gateway) ? 'main' : containerTable(markBase);
    if (bridge !== undefined) state.routes.set(`${table} ${subnet}`, `dev ${bridge.device}`);
    state.routes.set(unreachableKey(subnet, table), unreachableRoute(markBase));
    if (overlapping.has(subnet)) continue;
    // The unreachable route in the main table also shows other programs, such as dockerd, that the subnet is taken.
    state.routes.set(unreachableKey(subnet), unreachableRoute(markBase));
    // Containers can reach the node at the address that Docker calls the gateway.
    state.routes.set(ownAddressKey(gateway), ownAddressRoute(markBase));
  }
}

/**
 * Returns the network with the largest MTU, and the lowest VNI among equals. `mtu` is the default for networks without
 * one.
 */
export function widestNetwork(networks: readonly NetworkItem[], mtu: number): NetworkItem | undefined {
  const largest = Math.max(...networks.map((network) => network.mtu ?? mtu));
  return [...networks].sort((a, b) => a.vni - b.vni).find((network) => (network.mtu ?? mtu) === largest);
}

export function desiredKernelState(program: NetworkProgram, options: DesiredStateOptions): KernelState {
  const { markBase, overlapping = new Set<string>() } = options;
  const state = desiredLocalState(options.local, markBase, overlapping);
  // Many containers look for their node at the bridge's gateway address, which is usually 172.17.0.1.
  if (options.bridgeAddress !== undefined)
    state.routes.set(ownAddressKey(options.bridgeAddress), ownAddressRoute(options.markBase));
  if (options.bridgeIpv6 !== undefined) {
    state.routes.set(unreachableKey(options.bridgeIpv6.subnet), unreachableRoute(markBase));
    state.routes.set(ownAddressKey(options.bridgeIpv6.gateway), ownAddressRoute(markBase));
  }
  const self = program.peers.find(({ id }) => id === program.self);
  if (self !== undefined && isIpv6(options.address)) {
    const inner = innerAddress({ address: options.address, index: self.index });
    state.routes.set(ownAddressKey(inner), ownAddressRoute(markBase));
  }
  const peers = program.peers.filter(
    (peer) => peer.id !== program.self && isReachable(peer.address, options.address),
  );
  const networks = [...program.networks].sort((a, b) => a.vni - b.vni).flatMap(partsOf);
  const encrypted = networks.filter((network) => network.encrypted);
  const widest = widestNetwork(networks, options.mtu);
  const [secret] = encrypted;
  const peersById = new Map(peers.map((peer) => [peer.id as string, peer]));
  for (const network of networks) {
    // The widest network and the first encrypted one carry replies to every node. Other networks only need to reach the
    // nodes that have containers on them.
    const isForAnswers = network.vni === widest?.vni || network.vni === secret?.vni;
    const reached = isForAnswers ? peers : peersOn(network, peersById, options);
    addNetwork(state, network, reached, { program, own: self }, options);
    addIpv6(state, network, reached, options);
  }
  const priorities = rulePriorities(options.markBase);
  const table = containerTable(markBase);
  state.rules.add(markRule(priorities.marks, table));
  state.rules.add(lastRule(priorities.last, table));
  for (const rule of passingRules(markBase)) state.rules.add(rule);
  const outsideReplies = outsideReplyRule(markBase);
  if (outsideReplies !== undefined) state.rules.add(outsideReplies);
  const subnets = [...networks, ...options.local.filter(({ parent }) => parent === undefined)].map(
    ({ subnet }) => subnet,
  );
  if (options.bridgeSubnet !== undefined) subnets.push(options.bridgeSubnet);
  for (const subnet of subnets)
    if (!overlapping.has(subnet)) state.rules.add(ownPacketsRule(priorities.marks, subnet, table));
  if (options.linked !== undefined && options.linked.size > 0) {
    const byLinks = linkMarks(markBase).link;
    state.rules.add(markRule(priorities.marks, byLinks));
    state.routes.set(`${byLinks} default`, `dev ${encryptedDevice(options.tag)}`);
  }
  if (!widest) return state;
  for (const peer of peers) {
    const mark = peerMark(options.markBase, peer.index);
    // Any overlay device reaches the peer, which identifies the connection by its addresses and not by the device. So
    // use the one with the largest MTU.
    const device = overlayDevice(options.tag, widest.vni);
    state.routes.set(`${mark} default`, `via ${innerAddress(peer)} dev ${device} onlink`);
    const place = peerPlace(markBase, peer.index);
    for (const rule of [markRule(place.marks, mark), ...place.way]) state.rules.add(rule);
    if (secret === undefined) continue;
    const own = encryptedTable(mark);
    state.routes.set(
      `${own} default`,
      `via ${innerAddress(peer)} dev ${overlayDevice(options.tag, secret.vni)} onlink`,
    );
    for (const { subnet } of encrypted)
      state.rules.add(encryptedReplyRule(place.encryptedReplies, subnet, mark, own));
  }
  return state;
}
