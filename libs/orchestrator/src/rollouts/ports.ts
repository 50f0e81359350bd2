/**
 * Decides whether a version serves: a task that runs proves little if clients cannot connect to it. The leader asks the
 * nodes where the tasks listen, and passes the answers in as `PlanningInput.entrancesOf`.
 *
 * A task that listens in the wrong place is evidence against its version. A task that listens nowhere gets more time,
 * because it may be slow, or follow an elected replica.
 */
import { formatDuration, isWanted, waitingForPorts, type ServedBy, type Task } from '#libs/model';
import type { ServiceBoard } from '../service-board.js';
import { isWriter } from '../task-data.js';
import type { ClosedPort, Entrance, PortFinding } from './entrance.js';
import { amended, isProven, latestOf, rolloutRules, type Failure } from './record.js';
import { rolloutSettings } from './settings.js';
import { startedAtMsOf } from './uptime.js';

export type PortVerdict =
  | { is: 'open' | 'waiting' }
  /**
   * `rollback` whatever the failure action says, because a pause would leave the service down. `stop` rolls back
   * only if the failure action says so. `record` changes only the outcome, because the earlier version is not known to be better.
   */
  | { is: 'failed'; failure: Failure; action: 'rollback' | 'stop' | 'record' };

/** How long a task may keep a port closed, counted from its start. */
const closedMsMax = {
  /** A sole writer may be initializing or migrating its data, and stopping that could do harm. */
  writer: { loopback: 300_000, elsewhere: 300_000, silent: 3_600_000 },
  /** The task takes no connections yet, so patience costs nothing. */
  waiting: { loopback: 30_000, elsewhere: 300_000, silent: 300_000 },
  running: { loopback: 30_000, elsewhere: 120_000, silent: 300_000 },
};
/** How long a task gets after another replica has begun to listen. */
const followMs = 30_000;
/** A task that has run for long may close its port for a moment. */
const confirmMs = 10_000;
const unansweredMsMax = 120_000;
const noticeMs = 2_000;

const portless =
  'a route without a port: the image does not expose exactly one. Set the label enxame.http.port';

const hasServed = (entrance: Entrance): entrance is Entrance & { servedBy: ServedBy } =>
  entrance.servedBy !== 'none' && entrance.servedBy !== 'unknown';

/** Shares a transaction with the first replacement, after which the old tasks can no longer be asked. */
function recordServedPorts(board: ServiceBoard, entrances: readonly Entrance[]): void {
  const { state, servedPorts: known } = latestOf(board.service);
  const added = entrances.filter(hasServed).filter(({ key }) => known?.[key] === undefined);
  if (state !== 'running' || added.length === 0) return;
  const servedPorts = { ...known, ...Object.fromEntries(added.map(({ key, servedBy }) => [key, servedBy])) };
  board.patchService(amended(board.service, { servedPorts }));
}

/**
 * `during` a rollout, judges only what the earlier version served, and `waiting` means that no further task may be
 * replaced yet. At its `end`, judges all entrances.
 */
export function judgePorts(board: ServiceBoard, moment: 'during' | 'end'): PortVerdict {
  const { input, service } = board;
  const entrances = input.entrancesOf === undefined ? [] : input.entrancesOf(input.view, service);
  // A rollback must not wait, or the restart planner would bring the failed version back.
  const mayWait = moment === 'end' || latestOf(service).kind !== 'rollback';
  if (entrances === undefined) return { is: mayWait ? 'waiting' : 'open' };
  recordServedPorts(board, entrances);
  const verdicts = entrances
    .filter(({ servedBy }) => moment === 'end' || servedBy === 'every' || servedBy === 'one')
    .flatMap((entrance) => judgeEntrance(board, entrance, moment));
  const failed = verdicts.find(({ is }) => is === 'failed');
  return failed ?? { is: mayWait && verdicts.length > 0 ? 'waiting' : 'open' };
}

const isWaiting = ({ status }: Readonly<Task>): boolean =>
  status.state === 'starting' && status.message.startsWith(waitingForPorts);

/** Returns a verdict for each task that stands in the way. */
function judgeEntrance(board: ServiceBoard, entrance: Entrance, moment: 'during' | 'end'): PortVerdict[] {
  const { servedBy } = entrance;
  const found = board
    .tasks()
    .filter((task) => isWanted(task) && board.isCurrent(task) && (board.isRunning(task) || isWaiting(task)))
    .map((task) => ({ task, finding: entrance.findingOf(task) }));
  const openSinceMs = found.reduce(
    (first, { finding }) => (finding?.is === 'open' ? Math.min(first, finding.sinceMs) : first),
    Infinity,
  );
  const waiting: PortVerdict[] = moment === 'end' || servedBy === 'every' ? [{ is: 'waiting' }] : [];
  return found.flatMap(({ task, finding }): PortVerdict[] => {
    const blocks = isWaiting(task) ? [] : waiting;
    if (finding === undefined) return blocks;
    if (finding.is === 'open') return [];
    const fail = (reason: string): PortVerdict[] => [
      { is: 'failed', action: actionFor(board, entrance, task), failure: { reason } },
    ];
    if (finding.is === 'portless') return fail(portless);
    if (finding.is === 'unanswered') {
      if (moment === 'during') return [];
      return isPast(board, finding.sinceMs + unansweredMsMax) ? [unanswered(board, task)] : blocks;
    }
    const mayFollow = servedBy === 'some' || (servedBy !== 'every' && finding.is !== 'loopback');
    if (mayFollow && openSinceMs < Infinity && !isWaiting(task)) {
      // Replicas that start together differ a little, so this one may still open its port.
      const isSettled = servedBy === 'some' || isProven(board.service);
      return isSettled || isPast(board, openSinceMs + followMs) ? [] : blocks;
    }
    if (moment === 'end') announce(board, finding);
    // A task that served before the change has finished starting, and its clients are being refused now.
    const wasServing =
      hasServed(entrance) && keepsTasks(board) && task.rolloutId !== latestOf(board.service).id;
    const isDue = wasServing ? isPast(board, finding.sinceMs + noticeMs) : isOverdue(board, task, finding);
    return isDue ? fail(reasonOf(board, entrance, task, finding)) : blocks;
  });
}

