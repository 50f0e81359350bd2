/**
 * The nodes that may send overlay packets, when nodes reach each other over IPv6. It has its own table, because the
 * containers' IPv6 table does not exist if their networks have no IPv6.
 */
import { keys, setOf } from './element-set.js';
import type { BalancerProgram } from './program.js';
import { overlayGuard, tableName, type Ruleset } from './ruleset.js';

export interface UnderlayProgram extends Pick<BalancerProgram, 'tag' | 'dataPathPort' | 'encrypted'> {
  /** The IPv6 addresses of the other nodes, and whether all traffic from each arrives encrypted. */
  peers: readonly { address: string; isLinked?: boolean }[];
}

export function underlayTable(tag: string): string {
  return `${tableName(tag)}-underlay`;
}

export function buildUnderlayRuleset(program: UnderlayProgram): Ruleset {
  const linked = program.peers.filter(({ isLinked }) => isLinked);
  return {
    table: `ip6 ${underlayTable(program.tag)}`,
    fixed: `${overlayGuard('ip6', program)}\n`,
    sets: new Map([
      ['peers', setOf('ipv6_addr', keys(program.peers.map(({ address }) => address)))],
      ['linked_peers', setOf('ipv6_addr', keys(linked.map(({ address }) => address)))],
    ]),
    chains: new Map(),
  };
}
