/**
 * A fast path that picks a few nodes without ranking all of them, so that replacing one task costs about the same in a
 * cluster of any size. It gives the same result as `rankNodes` when each task can get a node that does not run the
 * service yet.
 */
import type { LoadOrder } from './load-order.js';
import type { RankingInput } from './ranking.js';
import { keepsFailing, stayingOfService, type NodeLoad } from './node-load.js';

/** Returns the best node for each of `count` tasks, or undefined if a full ranking is needed. */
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
