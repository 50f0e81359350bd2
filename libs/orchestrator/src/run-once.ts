/**
 * With the restart condition `none`, a program may not be safe to repeat. Once it has started, neither a drain nor the loss
 * of its node starts it again. It only follows its volumes, whose move stops the old task first.
 */
import type { Task } from '#libs/model';
import { restartRules } from './policy.js';
import type { ServiceBoard } from './service-board.js';
import { hasLostLease, mayBeRunning } from './task-predicates.js';
import { mustFollowVolume } from './volumes/task-volumes.js';

export function mustNotRepeat(board: ServiceBoard, task: Readonly<Task>): boolean {
  return (
    !board.isJob &&
    !board.isGlobal &&
    restartRules(board.templateOf(task.revisionId)).condition === 'none' &&
    (mayBeRunning(task) || task.status.upMs !== undefined) &&
    !hasLostLease(task) &&
    !mustFollowVolume(board.input.view, task)
  );
}

export function endForGood(board: ServiceBoard, task: Readonly<Task>): void {
  board.patchTask(task, { desiredState: 'shutdown', isFinal: true });
}
