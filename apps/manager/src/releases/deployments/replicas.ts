/** Counts a service's replicas and crashes. A rollout cannot tell these, because it stops looking when it ends. Pure. */
import { replicasMaxOf } from '#libs/compose/changes';
import {
  isWanted,
  scaleRangeOf,
  wantedReplicas,
  type ClusterView,
  type Service,
  type Task,
} from '#libs/model';
import {
  mayExit,
  endedByItself,
  hasLostLease,
  isDisplaced,
  isScheduled,
  isUnplaceable,
  latestRollout,
  limits,
  mayRunUnseen,
  nodesMeantFor,
  stableVersion,
  TemplateComparison,
  updateRules,
} from '#libs/orchestrator';
import { specIn, type Deployment, type Step } from './deployment-table.js';
import { withWarnings } from './step-outcome.js';

export interface Replicas {
  wanted: number;
  running: number;
  /** Those that do not run because their program has done its work. */
  resting: number;
  /** Those that do not run because their last task failed, or lost its node and must not be repeated. */
  failed: number;
  /** Those that lost their node, and for which no other node has room. */
  displaced: number;
}

/** Why a service must prove itself again, if it must. `index` is the store's index up to which crashes are judged. */
export function doubtAbout(
  view: ClusterView,
  service: Readonly<Service>,
  index: number,
): 'crashed' | 'incomplete' | undefined {
  if (isScheduled(view, service)) return undefined;
  if (hasCrashedSince(view, service, index)) return 'crashed';
  // A service that has lost its schedule stays stopped, whatever its number of replicas.
  if (latestRollout(service).state === 'untried' && !tasksOf(view, service).some(isWanted)) return undefined;
  const { wanted, running, resting, failed, displaced } = replicasOf(view, service);
  // Require only the autoscaler's minimum, because the replicas above it may be starting at any moment.
  const needed = Math.min(wanted, Math.max(1, scaleRangeOf(service.spec)?.min ?? wanted));
  const { maxFailureRatio } = updateRules(service.spec.UpdateConfig);
  const tolerated =
    running + resting === 0 ? 0 : displaced + Math.min(failed, Math.floor(maxFailureRatio * wanted + 1e-9));
  return running + resting + tolerated < needed ? 'incomplete' : undefined;
}

/** Fails the step if the service was scaled to 0 before its proof. Its rollout is then only untried, not failed. */
export function failedIfStopped(view: ClusterView, { content }: Readonly<Deployment>, step: Step): Step {
  const service = view.services.get(step.objectId ?? '');
  if (step.stage !== 'services' || step.state !== 'done' || step.isJob || service === undefined) return step;
  if (replicasMaxOf(service.spec) > 0 || stableVersion(service)?.revisionId === service.revisionId)
    return step;
  return replicasMaxOf(specIn({ content }, step.name)!) === 0
    ? step
    : { ...step, state: 'failed', text: 'scaled to 0 before it was proven', isOverridden: true };
}

/** True if some replicas run the current version, and all the others wait for a node. */
export function lacksOnlyRoom(view: ClusterView, service: Readonly<Service>): boolean {
  const wanted = view.tasksOfService(service.id).filter(isWanted);
  const running = wanted.filter(({ status }) => status.state === 'running');
  return (
    running.length > 0 &&
    wanted.some(isUnplaceable) &&
    running.every(currentIn(view, service)) &&
    wanted.every((task) => running.includes(task) || isUnplaceable(task))
  );
}

/** Warns of replicas that are displaced or whose failure is tolerated. They do not fail the deployment. */
export function withDisplacedWarning(view: ClusterView, step: Step, nowMs: number): Step {
  const service =
    step.stage === 'services' && !step.isJob ? view.services.get(step.objectId ?? '') : undefined;
  if (service === undefined) return step;
  const replicas = replicasOf(view, service);
  const tolerates = updateRules(service.spec.UpdateConfig).maxFailureRatio > 0 && !isScheduled(view, service);
  const count = `it runs ${replicas.running} of ${replicas.wanted} replicas`;
  const fault =
    tolerates && replicas.failed > 0
      ? `${count}, and max_failure_ratio allows the rest to fail`
      : tolerates && keepsCrashing(view, service, 0, nowMs)
        ? 'some replicas keep crashing, which max_failure_ratio allows'
        : replicas.displaced > 0 && `${count}, and no node has room for the rest`;
  return fault ? withWarnings(step, `${fault}. See "enxame why ${step.name}"`) : step;
}

