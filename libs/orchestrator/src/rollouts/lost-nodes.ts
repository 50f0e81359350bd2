/**
 * Detects that a node with the new version was lost. Gateways send requests to a dead node until the leader declares it
 * down, and those errors must not count against the version.
 */
import { isWanted, type ClusterView, type NodeId, type Service } from '#libs/model';
import { currentTasksOf, hasEnded, isLost, runs, wasInterrupted } from '../task-predicates.js';
import { limits } from './limits.js';

/** The nodes that get the new version's requests. */
export function nodesOnTrial(view: ClusterView, service: Readonly<Service>): NodeId[] {
  const serving = currentTasksOf(view, service).filter(runs);
  return [...new Set(serving.flatMap(({ nodeId }) => nodeId ?? []))];
}

export function hasJustLostTask(view: ClusterView, service: Readonly<Service>, nowMs: number): boolean {
  // `atMs` may be in the future if an earlier leader's clock was ahead. `Math.abs` keeps such a time from hiding the
  // new version's errors for long.
  const isRecent = (atMs: number): boolean => Math.abs(nowMs - atMs) < limits.lostTaskMs;
  return currentTasksOf(view, service).some((task) => {
    // Check the successor too: a node that reconnects at once stops its task cleanly, which hides the loss.
    if (task.cause === 'drain' && isRecent(task.createdAtMs)) return true;
    const isGone = wasInterrupted(task) || (!hasEnded(task) && isLost(view, task));
    return isGone && (isWanted(task) || isRecent(task.updatedAtMs));
  });
}
