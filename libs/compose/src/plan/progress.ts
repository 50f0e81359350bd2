/** Judges from repeated readings whether a service has arrived at its spec, is on its way, or will not arrive. */
import { isJob, nanosecondsPerMillisecond, serviceLabels, updateDefaults, type TaskSpec } from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import { hasFailed, isActive, isRunComplete, tasksOfRun } from './cluster.js';
import type { LiveService, LiveTask } from './cluster.js';

export interface Progress {
  /**
   * `ready`: good enough for its dependents, but still watched. `failing`: it may recover when another service comes up, so
   * this is only final once nothing else is on its way.
   */
  phase: 'waiting' | 'ready' | 'done' | 'failing' | 'failed' | 'rolled-back';
  text: string;
}

export interface Reading {
  /** Undefined: it was removed. */
  service: LiveService | undefined;
  tasks: readonly LiveTask[];
  /** A canary has passed all steps and waits for `enxame rollout promote`. */
  awaitsPromotion: boolean;
  nowMs: number;
}

/** The phase becomes `phase` once every reading has shown `condition` for `afterMs`. */
interface Verdict extends Progress {
  later?: { condition: string; afterMs: number; phase: Progress['phase'] };
}

const failuresMax = 3;
/** How long tasks may wait for a node, a volume or a dependency. */
const blockedMsMax = 60_000;
/** A failed task that has no successor after this time will get none. */
const abandonedMsMax = 5_000;

export class ProgressJudge {
  readonly #earlier: ReadonlyMap<string, LiveTask>;
  readonly #wasRolledBack: boolean;
  /** Slots by the id of each task that failed while we watched. */
  readonly #failures = new Map<string, string>();
  readonly #forgiven: Set<string>;
  #template: TaskSpec | undefined;
  #seen: { condition: string; sinceMs: number } | undefined;

  /** `earlier` are the service's tasks before the deployment. `untouched` is the service if the deployment left it as it was. */
  constructor(earlier: readonly LiveTask[], untouched?: LiveService) {
    this.#earlier = new Map(earlier.map((task) => [task.ID, task]));
    this.#forgiven = new Set(earlier.filter((task) => !isActive(task)).map(({ ID }) => ID));
    this.#wasRolledBack = untouched?.UpdateStatus?.State.startsWith('rollback') ?? false;
  }

