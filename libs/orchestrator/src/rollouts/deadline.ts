/** The time limits of a rollout: `enxame.rollout.deadline`, and those that a deployment adds. */
import {
  formatDuration,
  isJob,
  portWaitOf,
  taskNameOf,
  type ClusterView,
  type Service,
  type Task,
} from '#libs/model';
import type { ServiceBoard } from '../service-board.js';
import { isLive, mayRunUnseen, runs } from '../task-predicates.js';
import { ownTime } from '../term.js';
import { holdOn } from '../volumes/stack-snapshots.js';
import { limits, shortWaitMsOf } from './limits.js';
import { nodesMeantFor } from './no-node.js';
import { amended, isOfRollout, latestRollout, rolloutRules, type Failure } from './record.js';
import { dirtySlots } from './replace.js';
import { rolloutSettings } from './settings.js';
import { startedAtMsOf } from './uptime.js';

/** Starts the rollout's timer if necessary. A new leader starts it again. */
function timerStartMs(board: ServiceBoard, timer: 'timedSinceMs' | 'blockedSinceMs'): number {
  const { input, service } = board;
  const sinceMs = latestRollout(service)[timer];
  if (sinceMs === undefined) board.patchService(amended(service, { [timer]: input.nowMs }));
  return ownTime(input, service, sinceMs ?? input.nowMs);
}

/** True once the timer has run for `ms`, or the rollout has ended. Until then, has the service planned again at that moment. */
export function hasPassed(
  board: ServiceBoard,
  timer: 'timedSinceMs' | 'blockedSinceMs',
  ms: number,
): boolean {
  if (latestRollout(board.service).state !== 'running') return true;
  return board.hasReached(timerStartMs(board, timer) + ms);
}

/** Why a task of the service cannot start: it lacks a node, an image, a volume or a dependency. */
export function blockageOf(view: ClusterView, service: Readonly<Service>): string | undefined {
  const { id, spec, revisionId } = service;
  const live = view.tasksOfService(id).filter(isLive);
  const unseen = isJob(spec) ? live.find((task) => mayRunUnseen(view, task)) : undefined;
  if (unseen !== undefined)
    return `waiting for ${view.nodes.get(unseen.nodeId!)!.description.hostname}, which is down and may still run it`;
  if (live.length === 0 && (spec.Mode?.Global || spec.Mode?.GlobalJob)) {
    const nodes = nodesMeantFor(view, service);
    const isOpen = nodes.some((node) => node.status.state === 'ready' && node.spec.Availability === 'active');
    if (nodes.length > 0 && !isOpen) return 'all its nodes are down, paused or drained';
  }
  return live
    .filter((task) => task.status.state !== 'running' && holdOn(view, task) === undefined)
    .sort((a, b) => Number(b.revisionId === revisionId) - Number(a.revisionId === revisionId))
    .map(({ status, waitsFor }) => status.error || waitsFor)
    .find(Boolean);
}

/**
 * Returns a failure if the rollout has passed the service's own deadline. Without one, a deployment's limits apply.
 * Passing those only marks the rollout, because an undo must still arrive when a missing node returns.
 */
export function checkTime(board: ServiceBoard): Failure | undefined {
  const { input, service } = board;
  const { deadlineMs } = rolloutSettings(service.spec);
  if (deadlineMs !== undefined && !board.isJob) {
    const reason = stallOf(board, deadlineMs);
    return reason === undefined ? undefined : { reason };
  }
  const { isDeployed, blockedSinceMs, overdue: known } = latestRollout(service);
  if (!isDeployed) return undefined;
  const blockage = blockageOf(input.view, service);
  if (blockage === undefined && blockedSinceMs !== undefined)
    board.patchService(amended(service, { blockedSinceMs: undefined }));
  const isStuck = blockage !== undefined && hasPassed(board, 'blockedSinceMs', shortWaitMsOf(service.spec));
  const startMs = Math.max(limits.startMs, shortWaitMsOf(service.spec));
  const overdue = isStuck ? blockage : board.isJob ? undefined : stallOf(board, startMs);
  if (overdue !== known) board.patchService(amended(board.service, { overdue }));
  return undefined;
}

/**
 * The clock restarts when a new task starts running or is replaced because its node was lost. The delay between slots and
 * the monitor time do not count.
 */
function stallOf(board: ServiceBoard, limitMs: number): string | undefined {
  const { service, input } = board;
  const tasks = board.tasks().filter((task) => board.isCurrent(task) && isOfRollout(board, task));
  const awaited = tasks.find((task) => isLive(task) && task.status.state !== 'running');
  // `ports.ts` times a task that waits for its port, so that the failure names the port.
  if (awaited && portWaitOf(awaited.status)) return undefined;
  if (awaited === undefined && dirtySlots(board).length === 0) return undefined;
  const { delayMs } = rolloutRules(service);
  let progressAtMs = waitBeganAtMs(board, awaited);
  for (const task of tasks) {
    if (task.cause === 'drain') progressAtMs = Math.max(progressAtMs, ownTime(input, task, task.createdAtMs));
    const hasRun = runs(task) || task.status.upMs !== undefined;
    if (hasRun) progressAtMs = Math.max(progressAtMs, startedAtMsOf(board, task) + delayMs);
  }
  return missedDeadline(board, progressAtMs, limitMs, awaited);
}

function waitBeganAtMs(board: ServiceBoard, awaited: Readonly<Task> | undefined): number {
  const { service, input } = board;
  if (service.rollout !== undefined) return ownTime(input, service, service.rollout.sinceMs);
  if (latestRollout(service).stage === 'watching' && awaited !== undefined)
    return ownTime(input, awaited, awaited.createdAtMs);
  return timerStartMs(board, 'timedSinceMs');
}

/** Returns the failure's reason if `limitMs` has passed since the last progress. `awaited` is a new task that is not running yet. */
export function missedDeadline(
  board: ServiceBoard,
  progressAtMs: number,
  limitMs: number,
  awaited: Readonly<Task> | undefined,
): string | undefined {
  // Count from the start of this leader's term at the earliest, because nothing can progress without a leader.
  if (!board.hasReached(Math.max(progressAtMs, board.input.term?.sinceMs ?? 0) + limitMs)) return undefined;
  const reason = `no progress for ${formatDuration(limitMs)}`;
  if (awaited === undefined) return reason;
  const { state, error = awaited.waitsFor } = awaited.status;
  return `${reason}: task ${taskNameOf(board.service.spec.Name, awaited)} is ${state}${error ? `: ${error}` : ''}`;
}
