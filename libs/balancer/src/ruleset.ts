/** A balancer program as an nftables table: fixed base chains, and the sets, maps and chains that change. */
import { markMask, translatedIndex } from '#libs/model';
import { keys, mapOf, networkSets, setOf, type ElementSet } from './element-set.js';
import { checkPortLimits, portLimitRules } from './port-limits.js';
import type { BalancedPeer, BalancerProgram } from './program.js';
import { switchedForwarding, switchedInput, switchedSets } from './switched-networks.js';
import { portKey, translations } from './translations.js';

/** Everything in one table. Two rulesets with the same `fixed` text differ only in elements and service chains. */
export interface Ruleset {
  /** The table's name, preceded by its family (`ip` or `ip6`). */
  table: string;
  fixed: string;
  sets: ReadonlyMap<string, ElementSet>;
  /** Rules by chain name: the chains of virtual addresses, published ports and port limits. */
  chains: ReadonlyMap<string, readonly string[]>;
}

export function tableName(tag: string): string {
  return `enxame_${tag}`;
}

/**
 * Where the node's DNS server listens. Queries for port 53 of the gateway are translated to it, so that another DNS server on
 * the machine can listen on port 53 of all addresses. A low port, because media and TURN servers publish whole ranges of
 * high ones.
 */
export const dnsServerPort = 653;

function hex(value: number): string {
  return `0x${(value >>> 0).toString(16).padStart(8, '0')}`;
}

/**
 * Returns a chain that drops ICMP redirects, or nothing if there are no bridges. The kernel sees two containers behind
 * one device as neighbours and would tell them to talk directly, but they are isolated from each other there and must
 * go through the node.
 */
export function withoutRedirects(bridges: readonly string[], redirect: string): string {
  if (bridges.length === 0) return '';
  return `
  chain no_redirects {
    type filter hook output priority filter; policy accept;
    ${bridges.map((name) => `oifname "${name}" ${redirect} drop`).join('\n    ')}
  }`;
}

/** Nodes probe each other's tasks at this TCP port. No program can listen on it, so the kernel always answers with a reset. */
export const probePort = 0;

/** The set of remote backends to which a client has just had to repeat its SYN. The kernel fills it. */
export const unansweredSetName = 'unanswered';

/** The flow table's devices are managed by the network library. */
export const flowTableName = 'established';

/**
 * Offloads established connections of published ports to the flow table, which bypasses all rules, once the last rule
 * has accepted them. A connection to a container on this node is offloaded only while the container is an endpoint,
 * because a stopping container's connections are counted from what conntrack sees. Connections forwarded by other nodes
 * stay in conntrack, whose zones distinguish identical ports.
 */
function establishedFlows({ flowTable, devicePrefix }: BalancerProgram, translated: string): string {
  if (flowTable === undefined) return '';
  const which = `meta l4proto @offloaded ct mark ${translated} ct direction original ct state established`;
  return `  flowtable ${flowTableName} {
    hook ingress priority filter
  }
  chain flows {
    type filter hook forward priority 300; policy accept;
    ${which} ip daddr . ip daddr @hairpin flow add @${flowTableName}
    ${which} oifname "${devicePrefix.overlay}*" flow add @${flowTableName}
  }
`;
}

/** Splits a generation into two marks, because it has up to 53 bits and a kernel mark has only 32. */
export function generationElement(generation: number): string {
  return `${hex(Math.floor(generation / 2 ** 32))} . ${hex(generation % 2 ** 32)}`;
}

/** Before dockerd's and other programs' translations, which have priority -100. */
export const natPriority = -105;

/**
 * The chains that translate new connections. The first table that translates or refuses a connection decides, so a guest
 * handles its own addresses before the machine's node does, and all other addresses after it.
 */
