/**
 * Decides whether a version serves: a task that runs proves little if clients cannot connect to it. The leader asks the
 * nodes where the tasks listen, and passes the answers in as `PlanningInput.entrancesOf`.
 *
 * A task that listens in the wrong place is evidence against its version. A task that listens nowhere gets more time,
 * because it may be slow, wait for its predecessor's lock, or follow an elected replica. One that has served and
 * then stops is none of these.
 */
import { answeredKey, isWanted, waitingForPorts, type Rollout, type ServedBy, type Task } from '#libs/model';
import { isEntryAway } from '../handover.js';
import type { ServiceBoard } from '../service-board.js';
import { isWriter } from '../task-data.js';
import { endedByItself, hasEnded, isLost } from '../task-predicates.js';
import { ownTime } from '../term.js';
import type { ClosedPort, Entrance, PortFinding } from './entrance.js';
import { closedReason, doubtOf, lapseReason, noAnswer, portless } from './port-texts.js';
import {
  amended,
  holdsEarlierPorts,
  isProven,
  isRescue,
  keepsTasks,
  latestRollout,
  leavesProven,
  rolloutRules,
  type Failure,
} from './record.js';
import { rolloutSettings } from './settings.js';
import { isOnTrial } from './status.js';
import { specBeforeMove } from './task-ports.js';
import { startedAtMsOf } from './uptime.js';

export type PortVerdict =
  | ({ is: 'open' } & Pick<Rollout, 'unconfirmed' | 'servedPorts'>)
  | { is: 'waiting' }
  /**
   * `rollback` whatever the failure action says, because a pause would leave the service down. `stop` rolls back
   * only if the failure action says so. `record` changes only the outcome, because the earlier version is not known to be better.
   */
  | { is: 'failed'; failure: Failure; action: 'rollback' | 'stop' | 'record' };

/** How long a task may keep a port closed, counted from its start. */
const closedMsMax = {
  /** A sole writer may be initializing or migrating its data, and stopping that could do harm. */
  writer: { loopback: 300_000, elsewhere: 300_000, silent: 3_600_000, mismatch: 300_000 },
  /** The task takes no connections yet, so patience costs nothing. */
  waiting: { loopback: 30_000, elsewhere: 300_000, silent: 300_000, mismatch: 10_000 },
  running: { loopback: 30_000, elsewhere: 120_000, silent: 300_000, mismatch: 10_000 },
};
/** How long a task gets after its predecessor has exited, or after another replica has begun to listen. */
const followMs = 30_000;
/** A task that has run for long may close its port for a moment. */
const confirmMs = 10_000;
/** How long a task that has served may stop doing so, as when its program reloads. */
const lapseMsMax = 15_000;
/** Replaces the limit for `elsewhere` if the task takes the requests that its predecessor served. */
const movedMsMax = 30_000;
const unansweredMsMax = 120_000;
const noticeMs = 2_000;
/** A server of plain HTTP may ignore the test requests. Unless its predecessor answered them, its silence is only noted. */
const httpSilenceMsMax = 120_000;

/** How long a new service gets to open its published ports, before its rollout ends without them. */
const optionalMs = 5_000;
/** How many tasks are asked about a published port that need not be open. */
const sampleSize = 16;

const hasServed = (entrance: Entrance): entrance is Entrance & { servedBy: ServedBy } =>
  entrance.servedBy !== 'none' && entrance.servedBy !== 'unknown';

/** True while a change that keeps the tasks has yet to show that they serve its routes and ports. */
export function hasPortsToTry({ input, service }: ServiceBoard): boolean {
  const entrances = holdsEarlierPorts(service) ? input.entrancesOf?.(input.view, service) : undefined;
  return entrances?.some((entrance) => entrance.isAdded || hasServed(entrance)) === true;
}

/** True until the old tasks have said what they serve, which the new ones must know when they start. */
export function awaitsOldPorts({ input, service }: ServiceBoard): boolean {
  return input.entrancesOf !== undefined && input.entrancesOf(input.view, service) === undefined;
}

