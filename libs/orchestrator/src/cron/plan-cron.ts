/**
 * Starts and ends the runs of a scheduled service. Each run is planned as a separate job, with its own `ServiceBoard`,
 * so runs can overlap and keep the spec that they began with. A run's record is stored no later than the run's tasks.
 * If only the record was stored, the next pass creates the tasks.
 */
import {
  formatDuration,
  isWanted,
  taskHistoryRetentionDefault,
  type Change,
  type ClusterView,
  type Service,
  type ServiceId,
  type Task,
} from '#libs/model';
import { isHalted, planJob } from '../job.js';
import { planRestarts } from '../restart.js';
import { ServiceBoard, type RunOfBoard } from '../service-board.js';
import { hasEnded, isDone, isLive, isUnplaceable } from '../task-predicates.js';
import { holdOn } from '../volumes/stack-snapshots.js';
import { RunHistory, runsKeptMax } from './history.js';
import { readCron, type CronJob } from './labels.js';
import { hasLostSchedule, removalMark } from './removed-schedule.js';
import {
  cronPauses,
  cronRuns,
  cronStarts,
  runId,
  runsOf,
  swarmCronjobSetting,
  type CronRun,
} from './tables.js';
import { formatInstant, latestTime, nextTime } from './times.js';

const reasonLengthMax = 300;
const newerThanData =
  'an undo has set the data back, and this version is newer. Repeat the undo, or deploy again';

/**
 * Returns false if the other planners must handle the service's tasks: it has no schedule, and does not stay stopped
 * after losing one.
 */
export function planCron(board: ServiceBoard, allTasks: readonly Readonly<Task>[]): boolean {
  const { input, service } = board;
  const { job } = readCron(input.view, service.spec);
  const boards = new RunBoards(board, allTasks);
  if (job === undefined) {
    for (const run of boards.all()) for (const task of run.tasks()) run.desire(task, 'remove');
    const staysStopped = hasLostSchedule(input.view, service);
    board.write(staysStopped ? markRemoval(input.view, service) : forgetRuns(input.view, service.id));
    if (!staysStopped) return false;
  }
  // Remove the tasks from before the service had a schedule.
  for (const task of board.tasks()) board.desire(task, 'remove');
  if (job === undefined) return true;

  const history = new RunHistory(input, service, job);
  for (const run of history.running) {
    if (isHalted(service)) history.end(run, 'failed', newerThanData);
    else if (isLeftBehind(boards.of(run))) history.end(run, 'replaced', 'an undo has replaced its version');
    else continueRun(history, run, boards.of(run));
  }
  endOverdueRuns(board, history, job);
  const start = startOf(input.view, service, job);
  if (start.change !== undefined) board.write([start.change]);
  if (cronPauses.rows(input.view).get(service.id) === undefined) {
    startDueRun(board, { job, history, boards }, handledUntilMs(start.sinceMs, history.runs));
    const nextMs = nextTime(job.schedule, handledUntilMs(start.sinceMs, history.runs));
    if (nextMs < Infinity) board.wakeAt(nextMs);
  }
  if (job.timeoutMs !== undefined)
    for (const run of history.running) board.wakeAt(run.createdAtMs + job.timeoutMs);
  retireTasks(input.view, history, boards);
  history.trim();
  board.write(history.changes);
  return true;
}

/**
 * True if a stack's undo has restored the data and replaced the version that this run uses. The run must then be ended,
 * or it would resume when the undo finishes.
 */
function isLeftBehind(board: ServiceBoard): boolean {
  return board.tasks().some((task) => !isDone(task) && holdOn(board.input.view, task)?.allowsCurrent);
}

