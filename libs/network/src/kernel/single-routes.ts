/**
 * Routes to individual addresses, for subnets that are too small for blocks, and for containers that requested an
 * address outside their node's blocks. The addresses come from endpoints, draining tasks and attachments. A removed
 * address keeps its route for a while, for the last packets of its connections.
 */
import { memoized, type BalanceItem, type NetworkItem } from '#libs/model';
import { contains, parseIpv4, parsePrefix, type Prefix } from '../ipv4.js';
import type { NetworkProgram } from '../contract.js';
import { partsOf } from '../subnet-parts.js';
import type { SingleRoutes } from './desired-state.js';

/**
 * How long a route outlives its address. `drained`: the task has left the leader's list of draining tasks, so it has
 * ended. `unknown`: the task was never on that list and may still be draining, as after its service was removed, so
 * the route outlasts any sensible stop grace period.
 */
const lingerMs = { drained: 10_000, unknown: 15 * 60_000 };

interface Entry {
  nodeId: string;
  isInactive: boolean;
  /** Absent while the program has the address. */
  expiresAtMs?: number;
}

interface HeldAddress {
  nodeId: string;
  networkId: string;
  address: string;
  value: number | undefined;
  isInactive: boolean;
}

export class SingleRouteTable {
  readonly #networks = new Map<string, Map<string, Entry>>();

  /** Whether `update` would remove a route although the program is the same. */
  hasExpired(nowMs: number): boolean {
    return [...this.#networks.values()].some((entries) =>
      [...entries.values()].some(({ expiresAtMs = nowMs }) => nowMs > expiresAtMs),
    );
  }

  update(program: NetworkProgram, nowMs: number): ReadonlyMap<string, SingleRoutes> {
    const single = new Map<string, Map<string, Entry>>();
    const places = new Map<string, { subnets: Prefix[]; blocks: ReadonlyMap<string, Prefix[]> }>();
    for (const network of program.networks) {
      const entries = this.#networks.get(network.id) ?? new Map<string, Entry>();
      for (const entry of entries.values())
        entry.expiresAtMs ??= nowMs + (entry.isInactive ? lingerMs.drained : lingerMs.unknown);
      single.set(network.id, entries);
      const subnets = partsOf(network).flatMap(({ subnet }) => parsePrefix(subnet) ?? []);
      places.set(network.id, { subnets, blocks: blocksOf(network) });
    }
    const add = ({ nodeId, networkId, address, value, isInactive }: HeldAddress): void => {
      const place = places.get(networkId);
      if (!place || value === undefined || !place.subnets.some((subnet) => contains(subnet, value))) return;
      if (place.blocks.get(nodeId)?.some((block) => contains(block, value))) return;
      single.get(networkId)?.set(address, { nodeId, isInactive });
    };
    for (const item of program.balance) addressesOf(item).forEach(add);
    for (const { nodeId, networkId, address = '' } of program.attachments ?? [])
      add({ nodeId, networkId, address, value: parseIpv4(address), isInactive: false });
    const routes = new Map<string, SingleRoutes>();
    this.#networks.clear();
    for (const [networkId, entries] of single) {
      for (const [address, { expiresAtMs = nowMs }] of entries)
        if (nowMs > expiresAtMs) entries.delete(address);
      this.#networks.set(networkId, entries);
      routes.set(networkId, new Map([...entries].map(([address, entry]) => [address, entry.nodeId])));
    }
    return routes;
  }
}

const addressesOf = memoized(({ endpoints, inactive = [] }: BalanceItem): HeldAddress[] =>
  [...inactive, ...endpoints].flatMap(({ nodeId, networks }, index) =>
    networks.map(({ networkId, address }) => ({
      nodeId,
      networkId,
      address,
      value: parseIpv4(address),
      isInactive: index < inactive.length,
    })),
  ),
);

const blocksOf = memoized(({ blocks }: NetworkItem): Map<string, Prefix[]> => {
  const entries = Object.entries(blocks) as [string, string[]][];
  return new Map(
    entries.map(([nodeId, texts]) => [nodeId, texts.flatMap((text) => parsePrefix(text) ?? [])]),
  );
});
