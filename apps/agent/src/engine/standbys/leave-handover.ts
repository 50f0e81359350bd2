/** Lets the automatic standbys take over before this node leaves its cluster. */
import { EnxameError } from '#libs/model';
import { leaderWaitMs } from './handover-wait.js';
import type { LeaseKeeper } from './lease-keeper.js';

export interface LeavingNode {
  leases: Pick<LeaseKeeper, 'isRunning' | 'leavingVolumes' | 'untilHandedOver'>;
  hasLeader(): boolean;
  /** Has the leader drain this node, or ends that drain. */
  setLeaving(isLeaving: boolean): void;
  /** Returns the names of the containers that it has stopped. */
  stopPlainUsersOf(volumes: readonly string[]): Promise<string[]>;
  sleep(ms: number): Promise<void>;
}

const pollMs = 250;

/** Throws if leaving would lose writes, unless forced. */
export async function handOverBeforeLeaving(node: LeavingNode, force: boolean): Promise<void> {
  const { leases } = node;
  // Wait for a leader, because the agent may have just started, or an election may be under way.
  for (let ms = 0; ms < leaderWaitMs && leases.isRunning && !node.hasLeader(); ms += pollMs)
    await node.sleep(pollMs);
  const volumes = leases.leavingVolumes;
  if (volumes.length === 0) return;
  const refusal = (advice: string): EnxameError =>
    new EnxameError(
      'failed-precondition',
      `this node stays in the cluster, because no standby has taken over ${volumes.join(', ')}. ${advice}. To leave anyway, and lose the latest writes, use --force`,
    );
  if (!node.hasLeader()) {
    // A node whose leases have ended was removed or replaced, and has nothing to hand over.
    if (force || !leases.isRunning) return;
    throw refusal('No leader answers, so try again later');
  }
  node.setLeaving(true);
  const stopped = (await node.stopPlainUsersOf(volumes)).join(', ');
  if ((await leases.untilHandedOver()) || force) return;
  node.setLeaving(false);
  throw refusal(`See "enxame status"${stopped && `, and start these containers again: ${stopped}`}`);
}