/** Deletes the cron records of a service that was removed or no longer has a schedule. */
export function forgetRuns(view: ClusterView, id: ServiceId): Change[] {
  if (cronRuns.rows(view).size + cronStarts.rows(view).size + cronPauses.rows(view).size === 0) return [];
  const changes = runsOf(view, id).map((run) => cronRuns.delete(run.id));
  for (const table of [cronStarts, cronPauses])
    if (table.rows(view).get(id) !== undefined) changes.push(table.delete(id));
  return changes;
}

function markRemoval(view: ClusterView, service: Readonly<Service>): Change[] {
  const [start, schedule] = [cronStarts.rows(view).get(service.id)!, removalMark(service)];
  const changes = forgetRuns(view, service.id).filter(({ table }) => table !== cronStarts.name);
  return start.schedule === schedule ? changes : [...changes, cronStarts.patch(start, { schedule })];
}

function endOverdueRuns({ input }: ServiceBoard, history: RunHistory, { timeoutMs }: CronJob): void {
  if (timeoutMs === undefined) return;
  for (const run of history.running)
    if (input.nowMs >= run.createdAtMs + timeoutMs)
      history.end(run, 'failed', `timed out after ${formatDuration(timeoutMs)}`);
}

export function nextRunAtMs(view: ClusterView, service: Readonly<Service>, job: CronJob): number {
  return nextTime(
    job.schedule,
    handledUntilMs(startOf(view, service, job).sinceMs, runsOf(view, service.id)),
  );
}

/**
 * Returns the time from which the schedule applies, and the change that stores it. For a new schedule that is when it
 * was written, even if no leader saw it then.
 */
function startOf(
  view: ClusterView,
  service: Readonly<Service>,
  job: CronJob,
): { sinceMs: number; change?: Change } {
  const schedule = `${job.schedule.zone.name.toLowerCase()} ${job.expression}`;
  const stored = cronStarts.rows(view).get(service.id);
  if (stored?.schedule === schedule) return { sinceMs: stored.sinceMs };
  const sinceMs = Math.max(service.updatedAtMs, swarmCronjobSetting(view)?.updatedAtMs ?? 0);
  const fields = { schedule, sinceMs };
  return {
    sinceMs,
    change: stored ? cronStarts.patch(stored, fields) : cronStarts.put({ id: service.id, ...fields }),
  };
}

function handledUntilMs(sinceMs: number, runs: readonly Readonly<CronRun>[]): number {
  return Math.max(sinceMs, runs.findLast(({ trigger }) => trigger === 'schedule')?.scheduledAtMs ?? 0);
}

/**
 * Starts the run that is due. If several scheduled times passed while the cluster had no leader, only the latest gets a
 * run, and the others are recorded as skipped.
 */
function startDueRun(
  { input: { nowMs }, service }: ServiceBoard,
  { job: { schedule }, history, boards }: { job: CronJob; history: RunHistory; boards: RunBoards },
  afterMs: number,
): void {
  const due: number[] = [];
  for (
    let atMs = nextTime(schedule, afterMs);
    atMs <= nowMs && due.length < runsKeptMax;
    atMs = nextTime(schedule, atMs)
  )
    due.push(atMs);
  if (due.length === 0) return;
  const latestMs = due.length < runsKeptMax ? due.at(-1)! : latestTime(schedule, afterMs, nowMs);
  const at = (scheduledAtMs: number) => ({ trigger: 'schedule', scheduledAtMs }) as const;
  const missed = 'missed while the cluster had no working leader';
  if (due.length < runsKeptMax) for (const atMs of due.slice(0, -1)) history.skip(at(atMs), missed);
  else
    history.skip(
      at(due[0]!),
      `${missed}. All later runs scheduled before ${formatInstant(latestMs)} were also missed`,
    );
  for (const run of history.running) {
    const reason = whyStalled(boards.of(run));
    if (reason !== undefined) history.end(run, 'failed', reason);
  }
  const run = isHalted(service) ? history.skip(at(latestMs), newerThanData) : history.start(at(latestMs));
  if (run.state === 'running') continueRun(history, run, boards.of(run));
}

