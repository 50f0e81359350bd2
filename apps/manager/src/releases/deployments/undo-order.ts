/**
 * Orders the steps of an undo. A deployment updates a service after its dependencies, so an old service has run with
 * its new dependencies, but a new service may never have run with the old ones. An undo therefore uses the reverse
 * order, unless it leads to a newer deployment. Pure.
 */
import { replicasMaxOf, takesOver, takesRequestsFrom } from '#libs/compose/changes';
import { isWanted, type ClusterView, type Service, type ServiceSpec, type Task } from '#libs/model';
import { isScheduled, latestRollout, undoesProven } from '#libs/orchestrator';
import { sharedInTurn, writtenOnlyBy } from '../../objects/services/exclusive-volumes.js';
import type { DeployedService, Dependency, Deployment, Step } from './deployment-table.js';
import { reachedFrom } from './handover-order.js';
import { isProven, isUp } from './judge-service.js';
import { hasMoved } from './moved-dependencies.js';
import { calls } from './service-calls.js';
import { isParked } from './parked-services.js';
import { failsEveryRequest, servesSomeRequests, type Requests } from './request-outcome.js';
import { isRouted } from './route-outcome.js';

/** A replica is in a crash loop if it has crashed twice within this time. */
const crashLoopMs = 120_000;
/** Covers the restart delay, and a start that is a little slower than the last one. */
const bootMarginMs = 10_000;

interface Situation {
  restarts: boolean;
  isForward: boolean;
  nowMs: number;
  requests?: Requests | undefined;
}

/**
 * `versions` lists the stack's services in the undone deployments and in the target. Only their dependencies are used.
 * `restarts`: the stack stops for a restore, so every service starts after its dependencies.
 */
