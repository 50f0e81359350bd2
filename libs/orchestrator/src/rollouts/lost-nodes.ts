/**
 * Detects that a node with the new version was lost. Gateways send requests to a dead node until the leader declares it
 * down, and those errors must not count against the version.
 */
import { isWanted, type ClusterView, type NodeId, type Service, type Task } from '#libs/model';
import { hasEnded, isLost, wasInterrupted } from '../task-predicates.js';
import { limits } from './limits.js';

/** The nodes that get the new version's requests. */
export function nodesOnTrial(view: ClusterView, service: Readonly<Service>): NodeId[] {
  const serving = newTasks(view, service).filter((task) => isWanted(task) && task.status.state === 'running');
  return [...new Set(serving.flatMap(({ nodeId }) => nodeId ?? []))];
}

export function hasJustLostTask(view: ClusterView, service: Readonly<Service>, nowMs: number): boolean {
  // `atMs` may be in the future if an earlier leader's clock was ahead. `Math.abs` keeps such a time from hiding the
  // new version's errors for long.
  const isRecent = (atMs: number): boolean => Math.abs(nowMs - atMs) < limits.lostTaskMs;
  return newTasks(view, service).some((task) => {
    // A node that reconnects at once stops its task cleanly, so only the successor still shows the loss.
    if (task.cause === 'drain' && isRecent(task.createdAtMs)) return true;
    const isGone = wasInterrupted(task) || (!hasEnded(task) && isLost(view, task));
    return isGone && (isWanted(task) || isRecent(task.updatedAtMs));
  });
}

function newTasks(view: ClusterView, { id, revisionId }: Readonly<Service>): Readonly<Task>[] {
  return view.tasksOfService(id).filter((task) => task.revisionId === revisionId);
}