const recordOf = ({ key, hasAnswered }: Entrance, by: ServedBy): [string, ServedBy][] =>
  (hasAnswered ? [key, answeredKey(key)] : [key]).map((each) => [each, by]);

/** Shares a transaction with the first replacement, after which the old tasks can no longer be asked. */
function recordServedPorts(board: ServiceBoard, entrances: readonly Entrance[]): void {
  const { state, servedPorts: known } = latestRollout(board.service);
  const added = entrances
    .filter(hasServed)
    .flatMap((entrance) => recordOf(entrance, entrance.servedBy))
    .filter(([key]) => known?.[key] === undefined);
  if (state !== 'running' || added.length === 0) return;
  const servedPorts = { ...known, ...Object.fromEntries(added) };
  board.patchService(amended(board.service, { servedPorts }));
}

/** Lets clients use the ports of a change that has joined the rollout, once the new tasks serve them. */
function noteMovedPorts(board: ServiceBoard, entrances: readonly Entrance[]): void {
  if (specBeforeMove(board.input.view, board.service, board.service.revisionId) === undefined) return;
  const tasks = judgedTasks(board).filter((task) => board.isRunning(task));
  const isServed = (entrance: Entrance): boolean => {
    const serves = (task: Readonly<Task>): boolean =>
      ['open', 'assumed'].includes(entrance.findingOf(task)?.is ?? '');
    return entrance.servedBy === 'some' ? tasks.some(serves) : tasks.every(serves);
  };
  if (entrances.filter(hasServed).every(isServed))
    board.patchService(amended(board.service, { arePortsChecked: true }));
}

/**
 * `during` a rollout, judges only what the earlier version served, and `waiting` means that no further task may be
 * replaced yet. At its `end`, judges all entrances.
 */
export function judgePorts(board: ServiceBoard, moment: 'during' | 'end'): PortVerdict {
  const { input, service } = board;
  const entrances = input.entrancesOf === undefined ? [] : input.entrancesOf(input.view, service);
  // A rescue must not wait, or the restart planner would bring the failed version back.
  const mayWait = moment === 'end' || !isRescue(service);
  if (entrances === undefined) return { is: mayWait ? 'waiting' : 'open' };
  recordServedPorts(board, entrances);
  noteMovedPorts(board, entrances);
  const crash = crashWhileAwaited(board, entrances, moment);
  if (crash !== undefined) return crash;
  const verdicts = entrances
    .filter(({ servedBy }) => moment === 'end' || servedBy === 'every' || servedBy === 'one')
    .flatMap((entrance) =>
      entrance.isPublished && !hasServed(entrance)
        ? judgeOptional(board, entrance)
        : judgeEntrance(board, entrance, moment),
    );
  const obstacle =
    verdicts.find(({ is }) => is === 'failed') ?? verdicts.find(({ is }) => is === 'waiting' && mayWait);
  const doubts = verdicts.flatMap((verdict) => (verdict.is === 'open' && verdict.unconfirmed) || []);
  if (
    obstacle === undefined &&
    moment === 'during' &&
    isAnnounced(board) &&
    board.tasks().some((task) => isWanted(task) && !board.isCurrent(task))
  )
    board.patchService(amended(board.service, { message: undefined }));
  if (obstacle !== undefined || moment === 'during') return obstacle ?? { is: 'open' };
  const unconfirmed = doubts.length > 0 ? [...new Set(doubts)] : undefined;
  return { is: 'open', unconfirmed, servedPorts: servedNow(board, entrances) };
}

const isAnnounced = ({ service }: ServiceBoard): boolean =>
  latestRollout(service).state === 'running' &&
  latestRollout(service).message?.startsWith(waitingForPorts) === true;

