/**
 * The base chains of the IPv6 table. The table is separate because a node without IPv6 networks does not need it, and
 * its kernel may lack IPv6. Services have virtual addresses here but no published ports, which `enxame-ports` serves
 * instead.
 */
import { keys, networkSets, setOf } from './element-set.js';
import type { Ipv6Program } from './program.js';
import { switchedForwarding, switchedInput, switchedSets } from './switched-networks.js';
import { translations } from './translations.js';
import {
  masquerade,
  natPriority,
  overlayEntry,
  tableName,
  withoutRedirects,
  type Ruleset,
} from './ruleset.js';

function fixedChains(program: Ipv6Program): string {
  const container = `"${program.containerPrefix}*"`;
  const bridges = [`${program.bridgePrefix}*`, ...program.bridges].map((name) => `"${name}"`);
  const outwards = [container, ...bridges.slice(1)].map((name) => `oifname != ${name}`).join(' ');
  const published = 'fib daddr type local ip6 daddr != fe80::/10 meta l4proto . th dport';
  const priority = program.isGuest ? natPriority + 1 : natPriority;
  return `${withoutRedirects(program.bridges, 'icmpv6 type nd-redirect')}
  chain guard {
    type filter hook prerouting priority raw; policy accept;
    # A container may only send from a link-local address, or from an address that is routed to a container.
    ${bridges
      .map((name) => `iifname ${name} ip6 saddr != fe80::/10 fib saddr oifname != ${name} notrack`)
      .join('\n    ')}
    iifname ${container} iifname != ${bridges[0]} ip6 saddr != fe80::/10 fib saddr oifname != ${container} drop
  }
${switchedInput('ip6', bridges)}
${overlayEntry(program.overlayPrefix)}
  chain balance_incoming {
    type nat hook prerouting priority ${priority}; policy accept;
    ip6 saddr @subnets ip6 daddr vmap @virtual_addresses
    ip6 daddr . meta l4proto . th dport vmap @published_addresses
    ${published} vmap @published_ports
  }
  chain balance_local {
    type nat hook output priority ${priority}; policy accept;
    # A container's reply cannot be routed back to ::1, which only the loopback device may have, so enxame-ports relays
    # these connections instead. ::1 is also the source of connections to addresses that are local only through a route.
    ip6 saddr ::1 return
    ip6 daddr ::1 return
    # When a sleeping service has started, the agent resends the first packet that a container sent to it.
    ip6 saddr . ip6 daddr @same_network ip6 daddr vmap @virtual_addresses
    ip6 daddr . meta l4proto . th dport vmap @published_addresses
    ${published} vmap @published_ports
  }
  chain refuse {
    meta l4proto tcp reject with tcp reset
    reject with icmpv6 type admin-prohibited
  }
  chain isolation {
    type filter hook forward priority filter; policy accept;
    ip6 daddr @lost_backends ct direction original jump refuse
    ct state established,related accept
    ${switchedForwarding(bridges)}
    ip6 saddr @subnets jump from_container
    ip6 daddr @subnets jump from_outside
  }
  chain from_container {
    ip6 saddr . ip6 daddr @same_network accept
    ct status dnat accept
    ip6 daddr @subnets jump refuse
    ip6 saddr @internal_subnets jump refuse
    ${program.blocksOutside ? 'jump refuse' : 'accept'}
  }
  chain from_outside {
    ct status dnat accept
    jump refuse
  }
  chain source {
    type nat hook postrouting priority 95; policy accept;
    # A container that reaches itself through a published port would reply to itself directly, and the reply would not
    # be translated back.
    ip6 saddr . ip6 daddr @hairpin masquerade
    # The same goes for a client on its own bridge.
    ct status dnat ip6 saddr @switched_subnets ip6 daddr @subnets masquerade
    ${masquerade(`ip6 saddr @masked_subnets ip6 daddr != @subnets ${outwards}`, program)}
  }
`;
}

/** Returns undefined if no network has IPv6, in which case the table must not exist. */
export function buildIpv6Ruleset(program: Ipv6Program): Ruleset | undefined {
  if (program.networks.length === 0) return undefined;
  // Virtual addresses without backends need no rule here, because the subnet's own route rejects those connections.
  const { chains, virtual, published } = translations('ipv6_addr', program);
  const backends = new Set([
    ...program.publishedPorts.flatMap((port) => port.backends),
    ...program.localBackends,
  ]);
  const hairpin = [...backends].map((address) => `${address} . ${address}`);
  return {
    table: `ip6 ${tableName(program.tag)}`,
    fixed: fixedChains(program),
    chains,
    sets: new Map([
      ...networkSets('ipv6_addr', program.networks),
      ...switchedSets('ipv6_addr', program.networks),
      ...published,
      ['virtual_addresses', virtual],
      ['lost_backends', setOf('ipv6_addr', keys(program.lostBackends ?? []))],
      ['hairpin', setOf('ipv6_addr . ipv6_addr', keys(hairpin))],
    ]),
  };
}