function balancing(program: BalancerProgram, inside: string): string {
  const { guest, linkLocalGateway: gateway } = program;
  const port = 'meta l4proto . th dport';
  const dns = `ip daddr ${gateway} meta l4proto { tcp, udp } th dport 53 dnat to ${gateway}:${dnsServerPort}`;
  const dnsOnly = `ip daddr ${gateway} ip saddr != @subnets accept
    ip daddr ${gateway} ip saddr @internal_subnets accept`;
  // The route lookup comes last, because it costs more than all the other matches.
  const published = (match: string, everywhere = match): string =>
    `${match}ip daddr . ${port} @addresses_taken jump published_at_address
    ${everywhere}${port} @ports_taken ip daddr . ${port} != @kept_ports fib daddr type local goto published_everywhere`;
  const first = published(guest === undefined ? '' : `ip daddr { ${program.address}, ${gateway} } `);
  const priority = guest === undefined ? natPriority : natPriority - 1;
  const chains = `  chain balance_incoming {
    type nat hook prerouting priority ${priority}; policy accept;
    meta mark ${inside} ip daddr @vips goto to_service
    ${dns}
    # Every container has a route to the gateway, but those on internal, macvlan and ipvlan networks may only use its DNS.
    ${dnsOnly}
    ${first}
  }
  chain balance_local {
    type nat hook output priority ${priority}; policy accept;
    # When a sleeping service has started, the agent resends the first packet that a container sent to it.
    meta mark ${inside} ct mark 0 ip saddr @subnets ip daddr @vips ct mark set ${inside} goto to_service
    oifname "${program.devicePrefix.overlay}*" ip daddr @vips goto to_service
    ${dns}
    ${first}
  }`;
  if (guest === undefined) return chains;
  const rest = published('', guest === 'private' ? 'ip daddr 127.0.0.0/8 ' : '');
  return `${chains}
  chain guest_incoming {
    type nat hook prerouting priority ${natPriority + 1}; policy accept;
    ${dnsOnly}
    ${rest}
  }
  chain guest_local {
    type nat hook output priority ${natPriority + 1}; policy accept;
    ${rest}
  }`;
}

/**
 * The base chains. A connection is translated once, when it is new, and conntrack applies that translation to all its
 * packets. So an endpoint that is removed from a map keeps its open connections but gets no new ones.
 *
 * Container networks are in a routing table that only marked packets use, so the host and the networks that it routes
 * for may use the same addresses. No rule here may therefore match on a container network's address alone.
 */