/** A task that has exited cannot be asked, so a version that never listened would pass once it has outlived the monitor time. */
function crashWhileAwaited(
  board: ServiceBoard,
  entrances: readonly Entrance[],
  moment: 'during' | 'end',
): PortVerdict | undefined {
  const { id, stage } = latestRollout(board.service);
  const entrance = entrances.find(hasServed) ?? entrances.find(({ isPublished }) => !isPublished);
  if (stage !== 'replacing' || entrance === undefined) return undefined;
  if (!isAnnounced(board) && (moment === 'during' || judgedTasks(board).length > 0)) return undefined;
  if (judgedTasks(board).some((task) => entrance.findingOf(task)?.is === 'open')) return undefined;
  const task = board.tasks().find((each) => each.rolloutId === id && endedByItself(each));
  const action = task && actionFor(board, entrance, task);
  if (task === undefined || (action === 'record' && moment === 'during')) return undefined;
  return {
    is: 'failed',
    action: action!,
    failure: { reason: `the exit of task ${task.id} before it was seen to serve its ports` },
  };
}

/** Has the tasks asked before their verdict is due, so that one that stops serving is not taken for a slow starter. */
export function watchPorts(board: ServiceBoard): void {
  const { input, service } = board;
  const entrances = board.isJob ? [] : (input.entrancesOf?.(input.view, service) ?? []);
  const tasks = entrances.length === 0 ? [] : judgedTasks(board).slice(0, sampleSize);
  for (const entrance of entrances) for (const task of tasks) entrance.findingOf(task);
}

/** What a successful version serves. Its next update may find no task to ask, as when the service sleeps. */
function servedNow(board: ServiceBoard, entrances: readonly Entrance[]): Rollout['servedPorts'] {
  const tasks = entrances.length === 0 ? [] : judgedTasks(board).slice(0, sampleSize);
  const served = entrances.flatMap((entrance) => {
    const open = tasks.map((task) => entrance.findingOf(task)).find((finding) => finding?.is === 'open');
    return open
      ? recordOf(
          { ...entrance, hasAnswered: open.hasAnswered },
          hasServed(entrance) ? entrance.servedBy : 'one',
        )
      : [];
  });
  return served.length === 0 ? undefined : Object.fromEntries(served);
}

const isWaiting = ({ status }: Readonly<Task>): boolean =>
  status.state === 'starting' && status.message.startsWith(waitingForPorts);

function judgedTasks(board: ServiceBoard): Readonly<Task>[] {
  return board
    .tasks()
    .filter((task) => isWanted(task) && board.isCurrent(task) && (board.isRunning(task) || isWaiting(task)));
}

/** A program may publish a port that it opens late or never, so one that was not served before only gets a note. */
function judgeOptional(board: ServiceBoard, entrance: Entrance): PortVerdict[] {
  const tasks = judgedTasks(board).slice(0, sampleSize);
  const findings = tasks.map((task) => entrance.findingOf(task));
  const [task] = tasks;
  if (task === undefined || findings.some((finding) => finding?.is === 'open')) return [];
  const mayOpen = entrance.servedBy === 'unknown' && !isProven(board.service);
  if (findings.includes(undefined) || (mayOpen && !isPast(board, startedAtMsOf(board, task) + optionalMs)))
    return [{ is: 'waiting' }];
  return [{ is: 'open', unconfirmed: doubtOf(board, task, findings[0]!) }];
}

