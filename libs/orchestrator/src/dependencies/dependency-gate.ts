/**
 * Holds back the new tasks of a service that has no running task until its dependencies are met. It never stops a task.
 */
import {
  canScaleToZero,
  isJob,
  isWanted,
  wantedReplicas,
  type Service,
  type StartCondition,
  type Task,
} from '#libs/model';
import { isScheduled } from '../cron/labels.js';
import { isBetweenTurns, isHalted } from '../job.js';
import { isProven } from '../rollouts/record.js';
import { isOfStableVersion } from '../rollouts/stand-ins.js';
import { ServiceBoard, type Slot } from '../service-board.js';
import { dataMountsOf, fixedVolumesOf } from '../task-data.js';
import { hasEnded, isAssigned, isLive, isLost, isUnplaceable } from '../task-predicates.js';
import { dependenciesOf, findDependency, jobsBefore } from './label.js';

/** A node that has just reconnected may have rebooted. It reports the tasks that did not survive within this time. */
export const reconnectSettleMs = 5_000;
/** How often to poll for a dependency's start. The state `starting` does not wake the leader's loops. */
const startingPollMs = 250;
const waitPrefix = 'waiting for service ';

const verbs = { started: 'start', healthy: 'be healthy', completed: 'complete' } as const satisfies Record<
  StartCondition,
  string
>;

/** Create a new gate for each planner in each pass. */
export class DependencyGate {
  readonly #board: ServiceBoard;
  /** By whether the task is a restart, and whether it stands in for a new version. */
  readonly #unmet = new Map<string, string | undefined>();
  #running: Readonly<Task>[] | undefined;

  constructor(board: ServiceBoard) {
    this.#board = board;
  }

  /** Returns true if the task must stay at `ready`, and records the reason in the task's `waitsFor`. */
  holds(slot: Slot, task: Readonly<Task>): boolean {
    const board = this.#board;
    const waitsFor = this.waitOf(slot, task);
    if (waitsFor !== task.waitsFor && (waitsFor ?? task.waitsFor)?.startsWith(waitPrefix))
      board.patchTask(task, { waitsFor });
    // Hold the task until it is prepared, so that dependencies are checked as late as possible: a task may wait for a
    // node through a whole reboot.
    return waitsFor !== undefined || (board.hasDependencies && task.status.state !== 'ready');
  }

