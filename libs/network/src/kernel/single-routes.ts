/**
 * Routes to single addresses: for subnets too small for blocks, and for containers that asked for an address outside
 * their node's. They come from endpoints and attachments; one that leaves keeps its route a while, since its open
 * connections still need it.
 */
import { remembered, type BalanceItem, type NetworkItem } from '#libs/model';
import { contains, parseIpv4, parsePrefix, type Prefix } from '../ipv4.js';
import type { NetworkProgram } from '../contract.js';
import { partsOf } from '../subnet-parts.js';
import type { SingleRoutes } from './desired-state.js';

/** Longer than any sensible stop grace period. */
const lingerMs = 15 * 60 * 1000;

interface Entry {
  nodeId: string;
  /** Absent while an endpoint has the address. */
  goneAtMs?: number;
}

interface HeldAddress {
  nodeId: string;
  networkId: string;
  address: string;
  value: number | undefined;
}

export class SingleRouteTable {
  readonly #networks = new Map<string, Map<string, Entry>>();

  update(program: NetworkProgram, nowMs: number): ReadonlyMap<string, SingleRoutes> {
    const single = new Map<string, Map<string, Entry>>();
    const places = new Map<string, { subnets: Prefix[]; blocks: ReadonlyMap<string, Prefix[]> }>();
    for (const network of program.networks) {
      const entries = this.#networks.get(network.id) ?? new Map<string, Entry>();
      for (const entry of entries.values()) entry.goneAtMs ??= nowMs;
      single.set(network.id, entries);
      const subnets = partsOf(network).flatMap(({ subnet }) => parsePrefix(subnet) ?? []);
      places.set(network.id, { subnets, blocks: blocksOf(network) });
    }
    const add = ({ nodeId, networkId, address, value }: HeldAddress): void => {
      const place = places.get(networkId);
      if (!place || value === undefined || !place.subnets.some((subnet) => contains(subnet, value))) return;
      if (place.blocks.get(nodeId)?.some((block) => contains(block, value))) return;
      single.get(networkId)?.set(address, { nodeId });
    };
    for (const item of program.balance) addressesOf(item).forEach(add);
    for (const { nodeId, networkId, address = '' } of program.attachments ?? [])
      add({ nodeId, networkId, address, value: parseIpv4(address) });
    const routes = new Map<string, SingleRoutes>();
    this.#networks.clear();
    for (const [networkId, entries] of single) {
      for (const [address, { goneAtMs }] of entries) {
        if (goneAtMs !== undefined && nowMs - goneAtMs > lingerMs) entries.delete(address);
      }
      this.#networks.set(networkId, entries);
      routes.set(networkId, new Map([...entries].map(([address, entry]) => [address, entry.nodeId])));
    }
    return routes;
  }
}

const addressesOf = remembered(({ endpoints }: BalanceItem): HeldAddress[] =>
  endpoints.flatMap(({ nodeId, networks }) =>
    networks.map(({ networkId, address }) => ({ nodeId, networkId, address, value: parseIpv4(address) })),
  ),
);

const blocksOf = remembered(({ blocks }: NetworkItem): Map<string, Prefix[]> => {
  const entries = Object.entries(blocks) as [string, string[]][];
  return new Map(
    entries.map(([nodeId, texts]) => [nodeId, texts.flatMap((text) => parsePrefix(text) ?? [])]),
  );
});
