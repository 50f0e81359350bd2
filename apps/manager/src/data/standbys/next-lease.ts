/** Gives the new home its lease before a handover is stored, so that the old one can take over again at once. */
import type { ClusterView } from '#libs/model';
import { promotions, resolveNode } from '#libs/orchestrator';
import type { NodeVolumes } from '../volumes/node-volumes.js';
import { confirmedLeaseOf } from './failover-rules.js';
import type { Promoted } from './promotion-commit.js';
import { takesTasks } from './standby-nodes.js';
import { standbySteps } from './standby-steps.js';

/** Short, because the tasks are stopped during this wait. */
const waitMs = 2_000;

/** Undefined if the old home could not take over again, or the new one is slow. A lease is then offered as usual. */
export async function sendNextLease(
  nodes: Pick<NodeVolumes, 'ask' | 'addressOf'>,
  view: ClusterView,
  {
    standbyId,
    nextStandbyId,
    from,
    to,
    lastRound,
  }: Pick<Promoted, 'standbyId' | 'nextStandbyId' | 'from' | 'to' | 'lastRound'>,
  id: string,
): Promise<Promoted['nextLease']> {
  const {
    state,
    startIndex,
    isReturn,
    diskFault,
    volumes: arriving = [],
  } = promotions.rows(view).get(standbyId) ?? {};
  if (lastRound === undefined || state !== 'running' || isReturn || diskFault) return undefined;
  const { volumes } = confirmedLeaseOf(view, Object.keys(lastRound.volumes), from) ?? {};
  if (volumes?.length !== Object.keys(lastRound.volumes).length || !takesTasks(resolveNode(view, from)))
    return undefined;
  // The leader would release any other volume before the handover is stored.
  if (!volumes.every((name) => arriving.includes(name))) return undefined;
  const ask = standbySteps(nodes, nextStandbyId, { signal: AbortSignal.timeout(waitMs) });
  const witness = { nodeId: from.id, ...nodes.addressOf(from) };
  const isHeld = await ask(to, 'adopt-lease', { id, volumes, witness }).catch(() => false);
  return isHeld === true ? { id, volumes, startIndex } : undefined;
}
