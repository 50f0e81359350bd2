/**
 * Decides whether a version's tasks are ready for clients: they listen on their ports, and pass their `enxame.check`. The
 * leader asks the nodes, and passes the answers in as `PlanningInput.entrancesOf`.
 *
 * A task that listens only on localhost or fails its check gets the short wait. One whose port stays closed may be slow
 * to start, so it gets the long one.
 */
import {
  isWanted,
  portWaitOf,
  serviceLabels,
  settingsOf,
  waitingForPorts,
  type Rollout,
  type ServedBy,
  type Task,
} from '#libs/model';
import type { ServiceBoard } from '../service-board.js';
import { isWriter } from '../task-data.js';
import { endedByItself } from '../task-predicates.js';
import { holdsExclusiveVolumes } from '../volumes/pins.js';
import type { Entrance, PortFault, PortFinding } from './entrance.js';
import { end } from './failure.js';
import { limits, shortWaitMsOf } from './limits.js';
import { doubtOf, faultReason, noAnswer, portless } from './port-texts.js';
import {
  amended,
  holdsEarlierPorts,
  isRescue,
  keepsTasks,
  latestRollout,
  rolloutRules,
  type Failure,
} from './record.js';
import { specBeforeMove } from './task-ports.js';
import { startedAtMsOf } from './uptime.js';

export type PortVerdict =
  | ({ is: 'open' } & Pick<Rollout, 'unconfirmed' | 'servedPorts'>)
  | { is: 'waiting' }
  /**
   * `rollback` whatever the failure action says, because a pause would leave the service down. `stop` rolls back
   * only if the failure action says so. `record` changes only the outcome, because the earlier version is not known to be better.
   */
  | { is: 'failed'; failure: Failure; action: Action };

type Action = 'rollback' | 'stop' | 'record';
type Moment = 'during' | 'end';
/** The verdict on one task. A wait for a task that does not run yet `blocks` nothing, because that keeps its slot busy. */
type TaskVerdict =
  | Exclude<PortVerdict, { is: 'waiting' }>
  | { is: 'waiting'; blocks: boolean; port?: number };

/** How many tasks are asked about a port that need not be open. */
const sampleSize = 16;

const listens = (finding: PortFinding | undefined): boolean =>
  finding?.is === 'open' || finding?.is === 'assumed';
const isWaiting = ({ status }: Readonly<Task>): boolean => portWaitOf(status) !== undefined;
/** A program may publish a port that it opens late or never, so one that was not served before only gets a note. */
const isOptional = ({ kind, servedBy }: Entrance): boolean => kind === 'published' && servedBy === undefined;

function entrancesOf({ input, service, isJob }: ServiceBoard): readonly Entrance[] | undefined {
  return input.entrancesOf === undefined || isJob ? [] : input.entrancesOf(input.view, service);
}

function judgedTasks(board: ServiceBoard): Readonly<Task>[] {
  return board
    .tasks()
    .filter((task) => isWanted(task) && board.isCurrent(task) && (board.isRunning(task) || isWaiting(task)));
}

/** True while a change that keeps the tasks has yet to show that they serve its routes and ports. */
export function hasPortsToTry(board: ServiceBoard): boolean {
  const entrances = holdsEarlierPorts(board.service) ? entrancesOf(board) : undefined;
  return entrances?.some(({ isAdded, servedBy }) => isAdded || servedBy !== undefined) === true;
}

/** True until the old tasks have said what they serve, which the new ones must know when they start. */
export function awaitsOldPorts(board: ServiceBoard): boolean {
  return entrancesOf(board) === undefined;
}