function isPast(board: ServiceBoard, atMs: number): boolean {
  if (atMs > board.input.nowMs) board.wakeAt(atMs);
  return atMs <= board.input.nowMs;
}

function isSoleWriter(board: ServiceBoard, task: Readonly<Task>): boolean {
  if (!isWriter(board.input.view, task) && !task.status.container?.hasAnonymousVolumes) return false;
  const startsFirst =
    latestOf(board.service).stage === 'replacing' && rolloutRules(board.service).order === 'start-first';
  return !startsFirst || board.isSingleWriter(task);
}

function limitMsOf(board: ServiceBoard, task: Readonly<Task>, { is }: ClosedPort): number {
  const kind = isSoleWriter(board, task) ? 'writer' : isWaiting(task) ? 'waiting' : 'running';
  const { deadlineMs } = rolloutSettings(board.service.spec);
  return is === 'loopback' || isWaiting(task) ? closedMsMax[kind][is] : (deadlineMs ?? closedMsMax[kind][is]);
}

function isOverdue(board: ServiceBoard, task: Readonly<Task>, closed: ClosedPort & PortFinding): boolean {
  const endMs = startedAtMsOf(board, task) + limitMsOf(board, task, closed);
  return isPast(board, Math.max(endMs, closed.sinceMs + confirmMs));
}

/** True if the rollout is for a change that replaces no task, such as that of a label. */
function keepsTasks({ service }: ServiceBoard): boolean {
  const { kind, from, to } = latestOf(service);
  return kind === 'check' && from?.number !== to.number && service.previousRevisionId === service.revisionId;
}

function actionFor(board: ServiceBoard, entrance: Entrance, task: Readonly<Task>) {
  const { stableRevisionId, revisionId } = board.service;
  if (latestOf(board.service).stage === 'watching')
    return hasServed(entrance) && keepsTasks(board) ? 'rollback' : 'record';
  const mayHaveServed = entrance.servedBy === 'unknown' && (stableRevisionId ?? revisionId) !== revisionId;
  if (!hasServed(entrance) && !mayHaveServed) return 'record';
  // The new version may have converted the data.
  return isSoleWriter(board, task) ? 'stop' : 'rollback';
}

/** Shows the wait in the rollout's record. A rollback's message stays, because it has the cause. */
function announce(board: ServiceBoard, { port, sinceMs }: ClosedPort & PortFinding): void {
  const { state, kind, message } = latestOf(board.service);
  if (state !== 'running' || kind === 'rollback' || message?.startsWith(waitingForPorts)) return;
  if (isPast(board, sinceMs + noticeMs))
    board.patchService(amended(board.service, { message: `${waitingForPorts} port ${port}` }));
}

function nameOf({ input, service }: ServiceBoard, { slot, nodeId }: Readonly<Task>): string {
  return `${service.spec.Name}.${slot || input.view.nodes.get(nodeId ?? '')?.description.hostname}`;
}

function reasonOf(
  board: ServiceBoard,
  { isPublished }: Entrance,
  task: Readonly<Task>,
  closed: ClosedPort,
): string {
  const { is, port, others, address = 'localhost' } = closed;
  const texts = {
    loopback: `listens on port ${port} only on ${address}. Make the program listen on 0.0.0.0`,
    elsewhere: `listens on ${others.slice(0, 3).join(', ')}, but not on port ${port}. Correct the port, or give a slow program a health check`,
    silent: `did not listen on port ${port} within ${formatDuration(limitMsOf(board, task, closed))}. If the program needs longer, give it a health check. If it waits for the old task to exit, use the order stop-first`,
  };
  return `a closed ${isPublished ? 'published ' : ''}port: task ${nameOf(board, task)} ${texts[is]}`;
}

function unanswered(board: ServiceBoard, task: Readonly<Task>): PortVerdict {
  const node = board.input.view.nodes.get(task.nodeId ?? '')?.description.hostname;
  const reason = `no answer from node ${node} about the ports of task ${nameOf(board, task)}. Run "enxame check"`;
  return { is: 'failed', action: 'record', failure: { reason } };
}
