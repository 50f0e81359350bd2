/**
 * Scales the Raft election timeout with the cluster's size. A full garbage collection pauses a manager for longer in a
 * larger cluster, about 2 seconds for a million tasks, and a needless election makes every node reconnect and receive
 * all its assignments again. A leader whose connections break is still replaced at once, whatever the size.
 */
import type { ClusterStore } from '#libs/model';
import { defaultLimits, type RaftNode } from '#libs/raft';

/** The timeout grows by one default timeout for each this many tasks. */
const tasksPerTimeout = 250_000;
/**
 * The cost of a node, measured in tasks: its session, and its share of an event loop turn in which all nodes respond.
 */
const tasksPerNode = 100;

export function electionTicksOf({ tasks, nodes }: Record<'tasks' | 'nodes', { size: number }>): number {
  const timeouts = Math.ceil((tasks.size + tasksPerNode * nodes.size) / tasksPerTimeout);
  return Math.max(1, timeouts) * defaultLimits.electionTicks;
}

/** Call once the Raft node has started. Follows the store for as long as the manager runs. */
export function keepElectionTimeout(
  raft: Pick<RaftNode, 'setElectionTicks'>,
  store: Pick<ClusterStore, 'view' | 'watch'>,
): void {
  let ticks = defaultLimits.electionTicks;
  const follow = (): void => {
    const before = ticks;
    ticks = electionTicksOf(store.view());
    if (ticks !== before) raft.setElectionTicks(ticks);
  };
  store.watch(follow);
  follow();
}
