/** The rules for private ports: one chain for each limit, and two maps from ports to those chains. */
import { mapOf, type ElementSet } from './element-set.js';
import type { PortLimits } from './program.js';

export const checkPortLimits = `meta l4proto . th dport vmap @bound_ports
    meta l4proto . th dport vmap @allowed_clients`;

/**
 * For IPv4, these rules run before a port is translated, so `accept` leaves the connection to the node's own programs.
 * For IPv6, they run before the relay, which then connects to 127.0.0.1. Connections to loopback addresses skip the
 * client check, because only the node itself can make them.
 */
export function portLimitRules(
  family: 'ip' | 'ip6',
  limits: readonly PortLimits[],
): { chains: Map<string, readonly string[]>; maps: [string, ElementSet][] } {
  const chains = new Map<string, readonly string[]>();
  const [bound, allowed] = [new Map<string, string>(), new Map<string, string>()];
  // One rule per range, because a set rejects overlapping ranges.
  const passing = (field: string, ranges: readonly string[]): string[] =>
    ranges
      .filter((range) => range.includes(':') === (family === 'ip6'))
      .map((range) => `${family} ${field} ${range} return`);
  for (const { serviceId, protocol, publishedPort, allowedClients, addresses } of limits) {
    const key = `${protocol} . ${publishedPort}`;
    if (addresses !== undefined) {
      const name = `bound_${protocol}_${publishedPort}`;
      const relay = addresses.some((address) => address.includes(':')) ? ['127.0.0.1'] : [];
      chains.set(name, [
        ...passing('daddr', [...addresses, ...relay]),
        family === 'ip' ? 'accept' : 'jump refuse',
      ]);
      bound.set(key, `jump ${name}`);
    }
    if (allowedClients !== undefined) {
      const name = `clients_${serviceId}`;
      if (!chains.has(name))
        chains.set(name, [
          ...passing('daddr', ['127.0.0.0/8', '::1']),
          ...passing('saddr', allowedClients),
          'jump refuse',
        ]);
      allowed.set(key, `jump ${name}`);
    }
  }
  const type = 'type inet_proto . inet_service : verdict';
  return {
    chains,
    maps: [
      ['bound_ports', mapOf(type, bound)],
      ['allowed_clients', mapOf(type, allowed)],
    ],
  };
}
