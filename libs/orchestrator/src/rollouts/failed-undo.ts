/** An undo of a version that works is taken back if the earlier version fails. */
import { isWanted, type Change, type ClusterView, type Service, type Task } from '#libs/model';
import type { ServiceBoard } from '../service-board.js';
import { isWriter } from '../task-data.js';
import { amended, rolloutRules, undoesProven } from './record.js';

export function givesUpUndo(board: ServiceBoard): boolean {
  const { input, service } = board;
  if (!undoesProven(service) || rolloutRules(service).failureAction === 'continue') return false;
  return mayReturnFromUndo(
    input.view,
    board.tasks(),
    (task) => !board.isCurrent(task) && board.isRunning(task),
  );
}

/**
 * Whether a failed undo may return to the version that it left. If it has had the service's data to itself, it may have
 * converted them, so that is left to its deployment or the user.
 */
export function mayReturnFromUndo(
  view: ClusterView,
  tasks: readonly Readonly<Task>[],
  isOldAndRunning: (task: Readonly<Task>) => boolean,
): boolean {
  return (
    tasks.some((task) => isWanted(task) && isOldAndRunning(task)) ||
    !tasks.some((task) => isWriter(view, task) || task.status.container?.hasAnonymousVolumes)
  );
}

/** Fails an undo that cannot return, for a reason that only the manager knows. */
export function pausedUndo(service: Readonly<Service>, reason: string, nowMs: number): Change {
  const fields = amended(service, { state: 'failed', stage: 'paused', reason, endedAtMs: nowMs });
  return { op: 'patch', table: 'services', id: service.id, ifVersion: service.version, fields };
}
