/**
 * A job that a deployment runs, such as a migration, may not be safe to repeat. So a task that has started is never
 * moved: it finishes on its node, and if it is lost all the same, the job fails.
 */
import { isWanted, type Task } from '#libs/model';
import { end } from './rollouts/failure.js';
import { latestRollout } from './rollouts/record.js';
import type { ServiceBoard, Slot } from './service-board.js';
import { mayBeRunning } from './task-predicates.js';
import { mustFollowVolume } from './volumes/task-volumes.js';

/**
 * True for a task that keeps its slot although its node is drained or no longer meets the constraints. A node that is
 * down may still run it too, so it is awaited until the deployment gives up.
 */
export function mayFinish(board: ServiceBoard, task: Readonly<Task>): boolean {
  const { view } = board.input;
  return isDeployed(board) && mayBeRunning(task) && view.nodes.get(task.nodeId ?? '') !== undefined;
}

/** Halts the job if one of its tasks was cut short, so that no other planner fills that slot again. */
export function haltIfCutShort(board: ServiceBoard): void {
  if (!isDeployed(board)) return;
  const { revisionId } = board.service;
  for (const slot of board.sortedSlots())
    for (const task of slot.tasks.filter((each) => each.revisionId === revisionId)) {
      const why = whyCutShort(board, slot, task);
      if (why === undefined) continue;
      board.desire(task, 'shutdown');
      if (board.service.haltedRevisionId !== revisionId) board.patchService({ haltedRevisionId: revisionId });
      const reason = `it was cut short, because ${why}. Check what it has changed before you deploy again`;
      if (latestRollout(board.service).state === 'running') end(board, { state: 'failed', reason });
    }
}

function isDeployed({ input, isJob, service }: ServiceBoard): boolean {
  return isJob && input.isDeployedJob?.(input.view, service) === true;
}

function whyCutShort(
  { input: { view } }: ServiceBoard,
  slot: Slot,
  task: Readonly<Task>,
): string | undefined {
  const node = view.nodes.get(task.nodeId ?? '');
  const name = node?.description.hostname ?? 'its node';
  const { state, upMs } = task.status;
  if (!isWanted(task)) {
    // The task was being moved, but had started before its node learned of that.
    const hasGoneOn = slot.tasks.some(
      (other) =>
        other.revisionId === task.revisionId && (mayBeRunning(other) || other.status.state === 'complete'),
    );
    return state === 'shutdown' && upMs !== undefined && !hasGoneOn ? `it was stopped on ${name}` : undefined;
  }
  if (state === 'shutdown' || state === 'orphaned') return `it was stopped on ${name}`;
  if (!mayBeRunning(task)) return undefined;
  if (node === undefined) return 'its node was removed';
  if (node.status.stopping !== undefined) return `${name} is shutting down`;
  return mustFollowVolume(view, task) ? 'its volume is being moved or replaced' : undefined;
}