function fixedChains(program: BalancerProgram): string {
  const overlay = `"${program.devicePrefix.overlay}*"`;
  const container = `"${program.devicePrefix.container}*"`;
  const named = program.bridges.map((name) => `"${name}"`);
  const inner = [container, ...named];
  const bridges = [`"${program.devicePrefix.bridge}*"`, ...named];
  const each = (text: (device: string) => string, devices = inner): string =>
    devices.map(text).join('\n    ');
  const port = 'meta l4proto . th dport';
  const gateway = program.linkLocalGateway;
  const noteUnanswered = `meta l4proto tcp ct state new ct status dnat ct status confirmed update @${unansweredSetName} { ip daddr }`;
  // A packet's mark is also the number of the routing table that is consulted first. `inside` marks connections that a
  // container on this node opened, and is the number of the containers' table.
  const inside = hex(program.markBase);
  // Marks connections to a container that an outside client or a program on this node began, through a published port,
  // a virtual address or the HTTP gateway.
  const translated = hex(program.markBase | translatedIndex);
  const mask = hex(markMask(program.markBase));
  const isOurs = `ct mark and ${mask} == ${inside}`;
  const isNotOurs = `ct mark and ${mask} != ${inside}`;
  const outside = hex(program.outsideMark);
  const known = `ct mark ${translated} goto translated_connection
    ct direction reply ${isOurs} meta mark set ct mark accept`;
  // Clears the mark once the packet is routed. Otherwise VXLAN would look up its own route with the same mark, every
  // time, and the packet would loop.
  const chosen = `meta mark and ${mask} == ${inside} meta mark set 0`;
  const adoption =
    program.adoptsConnections === true
      ? `ct state established ${isNotOurs} ct original ip saddr @subnets ct mark set ${inside}
    ct state established ${isNotOurs} ct status dnat ct reply ip saddr @subnets ct mark set ${translated}
    `
      : '';
  return `${withoutRedirects(
    [...program.bridges, ...(program.encrypted === undefined ? [] : [program.encrypted.device])],
    'icmp type redirect',
  )}
  set ${unansweredSetName} {
    type ipv4_addr; size 1024; flags dynamic,timeout; timeout 1s;
  }
  chain guard {
    type filter hook prerouting priority raw; policy accept;
    # route_localnet is on so that 127.0.0.1 can be translated to a container. It must not expose loopback services to
    # other hosts.
    ip daddr 127.0.0.0/8 iifname != "lo" drop
    # A container may only send from an address that is routed to a container.
    ${each((device) => `iifname ${device} meta mark set ${inside} fib saddr . mark oifname != ${device} notrack`, bridges)}
    iifname ${container} iifname != ${bridges[0]} meta mark set ${inside} fib saddr . mark oifname != ${container} drop
    # A client may connect through two nodes from the same source port, and both connections may reach the same backend.
    # A conntrack zone per node keeps them apart, and conntrack then gives the second one another source port.
    iifname ${overlay} ip saddr != @subnets ct original zone set ether saddr map @peer_zones
  }
  # Nearly every packet belongs to a known connection, so the rules for those come first.
  chain return_path {
    type filter hook prerouting priority mangle; policy accept;
    ${adoption}${known}
    # Packets from other nodes are for containers. A forwarded connection keeps the client's address, and its replies
    # must return through the forwarding node, because only that node can undo the translation. The source MAC address
    # identifies that node.
    iifname ${overlay} goto sent_by_node
    ${each((device) => `iifname ${device} goto sent_by_container`)}
  }
  chain translated_connection {
    ct direction reply meta mark set 0 accept
    meta mark set ${inside}
  }
  chain sent_by_node {
    meta mark set ${inside}
    ct state new ct mark set ether saddr map @peer_marks
  }
  chain sent_by_container {
    meta mark set 0
    ct state new ct mark set ${inside}
    ct mark ${inside} ct status dnat meta mark set ${inside} accept
    ip saddr . ip daddr @same_network meta mark set ${inside}
  }
  # Chooses the routing table for packets from the node's own programs: replies to containers, and connections to
  # published ports.
  chain return_path_local {
    type route hook output priority mangle; policy accept;
    ${adoption}${known}
    ct mark ${outside} ct direction reply ip daddr @exclusive_subnets meta mark set ${outside} accept
    # A probe is for a container, even where the machine's own network has the same address.
    tcp dport ${probePort} ip daddr @subnets meta mark set ${inside}
    # A connection from the link-local address is for a container too: the HTTP gateway reaches tasks from that address.
    ct state new ip saddr ${gateway} ip daddr @subnets ct mark set ${translated} meta mark set ${inside}
  }
  # An outside client may have an address that is also in an overlay's subnet. Mark its connection, so that the node's
  # programs reply to the client and not into the overlay.
  chain outside_clients {
    type filter hook input priority mangle; policy accept;
    ct mark 0 ct direction original ip saddr @exclusive_subnets ${['"lo"', overlay, ...inner].map((device) => `iifname != ${device}`).join(' ')} ct mark set ${outside}
  }
${balancing(program, inside)}
  # If the service has no endpoint, refuse the connection, so that the client does not wait for a timeout.
  chain to_service {
    jump to_container
    ip daddr vmap @virtual_addresses
    jump refuse
  }
  chain published_at_address {
    jump to_container
    ip daddr . ${port} vmap @published_addresses
  }
  chain published_everywhere {
    ${checkPortLimits}
    jump to_container
    ${port} vmap @published_ports
    jump refuse
  }
  chain to_container {
    ${isNotOurs} ct mark set ${translated}
    meta mark set ${inside}
  }
  chain refuse {
    meta l4proto tcp reject with tcp reset
    reject with icmp type admin-prohibited
  }
  chain way_chosen_local {
    type filter hook output priority -90; policy accept;
    ${chosen}
    ip daddr @lost_backends ct direction original ct mark ${translated} jump refuse
    ${noteUnanswered}
  }
${switchedInput('ip', bridges)}
${overlayGuard('ip', program)}${nodesByLinks(program)}
${overlayEntry(program.devicePrefix.overlay)}
  # Networks are isolated from each other and from the outside, except for published ports. Only the node where a packet
  # starts checks it. Other nodes accept whatever arrives over the overlay.
  chain isolation {
    type filter hook forward priority filter; policy accept;
    ${chosen}
    ip daddr @lost_backends oifname ${overlay} ct direction original jump refuse
    ct state established,related accept
    ${switchedForwarding(bridges)}
    oifname ${overlay} ${noteUnanswered}
    tcp dport ${probePort} iifname ${overlay} oifname ${container} jump answer_probe
    # Conntrack does not translate invalid packets. One would leave with the container's own address, and could reset
    # the client's connection.
    ${each((device) => `ct state invalid iifname ${device} drop`)}
    iifname ${overlay} accept
    ${each((device) => `iifname ${device} jump from_container`)}
    ${each((device) => `oifname ${device} jump from_outside`, [...inner, overlay])}
  }
  # The node answers probes on behalf of its containers, whose own firewalls might drop them. In a cluster over IPv6,
  # probes come from link-local addresses, to which the node has no route, so the container answers those.
  chain answer_probe {
    meta l4proto @ignored_probes drop
    ip saddr != 169.254.0.0/16 reject with tcp reset
  }
  chain from_container {
    ip saddr . ip daddr @same_network accept
    ct status dnat ct original ip daddr != @vips accept
    # Containers must not send VXLAN packets to other nodes.
    udp dport ${program.dataPathPort} ip daddr @peers drop
    # Only containers have these addresses, so do not send the packet to the outside network.
    ip daddr @exclusive_subnets jump refuse
    # This makes connect() fail at once with ENETUNREACH, as it does in a container without a default route.
    ip saddr @internal_subnets reject with icmp type net-prohibited
    ${program.blocksOutside ? 'reject with icmp type net-prohibited' : 'accept'}
  }
  chain from_outside {
    ct status dnat ct original ip daddr != @vips accept
    jump refuse
  }
  chain source {
    type nat hook postrouting priority 95; policy accept;
    # A container that reaches itself through a virtual address would reply to itself directly, and the reply would not
    # be translated back.
    ip saddr . ip daddr @hairpin snat to ${program.address}
    # A container behind a published port would also reply directly to a client on its own bridge.
    ct status dnat ct mark ${inside} ip saddr @switched_subnets ip daddr @subnets snat to ${program.address}
    ip saddr 127.0.0.0/8 oifname != "lo" ip daddr @subnets snat to ${program.address}
    # A task on an internal network can reach only that network and the link-local address. Requests from the HTTP
    # gateways, on this node and on others, must therefore come from the link-local address.
    ip saddr ${gateway} oifname ${container} ip daddr @internal_subnets accept
    ip saddr @peers ct mark != ${translated} oifname ${container} ip daddr @internal_subnets snat to ${gateway}
    ip saddr ${gateway} ip daddr @subnets snat to ${program.address}
    # Other nodes have no route to this node's local networks, and may use the same addresses for their own.
    ip saddr @local_subnets oifname ${overlay} snat to ${program.address}
    # If the client is another node, the chosen task may run on that same node. It would drop a packet from its own
    # address as forged, and would deliver the reply locally instead of sending it back here.
    ip saddr @peers oifname ${overlay} ip daddr @subnets snat to ${program.address}
    ${masquerade(`ct mark ${inside} ip saddr @masked_subnets ${[overlay, ...inner].map((device) => `oifname != ${device}`).join(' ')}`, program)}
  }
${establishedFlows(program, translated)}`;
}

