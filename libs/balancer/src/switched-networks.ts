/**
 * Rules for networks whose containers share a Linux bridge. Where br_netfilter is loaded, frames between two ports pass the IP
 * hooks too, and look like routed packets there. Containers may use any address among themselves (a VPN gateway, keepalived),
 * but not towards the node or beyond it. So the source check marks such packets as untracked instead of dropping them, and they
 * are dropped later unless they stay on their bridge.
 */
import { keys, setOf, type ElementSet } from './element-set.js';
import type { BalancedNetwork } from './program.js';

export function switchedSets(
  address: 'ipv4_addr' | 'ipv6_addr',
  networks: readonly BalancedNetwork[],
): [string, ElementSet][] {
  const switched = networks.filter(({ switchedBy }) => switchedBy !== undefined);
  const pairs = switched.map(({ switchedBy }) => `"${switchedBy}" . "${switchedBy}"`);
  return [
    ['same_bridge', setOf('ifname . ifname', keys(pairs))],
    ['switched_subnets', setOf(address, keys(switched.map(({ subnet }) => subnet)), true)],
  ];
}

/** Rules for the forward chain. `bridges`: quoted names or patterns. */
export function switchedForwarding(bridges: readonly string[]): string {
  return ['iifname . oifname @same_bridge accept', ...dropForged(bridges)].join('\n    ');
}

/** Returns the chain that stops forged packets from reaching the node's own programs. */
export function switchedInput(family: 'ip' | 'ip6', bridges: readonly string[]): string {
  // Conntrack leaves neighbour discovery untracked, too.
  const discovery = 'icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept';
  return `  chain from_bridges {
    type filter hook input priority filter; policy accept;
    ${[...(family === 'ip6' ? [discovery] : []), ...dropForged(bridges)].join('\n    ')}
  }`;
}

function dropForged(bridges: readonly string[]): string[] {
  return bridges.map((bridge) => `ct state untracked iifname ${bridge} drop`);
}