export function withUndoOrder(
  view: ClusterView,
  steps: readonly Step[],
  wanted: readonly DeployedService[],
  versions: readonly DeployedService[],
  { restarts, isForward, nowMs, requests }: Situation,
): Step[] {
  // A service that is still rolling back has the old spec, but tasks that need the new dependencies.
  const changing = steps.filter(
    ({ name, action }) => restarts || action !== 'keep' || isReplacing(view, view.serviceByName(name)),
  );
  const after = new Map<string, Dependency[]>(steps.map(({ name }) => [name, []]));
  /** An earlier rule wins over a later one that contradicts it. */
  const order = (isBefore: (first: Step, second: Step) => boolean, isRequired: boolean): void => {
    for (const first of changing)
      for (const second of changing) {
        const waits = after.get(second.name)!;
        if (!isBefore(first, second) || waits.some(({ name }) => name === first.name)) continue;
        if (!reachedFrom(first.name, after).has(second.name)) waits.push({ name: first.name, isRequired });
      }
  };
  const specs = new Map(wanted.map(({ spec }) => [spec.Name, spec]));
  const changeOf = ({ name }: Step) => ({ before: view.serviceByName(name)?.spec, after: specs.get(name) });
  const declared = new Map<string, Dependency[]>();
  for (const { spec, after: own } of versions)
    declared.set(spec.Name, [...(declared.get(spec.Name) ?? []), ...own]);
  const needs = new Map(changing.map(({ name }) => [name, reachedFrom(name, declared)]));
  const missing = new Set(
    changing.filter(({ name }) => {
      const live = view.serviceByName(name);
      return live === undefined || isParked(live);
    }),
  );
  const isIdle = (spec: ServiceSpec): boolean => replicasMaxOf(spec) === 0 || isScheduled(view, { spec });
  const isStopped = (step: Step): boolean => isIdle(changeOf(step).before!) && !isIdle(changeOf(step).after!);
  const down = new Set(
    changing.filter(
      (step) =>
        restarts ||
        missing.has(step) ||
        isStopped(step) ||
        !works(view, view.serviceByName(step.name)!, { nowMs, requests }),
    ),
  );
  // Either its own new version has broken such a service, or a dependency's has. So both go back at once, unless
  // the dependency is away meanwhile, because the old service could then not start.
  const urgent = new Set(
    changing.filter((step) => {
      if (restarts || missing.has(step)) return false;
      const live = view.serviceByName(step.name)!;
      return down.has(step) ? !isProven(view, live) : failsEveryRequest({ view, nowMs, requests }, live);
    }),
  );
  // Such a dependency goes back late, and is unlikely to be the cause.
  const hasWorkingUser = (dependency: Step): boolean =>
    changing.some(
      (user) =>
        user !== dependency &&
        !down.has(user) &&
        !urgent.has(user) &&
        needs.get(user.name)!.has(dependency.name) &&
        isRouted(view, view.serviceByName(user.name)!),
    );
  const goesBeside = (dependent: Step, dependency: Step): boolean =>
    !down.has(dependency) &&
    ((urgent.has(dependent) && staysUpInUndo(changeOf(dependency).after)) ||
      ((urgent.has(dependent) || down.has(dependent)) &&
        !missing.has(dependent) &&
        hasWorkingUser(dependency)));

  order((giver, taker) => takesOver(changeOf(taker), changeOf(giver)), true);
  // Nothing starts without a pruned dependency. The undo is then refused, with advice to stop the present writer.
  order(
    (first, second) =>
      sharedInTurn(changeOf(first), changeOf(second)) !== undefined &&
      !(missing.has(second) && needs.get(first.name)!.has(second.name)),
    true,
  );
  // Otherwise the caller would fail and be rolled back, however often the undo is tried.
  order(
    (first, second) => needs.get(second.name)!.has(first.name) && hasMoved(changeOf(first), changeOf(second)),
    true,
  );
  // So would a pruned caller, which `needsPruned` puts first. It may have been renamed to a service that now goes.
  const renamed = versions.flatMap(({ spec }) => (specs.has(spec.Name) ? [] : spec));
  order((backEnd, caller) => {
    const [change, { after: next }] = [changeOf(backEnd), changeOf(caller)];
    if (!missing.has(caller) || !next || !change.after) return false;
    const isUsed = needs.get(caller.name)!.has(backEnd.name) || calls(view, next, change.after);
    return isUsed && [next, ...renamed].some((before) => hasMoved(change, { before, after: next }));
  }, true);
  // A caller follows a back end that starts again, and leaves one before that stops.
  const isLeft = (caller: Step, backEnd: Step): boolean => {
    const { before, after: next } = changeOf(backEnd);
    return (
      !!before && !!next && !isIdle(before) && isIdle(next) && calls(view, changeOf(caller).before, before)
    );
  };
  const isBack = (step: Step): boolean => !missing.has(step) && isStopped(step);
  order(
    (first, second) =>
      (isBack(first) && calls(view, changeOf(second).after, changeOf(first).after!)) || isLeft(first, second),
    false,
  );
  // Recreate pruned services early. If one of them fails, the versions that work without it stay.
  const needsPruned = (first: Step, second: Step): boolean => missing.has(first) && !down.has(second);
  order((first, second) => needsPruned(first, second) && needs.get(second.name)!.has(first.name), true);
  // A service cannot start without its dependencies, so they go first if they are down. They also do if the service
  // itself is down: it has nothing to lose, and their new versions may be the cause.
  order(
    (first, second) =>
      (down.has(first) || down.has(second) || urgent.has(second)) &&
      !goesBeside(second, first) &&
      needs.get(second.name)!.has(first.name),
    false,
  );
  order((taker, giver) => takesRequestsFrom(changeOf(taker), changeOf(giver)), false);
  // The old versions may also need a pruned service without declaring that.
  order(needsPruned, true);
  // A service has its newer version only while its dependencies have theirs.
  const needsOther = (one: Step, other: Step): boolean => needs.get(one.name)!.has(other.name);
  const isBefore = (first: Step, second: Step): boolean =>
    isForward ? needsOther(second, first) : needsOther(first, second) && !goesBeside(first, second);
  // If an unproven dependent fails to go back, its dependency's new version may be the cause, so that still follows.
  const isUnproven = (step: Step): boolean =>
    !isForward && !missing.has(step) && latestRollout(view.serviceByName(step.name)!).state !== 'succeeded';
  order((first, second) => isBefore(first, second) && isUnproven(first), false);
  order(isBefore, true);
  return steps.map((step) => ({ ...step, after: after.get(step.name) }));
}