/** The kernel sends VXLAN from its ephemeral port range, never from these. */
const containerSourcePorts = '512-1023';

/**
 * Returns rules that give containers' outgoing packets the node's address. Packets to the overlay's port also get a
 * special source port, so that other nodes can distinguish them from this node's own packets at any of their addresses.
 */
export function masquerade(match: string, { dataPathPort }: Pick<BalancerProgram, 'dataPathPort'>): string {
  return `${match} udp dport ${dataPathPort} masquerade to :${containerSourcePorts}
    ${match} masquerade`;
}

/** Matches packets from the socket of any program on the node. The kernel's own sockets have no owner. */
const fromProgram = 'meta skuid >= 0';

/**
 * The priority of packets that a program sends through an overlay. A program needs CAP_NET_RAW or CAP_NET_ADMIN to set
 * one above 6 (socket(7)). Queues treat this one as the default. A firewall mark cannot be used instead, because VXLAN
 * routes by it.
 */
const throughOverlay = 'e78a:0';

/**
 * Returns the chain that lets the node's programs use overlays. A VXLAN packet keeps the socket and the priority of the
 * packet inside it, so only the priority tells it from a packet that the program addressed to the overlay's port.
 */
export function overlayEntry(overlayPrefix: string): string {
  return `  chain overlay_entry {
    type filter hook postrouting priority filter; policy accept;
    oifname "${overlayPrefix}*" ${fromProgram} meta priority set ${throughOverlay}
  }`;
}

