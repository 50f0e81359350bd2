/**
 * Derives the blocked paths between nodes from each node's link tests. A test through the overlay fails at both ends
 * even if only one direction is blocked. Pure.
 */
import type { GatheredHealth } from '#libs/model';
import type { BlockedPath } from './facts.js';

/**
 * `nodes` must be the nodes that are up. A node that is down responds to no other node, which says nothing about its
 * paths.
 */
export function blockedPaths(nodes: readonly GatheredHealth[]): BlockedPath[] {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const found = nodes.flatMap((node) =>
    (node.health?.links?.faults ?? []).flatMap(({ to, port, how, packetBytes }): BlockedPath[] => {
      const other = byId.get(to);
      if (other === undefined) return [];
      const hasCome = port.endsWith('/udp') && other.health?.heard?.includes(node.id) === true;
      const [from, into] = hasCome ? [other, node] : [node, other];
      const way = { from: from.hostname, into: { name: into.hostname, address: into.address }, port, how };
      return [packetBytes === undefined ? way : { ...way, packetBytes }];
    }),
  );
  const keyOf = (way: BlockedPath): string => `${way.from} ${way.into.name} ${way.port}`;
  return found.filter((way, place) => found.findIndex((one) => keyOf(one) === keyOf(way)) === place);
}