/** Returns a verdict for each task that stands in the way, and for the first one that leaves a doubt. */
function judgeEntrance(board: ServiceBoard, entrance: Entrance, moment: 'during' | 'end'): PortVerdict[] {
  const { servedBy, isPublished } = entrance;
  const found = judgedTasks(board).map((task) => ({ task, finding: entrance.findingOf(task) }));
  const doubted = found.find(({ finding }) => finding?.is === 'assumed')?.task;
  const openSinceMs = found.reduce(
    (first, { finding }) =>
      finding?.is === 'open' || finding?.is === 'assumed' ? Math.min(first, finding.sinceMs) : first,
    Infinity,
  );
  const waiting: PortVerdict[] = moment === 'end' || servedBy === 'every' ? [{ is: 'waiting' }] : [];
  // Silent tasks get their chance one at a time, so that the other replicas' old tasks keep serving.
  const [, ...queued] = found.filter(
    ({ task, finding }) => isWaiting(task) && (finding?.is === 'silent' || finding?.is === 'mute'),
  );
  const isQueued = new Set(queued.map(({ task }) => task));
  return found.flatMap(({ task, finding }): PortVerdict[] => {
    const blocks = isWaiting(task) ? [] : waiting;
    if (finding === undefined) return blocks;
    if (isQueued.has(task)) return [];
    if (finding.is === 'open' || finding.is === 'assumed')
      return task === doubted ? [{ is: 'open', unconfirmed: doubtOf(board, task, finding) }] : [];
    const fail = (reason: string): PortVerdict[] => {
      const action = actionFor(board, entrance, task);
      return action === 'record' && moment === 'during'
        ? []
        : [{ is: 'failed', action, failure: { reason } }];
    };
    if (finding.is === 'portless') return fail(portless);
    const isListening = finding.is === 'mismatch' || finding.is === 'mute';
    if (isListening && moment === 'during' && isRescue(board.service)) return [];
    if (finding.is === 'unanswered') {
      if (moment === 'during') return [];
      if (!isPast(board, finding.sinceMs + unansweredMsMax)) return blocks;
      // Ending the rollout would send the clients to a port that nobody has seen open.
      const action = holdsEarlierPorts(board.service) && hasServed(entrance) ? 'rollback' : 'record';
      return [{ is: 'failed', action, failure: { reason: noAnswer(board, task) } }];
    }
    const mayFollow = servedBy === 'some' || (servedBy !== 'every' && finding.is !== 'loopback');
    const lapsedAtMs = isWaiting(task) ? undefined : finding.lapsedAtMs;
    // A replica that loses an election closes its port. It does not leave its clients waiting.
    const hangs = lapsedAtMs !== undefined && finding.is === 'mute';
    if (mayFollow && openSinceMs < Infinity && !isWaiting(task) && !hangs) {
      // Replicas that start together differ a little, so this one may still open its port.
      const isSettled = servedBy === 'some' || isProven(board.service);
      return isSettled || isPast(board, openSinceMs + followMs) ? [] : blocks;
    }
    if (lapsedAtMs !== undefined) {
      // A sole writer of a new version may have closed its port to migrate its data.
      const mayMigrate = isSoleWriter(board, task) && !isProven(board.service);
      const endMs = mayMigrate ? startedAtMsOf(board, task) + limitMsOf(board, entrance, task, finding) : 0;
      const isOver = isPast(board, Math.max(endMs, lapsedAtMs + lapseMsMax));
      if (isOver) return fail(lapseReason(board, task, finding));
      if (moment === 'end') announce(board, finding);
      return blocks;
    }
    // A task that served before the change has finished starting, so waiting longer would not help.
    const wasServing = hasServed(entrance) && isKept(board, task);
    if (finding.is === 'mute' && finding.protocol === 'http' && !wasServing && !entrance.hasAnswered) {
      const sinceMs = Math.min(finding.sinceMs, isWaiting(task) ? Infinity : startedAtMsOf(board, task));
      if (isPast(board, sinceMs + httpSilenceMsMax))
        return [{ is: 'open', unconfirmed: doubtOf(board, task, finding) }];
    }
    if ((moment === 'end' || blocks.length > 0) && finding.is !== 'mismatch') announce(board, finding);
    // A task that runs takes requests, and every one fails in the wrong protocol.
    const isRefusing =
      finding.is === 'mismatch' && hasServed(entrance) && !isWaiting(task) && !isSoleWriter(board, task);
    const isDue =
      wasServing || isRefusing
        ? isPast(board, finding.sinceMs + noticeMs)
        : isOverdue(board, entrance, task, finding);
    const limitMs = wasServing ? undefined : limitMsOf(board, entrance, task, finding);
    return isDue ? fail(closedReason(board, task, { ...finding, isPublished, limitMs })) : blocks;
  });
}

/** True for a task that was running before the latest rollout, and that it does not replace. */
function isKept({ service }: ServiceBoard, task: Readonly<Task>): boolean {
  const { id, kind } = latestRollout(service);
  return (
    task.rolloutId !== id &&
    (keepsTasks(service) || (kind === 'update' && task.revisionId !== service.revisionId))
  );
}

