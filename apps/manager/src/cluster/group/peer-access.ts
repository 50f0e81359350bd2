/** Decides which manager certificates may exchange Raft messages with this manager. Pure. */
import type { ClusterView } from '#libs/model';
import { judgeManager } from '#libs/pki';
import { rosterOf } from '../membership/role.js';

/**
 * Decides whether to accept a peer that is not a known member. A manager without a leader may have missed promotions,
 * so it accepts unknown nodes, and keeps accepting the one that turns out to be the leader. `leader` is a Raft ID.
 */
export function mayJoinRaft(
  view: Pick<ClusterView, 'nodes' | 'cluster'>,
  leader: string | undefined,
  peer: { member: string; nodeId: string; validFrom: string },
): boolean {
  const verdict = judgeManager(rosterOf(view), peer);
  return verdict === 'current' || (verdict === 'unknown' && (leader === undefined || leader === peer.member));
}