/** `family` is that of the addresses at which the nodes reach each other. */
export function overlayGuard(
  family: 'ip' | 'ip6',
  program: Pick<BalancerProgram, 'dataPathPort' | 'encrypted' | 'isStandalone'>,
): string {
  if (program.isStandalone) return '';
  return `  # The overlay is trusted, so accept VXLAN packets only from nodes of the cluster.
  chain overlay_guard {
    type filter hook input priority filter; policy accept;
    udp dport ${program.dataPathPort} ${family} saddr != @peers drop
    # Containers' packets also have their node's address, but masquerading gives them these source ports.
    udp dport ${program.dataPathPort} udp sport ${containerSourcePorts} drop
  }
  # Other nodes trust this node's address, so only the kernel may send from it to the overlay's port. This applies to all
  # destinations, because a node also listens at addresses that the cluster does not know.
  chain overlay_guard_local {
    type filter hook output priority filter; policy accept;
    udp dport ${program.dataPathPort} ${fromProgram} meta priority != ${throughOverlay} drop
  }
  # Other programs, such as dockerd, also give their containers' packets this node's address.
  chain overlay_guard_forward {
    type filter hook forward priority filter; policy accept;
    udp dport ${program.dataPathPort} ${family} daddr @peers ${family} saddr != @peers drop
  }${encryptedAlone(family, program)}`;
}

/**
 * Drops unencrypted overlay packets that belong to an encrypted network or that come from or go to a linked node,
 * regardless of routes. The VNI follows the 8 bytes of the UDP header and the first 4 bytes of the VXLAN header.
 */
function encryptedAlone(
  family: 'ip' | 'ip6',
  { encrypted, dataPathPort }: Pick<BalancerProgram, 'dataPathPort' | 'encrypted'>,
): string {
  if (encrypted === undefined) return '';
  const { device, vnis } = encrypted;
  const drop = (direction: 'iifname' | 'oifname', peer: 'saddr' | 'daddr'): string =>
    [`${family} ${peer} @linked_peers`, ...vnis.map((vni) => `@th,96,24 ${vni}`)]
      .map((which) => `${direction} != "${device}" udp dport ${dataPathPort} ${which} drop`)
      .join('\n    ');
  return `
  chain encrypted_incoming {
    type filter hook input priority filter; policy accept;
    ${drop('iifname', 'saddr')}
  }
  chain encrypted_outgoing {
    type filter hook postrouting priority filter; policy accept;
    ${drop('oifname', 'daddr')}
  }`;
}

/**
 * Routes traffic between the agents and managers of different nodes over encrypted links, so that it needs no open TCP
 * port. The path is chosen when a connection opens: successive SYNs alternate between the link and the direct path
 * until one is answered. A node whose link is broken uses the open port, if there is one.
 */
function nodesByLinks({ encrypted }: BalancerProgram): string {
  if (encrypted?.links === undefined) return '';
  const { device } = encrypted;
  const [link, plain] = [hex(encrypted.links.marks.link), hex(encrypted.links.marks.plain)];
  const begins = 'tcp flags & syn == syn';
  return `
  chain links_incoming {
    type filter hook prerouting priority mangle; policy accept;
    iifname != "${device}" ${begins} ct mark ${link} ct mark set ${plain}
    iifname != "${device}" return
    # This node relays between two linked nodes that are behind different routers. Keep their packets on the links.
    ip saddr @link_nodes ip daddr @link_nodes meta mark set ${link} return
    ip saddr @link_nodes ${begins} ct mark set ${link}
  }
  chain links_outgoing {
    type route hook output priority mangle; policy accept;
    ct direction original ct state new ip daddr . tcp dport @link_ports jump next_way
    meta l4proto tcp ct mark ${link} meta mark set ${link}
  }
  chain next_way {
    ct mark ${link} ct mark set ${plain} return
    ct mark set ${link}
  }
  # Each end derives its TCP segment size from its network card's MTU. Lower it to fit the link's MTU.
  chain links_size {
    type filter hook postrouting priority mangle; policy accept;
    oifname "${device}" ${begins} tcp option maxseg size set rt mtu
  }`;
}

