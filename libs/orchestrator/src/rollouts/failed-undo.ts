/** An undo of a version that works is taken back if the earlier version fails. */
import { isWanted } from '#libs/model';
import type { ServiceBoard } from '../service-board.js';
import { isWriter } from '../task-data.js';
import { rolloutRules, undoesProven } from './record.js';

/**
 * Whether a failed undo returns to the version that it left. If it has had the service's data to itself, it may have
 * converted them, so that is left to its deployment or the user.
 */
export function givesUpUndo(board: ServiceBoard): boolean {
  const { input, service } = board;
  if (!undoesProven(service) || rolloutRules(service).failureAction === 'continue') return false;
  const tasks = board.tasks();
  return (
    tasks.some((task) => !board.isCurrent(task) && isWanted(task) && board.isRunning(task)) ||
    !tasks.some((task) => isWriter(input.view, task) || task.status.container?.hasAnonymousVolumes)
  );
}
