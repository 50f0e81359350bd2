/**
 * Blocks overlay packets from non-members when nodes reach each other over IPv6. With IPv4, the balancer's table does
 * this. Pure.
 */
import { buildUnderlayRuleset, type BalancerProgram, type Ruleset } from '#libs/balancer';
import type { NetworkProgram } from '../contract.js';
import { isIpv6 } from '../ipv6.js';

/** Undefined if the node needs no such table. `node.address` is its underlay address. */
export function underlayGuardOf(
  { peers, self }: NetworkProgram,
  { tag, dataPathPort, encrypted, isStandalone }: BalancerProgram,
  node: { address: string; linked: ReadonlySet<string> },
): Ruleset | undefined {
  if (!isIpv6(node.address) || isStandalone) return undefined;
  const others = peers
    .filter(({ id, address }) => id !== self && isIpv6(address))
    .map(({ id, address }) => ({ address, isLinked: node.linked.has(id) }));
  return buildUnderlayRuleset({ tag, dataPathPort, encrypted, peers: others });
}