function continueRun(history: RunHistory, run: Readonly<CronRun>, board: ServiceBoard): void {
  // Plan restarts first, so that a task that has failed permanently makes room for the job's next task.
  planRestarts(board);
  planJob(board);
  if (board.tasks().some((task) => isWanted(task) && !isDone(task))) return;
  const lasts = board.sortedSlots().flatMap(({ tasks }) => tasks.at(-1) ?? []);
  const failed = lasts.find(({ status }) => status.state !== 'complete');
  if (lasts.length === 0) history.end(run, 'failed', 'no suitable node');
  else if (failed === undefined) history.end(run, 'succeeded');
  else history.end(run, 'failed', errorOf(failed));
}

/**
 * Returns the reason if a run is only waiting for a node or for a retry. Such a run gives way to the next one, which
 * may have a corrected spec.
 */
function whyStalled(board: ServiceBoard): string | undefined {
  const tasks = board.tasks();
  const awaitsRetry = (task: Readonly<Task>): boolean =>
    task.desiredState === 'ready' && task.cause === 'restart';
  if (!tasks.filter(isLive).every((task) => isUnplaceable(task) || awaitsRetry(task))) return undefined;
  const culprit = tasks.findLast((task) => isUnplaceable(task) || hasEnded(task));
  return culprit && errorOf(culprit);
}

function errorOf({ status }: Readonly<Task>): string {
  const otherwise = status.state === 'failed' ? 'a task failed' : "a task's node became unavailable";
  return status.error?.slice(0, reasonLengthMax) ?? otherwise;
}

/**
 * Stops the remaining tasks of runs that have ended. The tasks of the last few runs are kept for `docker service ps`
 * and `logs`.
 */
function retireTasks({ cluster }: ClusterView, history: RunHistory, boards: RunBoards): void {
  const limit = cluster?.spec.Orchestration?.TaskHistoryRetentionLimit ?? taskHistoryRetentionDefault;
  const running = new Set(history.running.map(({ number }) => number));
  const ended = boards.all().filter(({ run }) => !running.has(run!.number));
  const kept = limit < 0 ? runsKeptMax : Math.max(1, limit);
  for (const [index, board] of ended.entries())
    for (const task of board.tasks()) board.desire(task, index < ended.length - kept ? 'remove' : 'shutdown');
}

/**
 * Holds a board for every run that has tasks or is about to. The final planning steps run on these boards together with
 * the service's own.
 */
class RunBoards {
  readonly #parent: ServiceBoard;
  readonly #byNumber = new Map<number, ServiceBoard>();

  constructor(parent: ServiceBoard, allTasks: readonly Readonly<Task>[]) {
    this.#parent = parent;
    const { input, service } = parent;
    const tasksByRun = new Map<number, Readonly<Task>[]>();
    for (const task of allTasks) {
      if (task.run === undefined) continue;
      const tasks = tasksByRun.get(task.run) ?? [];
      tasksByRun.set(task.run, tasks);
      tasks.push(task);
    }
    for (const [number, tasks] of tasksByRun)
      this.#add(cronRuns.rows(input.view).get(runId(service.id, number)) ?? { number }, tasks);
  }

  of(run: Readonly<CronRun>): ServiceBoard {
    return this.#byNumber.get(run.number) ?? this.#add(run, []);
  }

  /** Oldest first. */
  all(): ServiceBoard[] {
    return [...this.#byNumber].sort(([a], [b]) => a - b).map(([, board]) => board);
  }

  #add(run: RunOfBoard, tasks: readonly Readonly<Task>[]): ServiceBoard {
    const { input, service, runs } = this.#parent;
    const revisionId = tasks[0]?.revisionId ?? service.revisionId;
    const board = new ServiceBoard(input, { ...service, revisionId }, tasks, run);
    this.#byNumber.set(run.number, board);
    runs.push(board);
    return board;
  }
}
