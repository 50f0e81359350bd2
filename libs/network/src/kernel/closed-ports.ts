/** Finds ports that the firewall blocks on a machine that does not run a node yet. Pure. */
import type { NodePort } from '../contract.js';
import { closedPorts, foreignBaseChains, tableOf } from './firewall-plan.js';
import { iptablesTableOf } from './iptables-plan.js';
import { portsClosedByIptables } from './iptables-rules.js';

export interface FirewallListings {
  /** What `iptables -S` prints; empty without iptables. */
  iptables: string;
  /** What `nft -j list table` prints, for each table. */
  nftTables: readonly string[];
}

/** Undefined when no firewall closes any of the ports. */
export function findClosedPorts(
  { iptables, nftTables }: FirewallListings,
  ports: readonly NodePort[],
): { kind: 'iptables' | 'nftables'; ports: NodePort[] } | undefined {
  const byIptables = portsClosedByIptables(iptables, ports);
  if (byIptables.length > 0) return { kind: 'iptables', ports: byIptables };
  const byNft = nftTables.flatMap((listing) =>
    foreignBaseChains(listing)
      .filter((base) => iptables === '' || iptablesTableOf(base) === undefined)
      .flatMap((base) => closedPorts(base, tableOf(listing), ports)),
  );
  return byNft.length > 0 ? { kind: 'nftables', ports: [...new Set(byNft)] } : undefined;
}
