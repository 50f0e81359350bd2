/** Plans a service that a deployment has stopped. Its tasks stay in the history, with their logs. */
import { isWanted } from '#libs/model';
import { end, endSplit } from './rollouts/failure.js';
import { latestRollout } from './rollouts/record.js';
import type { ServiceBoard } from './service-board.js';

export function planHaltedService(board: ServiceBoard): void {
  for (const task of board.tasks()) {
    if (!task.isHalted)
      board.patchTask(task, { isHalted: true, ...(isWanted(task) && { desiredState: 'shutdown' }) });
  }
  if (latestRollout(board.service).state === 'running')
    end(board, { state: 'failed', stage: 'watching', reason: 'its deployment stopped it' });
  endSplit(board);
}