  /** Starts counting again, because what made the tasks fail may be there now. */
  forgive(): void {
    for (const id of this.#failures.keys()) this.#forgiven.add(id);
    this.#failures.clear();
    if (this.#seen?.condition === 'blocked') this.#seen = undefined;
  }

  judge(reading: Reading): Progress {
    const { later, ...progress } = this.#verdict(reading);
    if (later?.condition !== this.#seen?.condition)
      this.#seen = later && { condition: later.condition, sinceMs: reading.nowMs };
    const isDue = later && this.#seen && reading.nowMs - this.#seen.sinceMs >= later.afterMs;
    return isDue ? { ...progress, phase: later.phase } : progress;
  }

  #verdict({ service, tasks, awaitsPromotion }: Reading): Verdict {
    if (service === undefined) return { phase: 'failed', text: 'removed by somebody else' };
    const { State: state, Message: message = '' } = service.UpdateStatus ?? {};
    if (state === 'paused' || state === 'rollback_paused') return { phase: 'failed', text: message };
    if (!this.#wasRolledBack && state === 'rollback_started')
      return { phase: 'waiting', text: `rolling back: ${message}` };
    if (!this.#wasRolledBack && state === 'rollback_completed')
      return { phase: 'rolled-back', text: 'rolled back' };
    this.#template ??= service.Spec.TaskTemplate;
    if (!isDeepStrictEqual(service.Spec.TaskTemplate, this.#template))
      return { phase: 'failed', text: 'changed by somebody else' };
    if (service.isScheduled) return { phase: 'done', text: 'scheduled' };
    // A service whose schedule was removed stays stopped, and the message says so.
    const asksForTasks = isJob(service.Spec) || Boolean(service.Spec.Mode?.Replicated?.Replicas);
    if (state === 'completed' && asksForTasks && service.ServiceStatus?.DesiredTasks === 0)
      return { phase: 'done', text: message };
    if (awaitsPromotion)
      return { phase: 'done', text: `waiting for "enxame rollout promote ${service.Spec.Name}"` };
    return isJob(service.Spec) ? this.#jobVerdict(service, tasks) : this.#serviceVerdict(service, tasks);
  }

  #jobVerdict(service: LiveService, tasks: readonly LiveTask[]): Verdict {
    const run = tasksOfRun(service, tasks);
    if (isRunComplete(service, run)) return { phase: 'done', text: 'completed' };
    const failed = run.filter(hasFailed);
    if (failed[0] && !run.some(isActive) && this.#template?.RestartPolicy?.Condition === 'none')
      return { phase: 'failed', text: `failed: ${failed[0].Status.Err}` };
    const isRunning = run.some(({ Status }) => Status.State === 'running');
    const progress: Verdict = { phase: 'waiting', text: isRunning ? 'running' : 'starting' };
    return this.#failure(failed, !run.some(isActive)) ?? blockage(run) ?? progress;
  }

  #serviceVerdict(service: LiveService, tasks: readonly LiveTask[]): Verdict {
    const { Spec: spec, UpdateStatus: update } = service;
    // A change of the placement alone replaces only the tasks that no longer fit it.
    const wanted = { ...spec.TaskTemplate, Placement: undefined };
    const current = tasks.filter((task) => isDeepStrictEqual({ ...task.Spec, Placement: undefined }, wanted));
    const running = current.filter((task) => isActive(task) && task.Status.State === 'running');
    const desired = spec.Mode?.Replicated?.Replicas ?? service.ServiceStatus?.DesiredTasks ?? 0;
    if (update?.State === 'updating' || update?.State === 'rollback_started') {
      // The leader decides what failed tasks mean, and with a deadline also how long tasks may wait.
      if (serviceLabels.rollout.strategy.isSetOn(spec) || serviceLabels.rollout.deadlineMs.isSetOn(spec))
        return { phase: 'waiting', text: update.Message };
      return blockage(current) ?? { phase: 'waiting', text: `updating: ${running.length}/${desired} tasks` };
    }
    const { Condition: condition = 'any', Delay: delay = 0 } = spec.TaskTemplate.RestartPolicy ?? {};
    const mayExit = condition !== 'any' || delay / nanosecondsPerMillisecond >= blockedMsMax;
    const exited = current.filter(({ Status }) => Status.State === 'complete');
    const finished = mayExit ? Math.min(exited.length, Math.max(0, desired - running.length)) : 0;
    const text = `${running.length}/${desired} running${finished > 0 ? `, ${finished} exited with code 0` : ''}`;
    const active = tasks.filter(isActive);
    const failed = [...current.filter(hasFailed), ...(mayExit ? [] : exited)];
    const failure = this.#failure(failed, active.length + finished < desired);
    if (running.length + finished < desired || active.length > running.length + finished)
      return failure ?? blockage(current) ?? { phase: 'waiting', text };
    const fresh = running
      .map(({ ID }) => ID)
      .filter((id) => this.#earlier.get(id)?.Status.State !== 'running');
    // The leader has watched the tasks of a completed update, and may not have looked at a new global service yet.
    const isWatched = update?.State === 'completed' && this.#failures.size === 0;
    const isUnseen = spec.Mode?.Global !== undefined && tasks.length === 0;
    if (!isUnseen && (fresh.length === 0 || isWatched)) return { phase: 'done', text };
    const monitor = Math.min(spec.UpdateConfig?.Monitor || Infinity, updateDefaults.Monitor);
    return {
      phase: 'ready',
      text,
      later: { condition: fresh.sort().join(), afterMs: monitor / nanosecondsPerMillisecond, phase: 'done' },
    };
  }

  #failure(failed: readonly LiveTask[], lacksTasks: boolean): Verdict | undefined {
    const recent = failed.filter(({ ID }) => !this.#forgiven.has(ID));
    for (const { ID, Slot, NodeID } of recent) this.#failures.set(ID, String(Slot ?? NodeID));
    const [example] = [...recent, ...failed];
    if (example === undefined) return undefined;
    const cause = example.Status.Err ?? 'the container exited with code 0';
    const counts = new Map<string, number>();
    for (const slot of this.#failures.values()) counts.set(slot, (counts.get(slot) ?? 0) + 1);
    if ([...counts.values()].some((count) => count >= failuresMax))
      return { phase: 'failing', text: `tasks keep failing: ${cause}` };
    if (!lacksTasks) return undefined;
    return {
      phase: 'waiting',
      text: `failed: ${cause}`,
      later: { condition: 'abandoned', afterMs: abandonedMsMax, phase: 'failing' },
    };
  }
}

function blockage(tasks: readonly LiveTask[]): Verdict | undefined {
  const text = tasks.find((task) => isActive(task) && task.Status.State !== 'running' && task.Status.Err)
    ?.Status.Err;
  return text
    ? { phase: 'waiting', text, later: { condition: 'blocked', afterMs: blockedMsMax, phase: 'failing' } }
    : undefined;
}
