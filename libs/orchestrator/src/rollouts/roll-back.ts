/** The leader's own rollback, after a failed rollout. */
import { isWanted } from '#libs/model';
import { isOnTrial, rolledBackStatus } from '../rollout-status.js';
import type { ServiceBoard } from '../service-board.js';
import { recordSpecChange } from './history.js';
import { withKeptLabelsOf, withScaleOf } from './restored-spec.js';
import { rolloutSettings } from './settings.js';

/** `reason` follows "due to". Returns false if there is no spec to go back to. */
export function rollBack(board: ServiceBoard, reason: string): boolean {
  const { service } = board;
  const { view, nowMs } = board.input;
  const { previousSpec, previousRevisionId } = service;
  if (previousSpec === undefined || previousRevisionId === undefined) return false;
  const { strategy, deadlineMs } = rolloutSettings(service.spec);
  const earlier = withKeptLabelsOf(service.spec, previousSpec);
  const spec = strategy === undefined ? earlier : withScaleOf(service.spec, earlier);
  const change = { spec, author: 'enxame', atMs: nowMs, rollbackReason: reason };
  const { release, rows } = recordSpecChange(view, service, change);
  board.patchService({
    spec,
    revisionId: previousRevisionId,
    previousSpec: undefined,
    previousRevisionId: undefined,
    release,
    // Services without the labels keep Swarm's exact messages.
    updateStatus: { ...rolledBackStatus(reason, nowMs), ...(deadlineMs !== undefined && { reason }) },
  });
  board.write(rows);
  endSplit(board);
  return true;
}

/** Ends the split of the traffic. A version that was still being tested and is no longer wanted stops at once. */
export function endSplit(board: ServiceBoard): void {
  const { service } = board;
  const { rollout } = service;
  if (rollout === undefined) return;
  board.patchService({ rollout: undefined, traffic: undefined });
  if (!isOnTrial(service) || rollout.revisionId === service.revisionId) return;
  for (const task of board.tasks())
    if (task.revisionId === rollout.revisionId && isWanted(task)) board.desire(task, 'shutdown');
}