export const staysUpInUndo = (target: ServiceSpec | undefined): boolean =>
  target?.UpdateConfig?.Order === 'start-first' && target.RollbackConfig?.Order !== 'stop-first';

/** One replica that serves is enough, because the service then has something to lose. */
function works(
  view: ClusterView,
  service: Readonly<Service>,
  { nowMs, requests }: Pick<Situation, 'nowMs' | 'requests'>,
): boolean {
  const input = { view, nowMs, requests };
  const isUnderWay = isReplacing(view, service);
  const tasks = view
    .tasksOfService(service.id)
    .filter(({ revisionId }) => isUnderWay || revisionId === service.revisionId);
  const running = tasks.filter((task) => isWanted(task) && task.status.state === 'running');
  if (running.length === 0) return isUp(view, service);
  const recentCrashes = new Map<unknown, Readonly<Task>[]>();
  for (const task of tasks)
    if (task.status.state === 'failed' && Math.abs(nowMs - task.updatedAtMs) < crashLoopMs)
      recentCrashes.set(replicaOf(task), [...(recentCrashes.get(replicaOf(task)) ?? []), task]);
  // A replica in a crash loop runs for part of the time, so it works only once it has outlived its last crash.
  const serves = (task: Readonly<Task>): boolean => {
    const crashes = (recentCrashes.get(replicaOf(task)) ?? []).sort((a, b) => b.createdAtMs - a.createdAtMs);
    return crashes.length < 2 || nowMs - task.createdAtMs > (crashes[0]!.status.upMs ?? 0) + bootMarginMs;
  };
  // A version that has failed may still serve some of its URLs, and one that is being rolled out has not failed.
  const mayServe =
    isProven(view, service) ||
    servesSomeRequests(input, service) ||
    (isUnderWay && recentCrashes.size === 0 && !failsEveryRequest(input, service));
  return mayServe && running.some(serves);
}

function isReplacing(view: ClusterView, service: Readonly<Service> | undefined): boolean {
  return (
    service !== undefined &&
    latestRollout(service).state === 'running' &&
    view
      .tasksOfService(service.id)
      .some(
        (task) => isWanted(task) && task.status.state === 'running' && task.revisionId !== service.revisionId,
      )
  );
}

const replicaOf = ({ slot, nodeId }: Readonly<Task>): unknown => slot || nodeId;

/** The deployment that first brought the specs of deployment `number`, which may be an undo. */
export function originOf(history: readonly Readonly<Deployment>[], number: number): number {
  const earlier = history.find((row) => row.number === number)?.restores;
  return earlier === undefined ? number : originOf(history, earlier);
}

/** True if deployment `target` is newer than what was last written to the stack, as after an undo. */
export function leadsForward(history: readonly Readonly<Deployment>[], target: number): boolean {
  const last = history.findLast(({ steps }) => steps.some(({ hasWritten }) => hasWritten));
  return last !== undefined && originOf(history, target) > originOf(history, last.number);
}

/**
 * True if `step` must wait for the outcome of `other`, which runs but may still return to the version that it left, or
 * fail to come back after it was pruned. A service that takes over a port does not wait, because nobody serves it meanwhile.
 * One that takes over a volume does, because the other could not return to it.
 */
export function awaitsProof(
  view: ClusterView,
  { kind, content }: Readonly<Deployment>,
  step: Step,
  other: Step,
): boolean {
  const first = view.serviceByName(other.name);
  const comesBack = kind === 'undo' && other.action === 'create';
  if (first === undefined || !(comesBack || undoesProven(first))) return false;
  const after = content.services.find(({ spec }) => spec.Name === step.name)?.spec;
  const before = view.serviceByName(step.name)?.spec;
  const given = first.previousSpec ? writtenOnlyBy(first.previousSpec, first.spec) : [];
  if (after && writtenOnlyBy(after, before).some((volume) => given.includes(volume))) return true;
  return !takesOver({ before, after }, { before: first.previousSpec, after: first.spec });
}