function isPast(board: ServiceBoard, atMs: number): boolean {
  if (atMs > board.input.nowMs) board.wakeAt(atMs);
  return atMs <= board.input.nowMs;
}

function isSoleWriter(board: ServiceBoard, task: Readonly<Task>): boolean {
  if (!isWriter(board.input.view, task) && !task.status.container?.hasAnonymousVolumes) return false;
  const startsFirst =
    latestRollout(board.service).stage === 'replacing' && rolloutRules(board.service).order === 'start-first';
  return !startsFirst || board.isSingleWriter(task);
}

function limitMsOf(
  board: ServiceBoard,
  entrance: Entrance,
  task: Readonly<Task>,
  closed: ClosedPort,
): number {
  // Whether or not it has opened its port, a program that says nothing may be loading.
  const is = closed.is === 'mute' ? 'silent' : closed.is;
  const kind = isSoleWriter(board, task) ? 'writer' : isWaiting(task) ? 'waiting' : 'running';
  const { deadlineMs } = rolloutSettings(board.service.spec);
  const mayBeSlow = (is === 'silent' || is === 'elsewhere') && !isWaiting(task);
  const hasMoved =
    is === 'elsewhere' &&
    kind === 'running' &&
    entrance.knowsOldPorts &&
    hasServed(entrance) &&
    (latestRollout(board.service).kind === 'update' || leavesProven(board.service));
  return (mayBeSlow ? deadlineMs : undefined) ?? (hasMoved ? movedMsMax : closedMsMax[kind][is]);
}

/** A task can wait for another's lock only through a file that both write, or through a server. */
function mayAwaitLock(board: ServiceBoard, task: Readonly<Task>, { is, isConnected }: ClosedPort): boolean {
  return (is === 'silent' || is === 'mute') && (isConnected === true || isWriter(board.input.view, task));
}

/** Before it gives up on a task that may be waiting for its predecessor's lock, stops that predecessor. */
function isOverdue(
  board: ServiceBoard,
  entrance: Entrance,
  task: Readonly<Task>,
  closed: ClosedPort & PortFinding,
): boolean {
  const endMs = startedAtMsOf(board, task) + limitMsOf(board, entrance, task, closed);
  if (!isPast(board, Math.max(endMs, closed.sinceMs + confirmMs))) return false;
  if (!mayAwaitLock(board, task, closed) || isOnTrial(board.service)) return true;
  const earlier = board.slotFor(task).tasks.filter((other) => !board.isCurrent(other));
  const left = earlier.filter((other) => !hasEnded(other) && !isLost(board.input.view, other));
  for (const other of left) if (!isEntryAway(board, other)) board.desire(other, 'shutdown');
  const goneAtMs = Math.max(...earlier.map((other) => ownTime(board.input, other, other.updatedAtMs)));
  return left.length === 0 && isPast(board, goneAtMs + followMs);
}

function actionFor(board: ServiceBoard, entrance: Entrance, task: Readonly<Task>) {
  const { stableRevisionId, revisionId } = board.service;
  // An update cannot continue past a task that waits for its ports, because that task never starts running.
  if (rolloutRules(board.service).failureAction === 'continue' && !isWaiting(task)) return 'record';
  if (latestRollout(board.service).stage === 'watching')
    return hasServed(entrance) && keepsTasks(board.service) ? 'rollback' : 'record';
  const mayHaveServed = entrance.servedBy === 'unknown' && (stableRevisionId ?? revisionId) !== revisionId;
  if (!hasServed(entrance) && !mayHaveServed) return 'record';
  // The new version may have converted the data.
  return isSoleWriter(board, task) && !isKept(board, task) ? 'stop' : 'rollback';
}

/** Shows the wait in the rollout's record. A rollback's message stays, because it has the cause. */
function announce(board: ServiceBoard, { port, sinceMs }: ClosedPort & PortFinding): void {
  const { state, kind, message } = latestRollout(board.service);
  if (state !== 'running' || kind === 'rollback' || message?.startsWith(waitingForPorts)) return;
  if (isPast(board, sinceMs + noticeMs))
    board.patchService(amended(board.service, { message: `${waitingForPorts} port ${port}` }));
}
