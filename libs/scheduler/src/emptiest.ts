/**
 * A few nodes of many, without a look at all that each has: to replace one task costs about the same in every cluster. What `rankNodes` would
 * choose for tasks that each get a node without the service.
 */
import type { LoadOrder } from './load-order.js';
import type { RankingInput } from './ranking.js';
import { keepsFailing, stayingOfService, type NodeLoad } from './node-load.js';

/** The best node for each of `count` tasks. Undefined: only a ranking of all nodes tells. */
export function emptiestNodes(
  order: LoadOrder,
  { demand, nowMs, accepts }: Pick<RankingInput, 'demand' | 'nowMs' | 'accepts'>,
  count: number,
): NodeLoad[] | undefined {
  if (demand.packs || demand.spreadOver.length > 0 || count > order.size) return undefined;
  const found: NodeLoad[] = [];
  for (const load of order.ascending()) {
    const isFree =
      stayingOfService(load, demand.service.id) === 0 &&
      !keepsFailing(load, demand.revision.id, nowMs) &&
      accepts(load);
    if (isFree && found.push(load) === count) return found;
  }
  return undefined;
}
