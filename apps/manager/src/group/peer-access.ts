/** Which manager certificates may speak Raft with this manager. Pure. */
import type { ClusterView } from '#libs/model';
import { judgeManager } from '#libs/pki';
import { rosterOf } from '../membership/role.js';

/**
 * For a peer that is not a known member. A manager without a leader may have missed promotions, so it listens to nodes that
 * it does not know, and goes on listening to the one that turns out to lead. `leader`: a Raft id.
 */
export function mayJoinRaft(
  view: Pick<ClusterView, 'nodes' | 'cluster'>,
  leader: string | undefined,
  peer: { member: string; nodeId: string; validFrom: string },
): boolean {
  const verdict = judgeManager(rosterOf(view), peer);
  return verdict === 'current' || (verdict === 'unknown' && (leader === undefined || leader === peer.member));
}
