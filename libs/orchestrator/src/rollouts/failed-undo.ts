/** An undo of a version that works is taken back if the earlier version fails. */
import { isWanted, type ClusterView, type Task } from '#libs/model';
import type { ServiceBoard } from '../service-board.js';
import { isWriter } from '../task-data.js';
import { rolloutRules, undoesProven } from './record.js';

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
function mayReturnFromUndo(
  view: ClusterView,
  tasks: readonly Readonly<Task>[],
  isOldAndRunning: (task: Readonly<Task>) => boolean,
): boolean {
  return (
    tasks.some((task) => isWanted(task) && isOldAndRunning(task)) ||
    !tasks.some((task) => isWriter(view, task) || task.status.container?.hasAnonymousVolumes)
  );
}
