/** Applies the restart policy to a task that ended. Source: SwarmKit `orchestrator/restart`. */
import type { Task } from '#libs/model';
import { restartConditionOf, restartRules } from './policy.js';
import type { ServiceBoard, Slot } from './service-board.js';
import { ownTime } from './term.js';

export type RestartVerdict = { kind: 'restart'; delayMs: number } | { kind: 'leave' };

/** A slot that restarts this often within the window is slowed down, whatever delay the user chose. */
const brakeRestarts = 4;
const brakeWindowMs = 10_000;
const brakeDelayMs = 1_000;

/** `atMs` is the time of the decision. Attempts count if they lie within the policy's window before it. */
export function restartVerdict(
  board: ServiceBoard,
  slot: Slot,
  ended: Readonly<Task>,
  atMs: number,
): RestartVerdict {
  const template = board.templateOf(ended.revisionId) ?? board.template;
  const rules = restartRules(template);
  if (rules.condition === 'none') return { kind: 'leave' };
  // Do not retry a scheduled run under Docker's default policy, which would retry it forever.
  if (board.run !== undefined && rules.condition === 'any' && rules.maxAttempts === 0)
    return { kind: 'leave' };
  // Restart a job only on failure, or it would never finish.
  const onFailureOnly = restartConditionOf(board.service.spec, template) === 'on-failure' || board.isJob;
  if (onFailureOnly && ended.status.state === 'complete') return { kind: 'leave' };
  // Attempts of another version do not count: the user has changed something that may have been the cause.
  const restarts = slot.tasks.filter(
    (task) => task.cause === 'restart' && task.revisionId === ended.revisionId,
  );
  // Attempts under an earlier leader are left out, because their age is unknown. Counting them as recent could stop a
  // replica permanently.
  const countWithin = (windowMs: number): number =>
    restarts.filter(
      (task) =>
        ownTime(board.input, task, task.createdAtMs) === task.createdAtMs &&
        task.createdAtMs > atMs - windowMs,
    ).length;
  const attempts = rules.windowMs === 0 ? restarts.length : countWithin(rules.windowMs);
  if (rules.maxAttempts > 0 && attempts >= rules.maxAttempts) return { kind: 'leave' };
  // Enforce a minimum delay, or a program that exits at once would keep the whole cluster's log busy.
  const hot = countWithin(brakeWindowMs) >= brakeRestarts;
  return { kind: 'restart', delayMs: hot ? Math.max(rules.delayMs, brakeDelayMs) : rules.delayMs };
}
