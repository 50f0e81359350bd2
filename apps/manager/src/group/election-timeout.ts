/**
 * How long managers wait for a silent leader. A full garbage collection holds a manager up for as long as its cluster is large, some 2 seconds for
 * a million tasks, and a needless election has every node connect again and hear all that it needs. A leader whose connections break is replaced at
 * once in every cluster.
 */
import type { ClusterStore } from '#libs/model';
import { defaultLimits, type RaftNode } from '#libs/raft';

/** For so many tasks there is one ordinary timeout. */
const tasksPerTimeout = 250_000;
/** A node's session, and its share of a turn in which all nodes answer. */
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
