/**
 * Stops a node's tasks when its machine shuts down, without failing the requests that other nodes balance to them.
 *
 * With a leader, this is a drain: replacements start elsewhere, and each task leaves all balancers before its stop
 * signal. Without a leader, or if the drain takes too long, the node itself makes its peers drop its endpoints, and
 * then stops the remaining tasks.
 */
import type { Log } from '#libs/log';

export interface Evacuation {
  /** Asks the leader to drain this node, now and in every later session. */
  requestDrain(): void;
  hasLeader(): boolean;
  /** Running tasks that the leader has not told to stop. */
  countServing(): number;
  /** Resolves when the other nodes have stopped sending new connections here. */
  withdrawEndpoints(): Promise<void>;
  /** Waits for open connections, then stops each task with its own signal and grace period. */
  stopTasks(): Promise<void>;
  sleep(ms: number): Promise<void>;
  log: Log;
}

/** Time for replacements to be pulled and become healthy. */
export const drainWaitMs = 30_000;
/** Longer than an election. */
export const leaderWaitMs = 5_000;
const pollMs = 100;

export async function evacuate(node: Evacuation): Promise<void> {
  node.requestDrain();
  let leaderlessMs = 0;
  for (let waitedMs = 0; waitedMs < drainWaitMs && leaderlessMs < leaderWaitMs; waitedMs += pollMs) {
    if (node.countServing() === 0) break;
    await node.sleep(pollMs);
    leaderlessMs = node.hasLeader() ? 0 : leaderlessMs + pollMs;
  }
  const tasks = node.countServing();
  if (tasks > 0) {
    const reason = node.hasLeader() ? 'their replacements are not running yet' : 'the cluster has no leader';
    node.log('warn', 'stopping tasks that have not been replaced', { tasks, reason });
    await node.withdrawEndpoints();
  }
  await node.stopTasks();
}