/** True if the current version's running tasks have passed a health check or an `enxame.check`. */
export function isChecked(board: ServiceBoard): boolean {
  const tasks = judgedTasks(board).filter((task) => board.isRunning(task));
  const [test] = board.template.ContainerSpec?.Healthcheck?.Test ?? [];
  const check = entrancesOf(board)?.find(({ kind }) => kind === 'check');
  const hasPassed = (task: Readonly<Task>): boolean => {
    // A node of the previous release does not report `isChecked`, but its task runs only once it is healthy.
    if (task.status.isChecked || test === 'CMD' || test === 'CMD-SHELL') return true;
    const finding = check?.findingOf(task);
    return finding?.is === 'open' && finding.isChecked === true;
  };
  return tasks.length > 0 && tasks.every(hasPassed);
}

/**
 * `during` a rollout, judges the tasks that wait and the ports that the earlier version served, and `waiting` means that
 * no further task may be replaced yet. At its `end`, judges everything.
 */
export function judgePorts(board: ServiceBoard, moment: Moment): PortVerdict {
  const entrances = entrancesOf(board);
  // A rescue must not wait, or the restart planner would bring the failed version back.
  const mayWait = moment === 'end' || !isRescue(board.service);
  if (entrances === undefined) return { is: mayWait ? 'waiting' : 'open' };
  recordServedPorts(board, entrances);
  if (entrances.every(({ kind }) => kind === 'inner')) return { is: 'open' };
  const tasks = judgedTasks(board);
  noteMovedPorts(board, entrances, tasks);
  const verdicts = entrances.flatMap((entrance) =>
    isOptional(entrance)
      ? judgeOptional(board, entrance, tasks, moment)
      : judgeEntrance(board, entrance, tasks, moment),
  );
  const failed = verdicts.find((verdict) => verdict.is === 'failed');
  if (failed !== undefined) return failed;
  const waits = verdicts.filter((verdict) => verdict.is === 'waiting');
  announce(board, waits);
  if (mayWait && waits.some(({ blocks }) => blocks)) return { is: 'waiting' };
  if (moment === 'during') return { is: 'open' };
  const doubts = new Set(verdicts.flatMap((verdict) => (verdict.is === 'open' && verdict.unconfirmed) || []));
  return {
    is: 'open',
    unconfirmed: doubts.size > 0 ? [...doubts] : undefined,
    servedPorts: servedNow(entrances, tasks),
  };
}

/** For a rollout that replaces no task, until its tasks have run. Fails it if one of them never becomes ready. */
export function watchPorts(board: ServiceBoard): void {
  const verdict = judgePorts(board, 'during');
  if (verdict.is === 'failed') end(board, { state: 'failed', ...verdict.failure });
}

/** Records the old tasks' ports in the transaction of the first replacement, after which they can no longer be asked. */
function recordServedPorts(board: ServiceBoard, entrances: readonly Entrance[]): void {
  const { state, servedPorts: known } = latestRollout(board.service);
  const added = entrances.flatMap(({ key, servedBy }) =>
    servedBy && !known?.[key] ? [[key, servedBy] as const] : [],
  );
  if (state === 'running' && added.length > 0)
    board.patchService(amended(board.service, { servedPorts: { ...known, ...Object.fromEntries(added) } }));
}

/** The ports that a successful version serves. They are stored, because its next update may find no task to ask. */
function servedNow(entrances: readonly Entrance[], tasks: readonly Readonly<Task>[]): Rollout['servedPorts'] {
  const sample = tasks.slice(0, sampleSize);
  const served = entrances.flatMap(({ kind, key, findingOf }): [string, ServedBy][] => {
    const count = kind === 'check' ? 0 : sample.filter((task) => findingOf(task)?.is === 'open').length;
    return count === 0 ? [] : [[key, count < sample.length ? 'some' : count > 1 ? 'every' : 'one']];
  });
  return served.length === 0 ? undefined : Object.fromEntries(served);
}

