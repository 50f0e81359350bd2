/**
 * Rules that guard the IPv6 relay's sockets for private ports. They have their own table, because the containers' IPv6
 * table does not exist if their networks have no IPv6.
 */
import { checkPortLimits, portLimitRules } from './port-limits.js';
import type { PortLimits } from './program.js';
import { tableName, type Ruleset } from './ruleset.js';

export function relayTable(tag: string): string {
  return `${tableName(tag)}-relay`;
}

const fixed = `  chain incoming {
    type filter hook input priority filter; policy accept;
    tcp flags & syn == 0 accept
    ${checkPortLimits}
  }
  chain refuse {
    meta l4proto tcp reject with tcp reset
    reject with icmpv6 type admin-prohibited
  }
`;

export function buildRelayRuleset(tag: string, limits: readonly PortLimits[]): Ruleset {
  const { chains, maps } = portLimitRules('ip6', limits);
  return { table: `ip6 ${relayTable(tag)}`, fixed, chains, sets: new Map(maps) };
}
