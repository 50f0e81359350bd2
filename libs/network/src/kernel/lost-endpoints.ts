/**
 * Tracks the addresses of former endpoints on nodes that are down or removed. Nothing there will ever answer or close a
 * connection, so the balancer resets connections to them.
 */
import type { NetworkProgram } from '../contract.js';
import { contains, parseIpv4, parsePrefix } from '../ipv4.js';

/** How long a task that is no longer an endpoint may still have connections: longer than any sensible stop grace period. */
const drainingMsMax = 15 * 60_000;
/** How long a client may stay silent and still get its reset. TCP keepalive sends a packet after two hours. */
const lostMsMax = 24 * 3_600_000;

interface Entry {
  nodeId: string;
  networkId: string;
  /** Absent while it is an endpoint. */
  leftAtMs?: number;
}

export class LostEndpoints {
  readonly #entries = new Map<string, Entry>();

  update(program: NetworkProgram, nowMs: number): string[] {
    for (const entry of this.#entries.values()) entry.leftAtMs ??= nowMs;
    for (const { endpoints } of program.balance)
      for (const { nodeId, networks } of endpoints)
        for (const { networkId, address } of networks) this.#entries.set(address, { nodeId, networkId });
    for (const { address = '' } of program.attachments ?? []) this.#entries.delete(address);
    const up = new Set<string>(program.peers.filter(({ isDown }) => !isDown).map(({ id }) => id));
    const networks = new Map(program.networks.map((network) => [network.id as string, network]));
    const lost: string[] = [];
    for (const [address, { nodeId, networkId, leftAtMs }] of this.#entries) {
      if (leftAtMs === undefined) continue;
      const network = networks.get(networkId);
      const isUp = up.has(nodeId) || nodeId === program.self;
      const isExpired = nowMs - leftAtMs > (isUp ? drainingMsMax : lostMsMax);
      // Keep the entry while its network is missing. A node drops a network that has no endpoint, as in a failover, and
      // the connections are still open when it returns.
      if (isExpired || (!isUp && network !== undefined && belongsToOther(network.blocks, address, nodeId)))
        this.#entries.delete(address);
      else if (!isUp && network !== undefined) lost.push(address);
    }
    return lost;
  }
}

/** Whether the address is in a block that another node has been given since. */
function belongsToOther(blocks: Record<string, string[]>, address: string, nodeId: string): boolean {
  const value = parseIpv4(address) ?? 0;
  const holds = (block: string): boolean => {
    const prefix = parsePrefix(block);
    return prefix !== undefined && contains(prefix, value);
  };
  // Check the lost node's blocks first. It nearly always still has the block, which saves searching the others.
  return !blocks[nodeId]?.some(holds) && Object.values(blocks).some((owned) => owned.some(holds));
}