/** Lets clients use the ports of a change that has joined the rollout, once the new tasks serve them. */
function noteMovedPorts(
  board: ServiceBoard,
  entrances: readonly Entrance[],
  tasks: readonly Readonly<Task>[],
): void {
  if (specBeforeMove(board.input.view, board.service, board.service.revisionId) === undefined) return;
  const running = tasks.filter((task) => board.isRunning(task));
  const isServed = ({ kind, servedBy, findingOf }: Entrance): boolean =>
    (servedBy === undefined && kind !== 'check') ||
    running[servedBy === 'some' ? 'some' : 'every']((task) => listens(findingOf(task)));
  if (entrances.every(isServed)) board.patchService(amended(board.service, { arePortsChecked: true }));
}

function judgeOptional(
  board: ServiceBoard,
  entrance: Entrance,
  tasks: readonly Readonly<Task>[],
  moment: Moment,
): TaskVerdict[] {
  const findings = moment === 'end' ? tasks.slice(0, sampleSize).map(entrance.findingOf) : [];
  if (findings.includes(undefined)) return [{ is: 'waiting', blocks: true }];
  if (findings.length === 0 || findings.some((finding) => finding?.is === 'open')) return [];
  return [{ is: 'open', unconfirmed: doubtOf(board, tasks[0]!, findings[0]!) }];
}

/** Returns a verdict for each task that stands in the way, and for the first one that leaves a doubt. */
function judgeEntrance(
  board: ServiceBoard,
  entrance: Entrance,
  tasks: readonly Readonly<Task>[],
  moment: Moment,
): TaskVerdict[] {
  const { kind, servedBy } = entrance;
  const isJudged = (task: Readonly<Task>): boolean =>
    isWaiting(task) ? servedBy !== 'some' : moment === 'end' || servedBy === 'every' || servedBy === 'one';
  const found = tasks.filter(isJudged).map((task) => ({ task, finding: entrance.findingOf(task) }));
  const isServed = found.some(({ finding }) => listens(finding));
  const crash =
    moment === 'end' && found.every(({ finding }) => finding) && !isServed && judgeCrash(board, entrance);
  if (crash) return [crash];
  // Unless all old tasks listened, the others may follow an elected replica.
  const mayFollow = isServed && kind !== 'check' && servedBy !== 'every';
  const doubted = found.find(({ finding }) => finding?.is === 'assumed')?.task;
  return found.flatMap(({ task, finding }): TaskVerdict[] => {
    const blocks = !isWaiting(task) && (moment === 'end' || servedBy === 'every');
    const fail = (reason: string, action = actionFor(board, entrance, task)): TaskVerdict[] =>
      action === 'record' && moment === 'during' && !isWaiting(task)
        ? []
        : [
            {
              is: 'failed',
              action,
              failure: { reason, ...(finding?.is === 'failing' && { code: 'check' }) },
            },
          ];
    if (finding === undefined) return [{ is: 'waiting', blocks }];
    if (finding.is === 'open' || finding.is === 'assumed')
      return task === doubted ? [{ is: 'open', unconfirmed: doubtOf(board, task, finding) }] : [];
    if (finding.is === 'portless') return fail(portless);
    if (finding.is === 'unanswered') {
      if (moment === 'during') return [];
      if (!board.hasReached(finding.sinceMs + limits.shortWaitMs)) return [{ is: 'waiting', blocks }];
      // Roll back a change of ports, because ending the rollout would send clients to a port that nobody has seen open.
      return fail(
        noAnswer(board, task),
        holdsEarlierPorts(board.service) && servedBy ? 'rollback' : 'record',
      );
    }
    if (mayFollow && !isWaiting(task) && (finding.is === 'closed' || servedBy === 'some')) return [];
    const { endMs, limitMs } = limitOf(board, task, finding);
    if (board.hasReached(endMs)) return fail(faultReason(board, task, finding, { kind, limitMs }));
    return [{ is: 'waiting', blocks, port: finding.port }];
  });
}