/**
 * Renders a program. The order of its networks, peers, virtual addresses and ports does not affect the rules, but the
 * order of backends and bridges does.
 */
export function buildRuleset(program: BalancerProgram): Ruleset {
  const { chains, virtual, published } = translations('ipv4_addr', program);
  const limits = portLimitRules('ip', program.portLimits ?? []);
  for (const [name, rules] of limits.chains) chains.set(name, rules);
  const portsTaken = (isEverywhere: boolean): Map<string, string> =>
    keys(
      program.publishedPorts.filter(({ address }) => (address === undefined) === isEverywhere).map(portKey),
    );
  const networks = [...program.networks, ...program.localNetworks];
  const exclusive = networks.filter(({ overlapsHost }) => overlapsHost !== true);
  const linked = program.peers.filter(({ isLinked }) => isLinked);
  const localSubnets = program.localNetworks.map((network) => network.subnet);
  const sets = new Map<string, ElementSet>([
    ['generation', setOf('mark . mark', keys([generationElement(program.generation)]))],
    ...networkSets('ipv4_addr', networks),
    ...switchedSets('ipv4_addr', program.localNetworks),
    ['local_subnets', setOf('ipv4_addr', keys(localSubnets), true)],
    ['exclusive_subnets', setOf('ipv4_addr', keys(exclusive.map(({ subnet }) => subnet)), true)],
    ['peers', setOf('ipv4_addr', keys(program.peers.flatMap(addressesOf)))],
    ['linked_peers', setOf('ipv4_addr', keys(linked.map(({ address }) => address)))],
    ['link_nodes', setOf('ipv4_addr', keys(linked.flatMap(addressesOf)))],
    ['link_ports', setOf('ipv4_addr . inet_service', keys(program.encrypted?.links?.ports ?? []))],
    [
      'peer_marks',
      mapOf(
        'type ether_addr : mark',
        new Map(program.peers.map((peer) => [peer.macAddress, hex(peer.mark)])),
      ),
    ],
    [
      'peer_zones',
      mapOf(
        'typeof ether saddr : ct zone',
        new Map(
          program.peers.map((peer) => [peer.macAddress, String(peer.mark & ~markMask(program.markBase))]),
        ),
      ),
    ],
    ['vips', setOf('ipv4_addr', keys(program.virtualAddresses.map((vip) => vip.address)))],
    ['ports_taken', setOf('inet_proto . inet_service', portsTaken(true))],
    ['addresses_taken', setOf('ipv4_addr . inet_proto . inet_service', portsTaken(false))],
    [
      'hairpin',
      setOf('ipv4_addr . ipv4_addr', keys(program.localBackends.map((address) => `${address} . ${address}`))),
    ],
    ['kept_ports', setOf('ipv4_addr . inet_proto . inet_service', keys(keptPortsOf(program)))],
    ['lost_backends', setOf('ipv4_addr', keys(program.lostBackends ?? []))],
    ['ignored_probes', setOf('inet_proto', keys(program.isStopping ? ['tcp'] : []))],
    ['virtual_addresses', virtual],
    ...(program.flowTable === undefined
      ? []
      : [['offloaded', setOf('inet_proto', keys(program.flowTable === 'open' ? ['tcp'] : []))] as const]),
    ...published,
    ...limits.maps,
  ]);
  return { table: `ip ${tableName(program.tag)}`, fixed: fixedChains(program), sets, chains };
}

function keptPortsOf({ keptPorts = [] }: BalancerProgram): string[] {
  return keptPorts.map(({ address, protocol, port }) => `${address} . ${protocol} . ${port}`);
}

function addressesOf({ address, advertisedAddress }: BalancedPeer): string[] {
  return advertisedAddress === undefined ? [address] : [address, advertisedAddress];
}