  /** Describes the dependency that the task must wait for. Undefined if the task may start. */
  waitOf(slot: Slot, task: Readonly<Task>): string | undefined {
    const board = this.#board;
    if (!board.hasDependencies) return undefined;
    board.waitsForOtherService = true;
    const isRestart = task.cause === 'restart';
    const isOld = isOfStableVersion(board, task);
    const key = `${isRestart} ${isOld}`;
    if (!this.#unmet.has(key)) this.#unmet.set(key, this.#firstUnmet(isRestart, isOld));
    const text = this.#unmet.get(key);
    if (text === undefined) return undefined;
    this.#running ??= board
      .sortedSlots()
      .flatMap(({ tasks }) => tasks.filter((each) => isWanted(each) && this.#isKnownTo(each, ['running'])));
    // There is no wait if another task keeps running. A task that must stop before this one starts does not count.
    const stopsFirst = task.startGate?.afterTask !== undefined || board.isSingleWriter(task);
    const keepsRunning = (other: Readonly<Task>): boolean => {
      const home = board.slotFor(other);
      return !(stopsFirst && home === slot) && isWanted(board.task(other.id, home) ?? other);
    };
    return this.#running.some(keepsRunning) ? undefined : text;
  }

  #firstUnmet(isRestart: boolean, isOld: boolean): string | undefined {
    const { service, input } = this.#board;
    const writer = jobsBefore(input.view, service.spec).find((job) => this.#writesExclusiveData(job));
    if (writer !== undefined)
      return `${waitPrefix}${writer.spec.Name} to complete: it is writing to an exclusive volume`;
    // The stable version does not need what only its successor depends on.
    const spec = (isOld && service.previousSpec) || service.spec;
    const hasProof = isOld || isProven(service);
    for (const { name, condition } of dependenciesOf(spec)) {
      const other = findDependency(input.view, spec, name);
      // Skip for a proven version, which has had the run that it needed. It must not stay down because a later run
      // fails, or because a dependency was renamed, pruned, or stopped while it ran on.
      const mayNeverRun =
        other === undefined ||
        isJob(other.spec) ||
        isScheduled(input.view, other) ||
        isHalted(other) ||
        (isRestart && wantedReplicas(other) === 0);
      if ((condition === 'completed' || mayNeverRun) && hasProof) continue;
      const goesBack = service.rollouts?.at(-1)?.kind === 'rollback';
      if (goesBack && other !== undefined && wantedReplicas(other) === 0) continue;
      const why = other === undefined ? 'it does not exist' : this.#whyUnmet(other, condition);
      if (why !== undefined) return `${waitPrefix}${other?.spec.Name ?? name} to ${verbs[condition]}: ${why}`;
    }
    return undefined;
  }

  /** True for a job that runs or is about to. A retry that only waits does not count, because there may be no end to those. */
  #writesExclusiveData(job: Readonly<Service>): boolean {
    const { service, input } = this.#board;
    const own = fixedVolumesOf(service.spec.TaskTemplate);
    const goesOn = isBetweenTurns(input.view, job);
    return input.view
      .tasksOfService(job.id)
      .filter((task) => goesOn || (isAssigned(task) ? !hasEnded(task) : isLive(task) && !isUnplaceable(task)))
      .filter((task) => !isLost(input.view, task))
      .filter(({ cause, desiredState }) => cause !== 'restart' || desiredState !== 'ready')
      .flatMap((task) => dataMountsOf(input.view, task))
      .some(({ localVolume = '', isWritable }) => isWritable && own.get(localVolume));
  }

  #whyUnmet(service: Readonly<Service>, condition: StartCondition): string | undefined {
    const { input } = this.#board;
    if (condition === 'completed') return whyIncomplete(new ServiceBoard(input, service));
    // Treat a service that was scaled to zero as available, because a request starts it.
    if (wantedReplicas(service) === 0) return canScaleToZero(service.spec) ? undefined : 'it has 0 replicas';
    const live = input.view.tasksOfService(service.id).filter(isLive);
    const states = condition === 'started' ? ['starting', 'running'] : ['running'];
    if (live.some((task) => this.#isKnownTo(task, states))) return undefined;
    if (live.some((task) => states.includes(task.status.state)))
      return 'its node has not yet confirmed that it is still running';
    // A program that has completed also counts as started.
    if (live.length === 0 && whyIncomplete(new ServiceBoard(input, service)) === undefined)
      return condition === 'started' ? undefined : 'it has exited';
    if (condition === 'started' && live.some((task) => isAssigned(task) && task.desiredState !== 'ready'))
      this.#board.wakeAt(input.nowMs + startingPollMs);
    return condition === 'started'
      ? 'none of its tasks has started'
      : 'none of its tasks is running and healthy';
  }

  /**
   * Whether the task is known to be in one of the states. After a reboot, the store shows a node's tasks as running
   * until the node reports otherwise.
   */
  #isKnownTo(task: Readonly<Task>, states: readonly string[]): boolean {
    const { view, nowMs } = this.#board.input;
    const node = view.nodes.get(task.nodeId ?? '');
    if (!states.includes(task.status.state) || node?.status.state !== 'ready') return false;
    const settledAtMs = node.updatedAtMs + reconnectSettleMs;
    // A time in the future is from another leader's clock.
    if (task.version > node.version || Math.abs(nowMs - node.updatedAtMs) >= reconnectSettleMs) return true;
    this.#board.wakeAt(settledAtMs);
    return false;
  }
}

/** Undefined when every slot's task of the current spec has exited with code 0. */
function whyIncomplete(board: ServiceBoard): string | undefined {
  const { spec, revisionId } = board.service;
  const isCurrent = (task: Readonly<Task>) =>
    isJob(spec) ? task.revisionId === revisionId : board.isCurrent(task);
  const newest = board
    .sortedSlots()
    .flatMap(({ tasks }) => tasks.findLast((task) => task.desiredState !== 'remove') ?? []);
  const ofRun = newest.filter(isCurrent);
  const failed = ofRun.find((task) => !isWanted(task) && ['failed', 'rejected'].includes(task.status.state));
  // Leave out the error, because the dependency may belong to another stack.
  if (failed !== undefined) return 'it failed';
  const job = spec.Mode?.ReplicatedJob;
  const total = Math.max(
    1,
    job?.TotalCompletions ??
      job?.MaxConcurrent ??
      wantedReplicas(board.service) ??
      ofRun.filter(({ status }) => status.state !== 'shutdown').length,
  );
  const done = ofRun.filter(({ status }) => status.state === 'complete').length;
  return done >= total ? undefined : `${done} of ${total} tasks have completed`;
}