/** Fails a version whose task exited before it was seen to listen. It would otherwise pass by outliving the monitor time. */
function judgeCrash(board: ServiceBoard, entrance: Entrance): TaskVerdict | undefined {
  const { id, stage } = latestRollout(board.service);
  // A task that has a check runs only once it has passed it.
  if (stage !== 'replacing' || entrance.kind === 'check') return undefined;
  const task = board.tasks().find((each) => each.rolloutId === id && endedByItself(each));
  if (task === undefined) return undefined;
  const reason = `the exit of task ${task.id} before it was seen to serve its ports`;
  return { is: 'failed', action: actionFor(board, entrance, task), failure: { reason } };
}

function limitOf(
  board: ServiceBoard,
  task: Readonly<Task>,
  fault: PortFault & { sinceMs: number },
): { endMs: number; limitMs?: number } {
  const { is, sinceMs } = fault;
  const { spec } = board.service;
  const confirmedAtMs = sinceMs + limits.confirmMs;
  // A task that ran before the change has finished starting, so waiting longer would not help.
  if (isKept(board, task) || (fault.is === 'closed' && fault.servesFormer)) return { endMs: confirmedAtMs };
  if (is !== 'closed') return { endMs: sinceMs + shortWaitMsOf(spec), limitMs: shortWaitMsOf(spec) };
  const limitMs = serviceLabels.rollout.deadlineMs.isSetOn(spec)
    ? settingsOf(spec).rollout.deadlineMs
    : limits.startMs;
  return { endMs: Math.max(startedAtMsOf(board, task) + limitMs, confirmedAtMs), limitMs };
}

/** True for a task that was running before the latest rollout, and that it does not replace. */
function isKept({ service }: ServiceBoard, task: Readonly<Task>): boolean {
  const { id, kind } = latestRollout(service);
  if (task.rolloutId === id || isWaiting(task)) return false;
  return keepsTasks(service) || (kind !== 'rollback' && task.revisionId !== service.revisionId);
}

function actionFor(board: ServiceBoard, { kind, servedBy, isAdded }: Entrance, task: Readonly<Task>): Action {
  const { service } = board;
  // An update cannot continue past a task that waits, because that task never starts running.
  if (rolloutRules(service).failureAction === 'continue' && !isWaiting(task)) return 'record';
  // Roll back a new check, because it would keep the next task from running.
  if (kind === 'check' && isAdded) return 'rollback';
  if (latestRollout(service).stage === 'watching')
    return servedBy && keepsTasks(service) ? 'rollback' : 'record';
  if (servedBy === undefined && (service.stableRevisionId ?? service.revisionId) === service.revisionId)
    return isWaiting(task) ? 'stop' : 'record';
  // Do not force a sole writer's rollback, because the new version may have converted the data.
  return isSoleWriter(board, task) && !isKept(board, task) ? 'stop' : 'rollback';
}

function isSoleWriter(board: ServiceBoard, task: Readonly<Task>): boolean {
  if (!isWriter(board.input.view, task) && !task.status.container?.hasAnonymousVolumes) return false;
  const overlaps = rolloutRules(board.service).order === 'start-first';
  return !overlaps || board.isSingleWriter(task) || holdsExclusiveVolumes(board.service.spec, task);
}

/** Shows the wait in the rollout's record. A rollback's message stays, because it has the cause. */
function announce(board: ServiceBoard, waits: readonly { blocks: boolean; port?: number }[]): void {
  const { state, kind, stage, awaitedPort } = latestRollout(board.service);
  // While tasks are replaced, the status of one that does not run yet shows its wait.
  const { port } = waits.find((wait) => wait.port && (wait.blocks || stage === 'watching')) ?? {};
  if (state !== 'running' || kind === 'rollback' || port === awaitedPort) return;
  // Keep the message until a node has answered again, because nothing says yet that the wait is over.
  if (port === undefined && waits.some((wait) => wait.port === undefined)) return;
  const message = port === undefined ? undefined : `${waitingForPorts} port ${port}`;
  board.patchService(amended(board.service, { awaitedPort: port, message }));
}