/** A global service wants a task on each node that has one and is not down, and at least one if any node is meant. */
export function replicasOf(view: ClusterView, service: Readonly<Service>): Replicas {
  const isGlobal = service.spec.Mode?.Global !== undefined;
  const slots = new Map<unknown, Readonly<Task>[]>();
  for (const task of tasksOf(view, service)) {
    const key = isGlobal ? task.nodeId : task.slot;
    slots.set(key, [...(slots.get(key) ?? []), task]);
  }
  const isCurrent = currentIn(view, service);
  const counts = { running: 0, resting: 0, failed: 0, displaced: 0 };
  const isCutShort = (task: Readonly<Task>): boolean =>
    isCurrent(task) && (task.isFinal === true || (isWanted(task) && !isGlobal));
  let occupied = 0;
  for (const tasks of slots.values()) {
    const wanted = tasks.filter((task) => isWanted(task) && !mayRunUnseen(view, task));
    const last = tasks
      .filter((task) => endedByItself(task) && isCurrent(task))
      .toSorted((a, b) => a.version - b.version)
      .at(-1);
    const rests = last?.status.state === 'complete' && mayExit(view, service);
    if (wanted.length > 0 || rests) occupied++;
    if (wanted.some(({ status }) => status.state === 'running')) counts.running++;
    else if (rests) counts.resting++;
    else if (wanted.some(isDisplaced)) counts.displaced++;
    else if (last !== undefined || (wanted.length === 0 && tasks.some(isCutShort))) counts.failed++;
  }
  const wanted =
    wantedReplicas(service) ?? Math.max(occupied, Math.min(1, nodesMeantFor(view, service).length));
  return { wanted, ...counts };
}

/**
 * True if a task of the service's version has ended by itself after the store had the given index. Exit code 0 counts
 * too, unless ending is the program's purpose.
 */
export function hasCrashedSince(view: ClusterView, service: Readonly<Service>, index: number): boolean {
  const isCurrent = currentIn(view, service);
  return tasksOf(view, service).some(
    (task) =>
      task.version > index &&
      endedByItself(task) &&
      !hasLostLease(task) &&
      isCurrent(task) &&
      !(task.status.state === 'complete' && mayExit(view, service)),
  );
}

/** The tasks of the service's version that have crashed since the store had the given index. */
export const crashesSince = (
  view: ClusterView,
  service: Readonly<Service>,
  index: number,
): Readonly<Task>[] =>
  view
    .tasksOfService(service.id)
    .filter((task) => task.status.state === 'failed' && endedByItself(task) && !hasLostLease(task))
    .filter(({ version }) => version > index)
    .filter(currentIn(view, service));

export function keepsCrashing(
  view: ClusterView,
  service: Readonly<Service>,
  index: number,
  nowMs: number,
): boolean {
  const crashes = crashesSince(view, service, index);
  return crashes.length > 1 && crashes.some((task) => mayRecur(task, nowMs));
}

/**
 * A crash is over once the next task has run twice as long. A replica's first crash counts only if it came early.
 */
function mayRecur({ cause, createdAtMs, updatedAtMs }: Readonly<Task>, nowMs: number): boolean {
  const lifeMs = updatedAtMs - createdAtMs;
  return (
    (cause === 'restart' || lifeMs <= limits.shortWaitMs) &&
    nowMs - updatedAtMs < Math.min(2 * lifeMs, limits.crashLoopMs)
  );
}

function tasksOf(view: ClusterView, { id }: Readonly<Service>): Readonly<Task>[] {
  return view
    .tasksOfService(id)
    .filter(({ run, desiredState }) => run === undefined && desiredState !== 'remove');
}

function currentIn(view: ClusterView, { revisionId }: Readonly<Service>): (task: Readonly<Task>) => boolean {
  const templates = new TemplateComparison(view);
  return (task) => task.revisionId === revisionId || templates.runsButForConstraints(task, revisionId);
}
