/** What keeps a queued step of a deployment from starting. Pure. */
import { replicasMaxOf } from '#libs/compose/changes';
import { isWanted, type ClusterView, type ServiceId, type ServiceSpec, type Task } from '#libs/model';
import { findPortConflict } from '#libs/network';
import { dependenciesOf, findDependency, isWorker, stableVersion } from '#libs/orchestrator';
import { awaitsEarlierRun, awaitsStandby } from './awaited-jobs.js';
import { stages, type Deployment, type Step } from './deployment-table.js';
import { handsOver, independentAmong, rivalOf, routeHeirsOf, successorsOf } from './handover-order.js';
import { awaitsWriter, rivalJobOf, writerWait } from './job-holds.js';
import { isBeforeLast } from './live-site.js';
import { networksOf, sharesNetwork } from './moved-dependencies.js';
import { calls } from './service-calls.js';
import { awaitedPromotions, awaitsPromotedVersion } from './promotion-order.js';
import { failureBeforePruning } from './route-outcome.js';
import { handsOverSite } from './site-handover.js';
import { awaitsProof } from './undo-order.js';

const standbyWait = 'a standby to take over';
const promotedWait = 'a promoted version to be proven (promote it again to skip its step time)';
const drainWait = 'the old tasks of its dependents to exit';
export const jobWait = 'its running task to end';
const isBusy = ({ state }: Step): boolean => state === 'running' || state === 'ready';
export const isUsable = ({ state }: Step): boolean => ['ready', 'waiting', 'done'].includes(state);
export const hasFailed = ({ state }: Step): boolean => ['failed', 'rolled-back', 'refused'].includes(state);

/** Returns what a queued step is waiting for. */
export function awaitedBy(
  deployment: Readonly<Deployment>,
  step: Step,
  steps: readonly Step[],
  view: ClusterView,
): string[] {
  // A service makes way only when its successors are about to start, and holds up only its successors.
  const successors = successorsOf(view, deployment, step, steps);
  if (successors.length > 0) {
    const heir = routeHeirsOf(view, deployment, step, steps).find(({ state }) => state !== 'done');
    if (heir !== undefined) return [heir.name];
    const others = steps.filter(({ stage }) => stage !== 'make-way');
    const waitsOf = (each: Step): string[] => [
      // A job stops its volume's owner only after this removal.
      ...awaitedBy(deployment, each, others, view).filter((wait) => wait !== writerWait),
      // A dependency that runs may still crash, and a removal cannot be rolled back.
      ...(each.after ?? []).flatMap(({ name }) => (serviceStepOf(name, steps).state === 'ready' ? name : [])),
    ];
    const unready = independentAmong(view, deployment, successors, steps).find(
      (each) => waitsOf(each).length > 0,
    );
    const waits = (unready ? [unready] : successors).map(waitsOf);
    return waits.find(({ length }) => length === 0) ?? waits[0]!;
  }
  const holdsUp = (other: Step): boolean => {
    if (stages.indexOf(other.stage) >= stages.indexOf(step.stage) || other.state === 'done') return false;
    const held =
      step.stage === 'services' && other.state === 'queued'
        ? successorsOf(view, deployment, other, steps)
        : [];
    return held.length === 0 || held.includes(step);
  };
  if (steps.some(holdsUp))
    return [step.stage === 'prune' ? 'the services' : 'the services that are removed first'];
  // Remove objects in order: networks, secrets and configs can be removed only after the services that use them.
  const before = steps.slice(0, steps.indexOf(step));
  const isInTurn = step.stage === 'prune' || (deployment.kind === 'undo' && step.action === 'remove');
  if (isInTurn && before.some(({ state }) => state === 'queued')) return ['its turn'];
  // What an undo removes may be the cause of the trouble, so that does not wait.
  if (step.stage === 'prune' && deployment.kind === 'deploy' && failureBeforePruning(view, steps))
    return ['the gateway'];
  const isUsed = (): boolean =>
    steps.some(({ keepsNetworks }) => keepsNetworks) || hasStoppingMember(view, step, steps);
  if (step.kind === 'network' && step.stage === 'prune' && isUsed()) return [drainWait];
  if (awaitsEarlierRun(view, step)) return [jobWait];
  if (awaitsStandby(view, deployment, step)) return [standbyWait];
  if (step.goesLast && steps.some(isBeforeLast)) return ['the other services'];
  // A migration waits too, because it may break the version that serves meanwhile.
  const concerned = step.isJob && step.action !== 'keep' ? steps : [step];
  if (concerned.some((each) => awaitsPromotedVersion(view, deployment, each))) return [promotedWait];
  const giver = portGiver(deployment, step, before, view);
  if (giver !== undefined) return [`${giver.name} to release its port`];
  const unpromoted = awaitedPromotions(deployment, step, steps);
  if (unpromoted.length > 0)
    return unpromoted.map(({ name, state }) => (state === 'waiting' ? `the promotion of ${name}` : name));
  const rival = rivalOf(view, deployment, step)?.service;
  const writer = rival && steps.find(({ objectId }) => objectId === rival.id);
  if (writer?.state === 'waiting') return [`the promotion of ${writer.name}`];
  if (writer && isBusy(writer)) return [writer.name];
  const stops = (): boolean =>
    deployment.kind === 'deploy' &&
    step.action === 'update' &&
    deployment.content.services.some(({ spec }) => spec.Name === step.name && replicasMaxOf(spec) === 0);
  if ((step.stage === 'prune' || stops()) && hasStoppingUser(view, step, steps)) return [drainWait];
  if (deployment.kind === 'undo' && step.after?.some(({ name }) => finishesRequestsTo(view, name, step.name)))
    return [drainWait];
  if (strandsStoppingCaller(view, deployment, step, steps)) return [drainWait];
  const givesFirst = (): boolean =>
    deployment.kind === 'deploy' &&
    !step.inheritedPorts &&
    steps.some((each) => handsOver(view, deployment, step, each));
  const dependencies = (step.after ?? []).flatMap(({ name, isRequired }) => {
    const other = serviceStepOf(name, steps);
    // The new owner of a route may still fail, and this service's next version may not serve the route meanwhile.
    if (other.state === 'ready' && handsOverSite(view, deployment, step.name, name)) return name;
    if (other.state === 'ready' && other.withheldSites?.length) return name;
    if (other.state === 'ready' && isRequired && awaitsProof(view, deployment, step, other)) return name;
    if (other.state === 'ready' && (givesFirst() || stops())) return name;
    if (other.state === 'ready' && risksOutage(view, deployment, step, other)) return name;
    return isUsable(other) || (!isRequired && !isOnItsWay(other, steps)) ? [] : name;
  });
  const rivalJob = dependencies.length === 0 ? rivalJobOf(view, deployment, step, steps) : undefined;
  if (rivalJob !== undefined) return [rivalJob.name];
  // Last, because this wait stops a service.
  return dependencies.length === 0 && awaitsWriter(view, deployment, step, steps)
    ? [writerWait]
    : dependencies;
}

/**
 * True if `step` would make a service that works rely on one that may still crash, and that has no proven version to
 * return to, or that it does not call yet.
 */
function risksOutage(
  view: ClusterView,
  { kind, content }: Readonly<Deployment>,
  step: Step,
  other: Step,
): boolean {
  const [live, needed] = [view.serviceByName(step.name), view.serviceByName(other.name)];
  if (kind !== 'deploy' || step.action !== 'update' || !live || !needed || !stableVersion(live)) return false;
  const next = content.services.find(({ spec }) => spec.Name === step.name)?.spec;
  return !stableVersion(needed) || (calls(view, next, needed.spec) && !calls(view, live.spec, needed.spec));
}

/**
 * Returns an earlier step whose service still holds a port that `step` publishes. The leader's allocator releases the
 * port a moment after that step's write.
 */
function portGiver(
  { content }: Readonly<Deployment>,
  step: Step,
  before: readonly Step[],
  view: ClusterView,
): Step | undefined {
  const spec = content.services.find((each) => each.spec.Name === step.name)?.spec;
  if (step.stage !== 'services' || step.action === 'keep') return undefined;
  const holders = (spec?.EndpointSpec?.Ports ?? []).flatMap(({ PublishedPort, Protocol = 'tcp' }) =>
    PublishedPort ? view.servicesOfPort(`${PublishedPort}/${Protocol}`) : [],
  );
  if (holders.length === 0 || findPortConflict(view, { id: step.objectId, spec: spec! }) === undefined)
    return undefined;
  return before.find(
    (other) => (other.state === 'queued' || isBusy(other)) && holders.some(({ id }) => id === other.objectId),
  );
}

const isStopping = (view: ClusterView, task: Readonly<Task>): boolean =>
  !isWanted(task) &&
  task.status.state === 'running' &&
  view.nodes.get(task.nodeId ?? '')?.status.state === 'ready';

/** Removing a network cuts off the tasks that still finish their requests on it. */
const hasStoppingMember = (view: ClusterView, network: Step, steps: readonly Step[]): boolean =>
  steps.some(({ objectId = '' }) =>
    view
      .tasksOfService(objectId as ServiceId)
      .some(
        (task) =>
          isStopping(view, task) && task.networks.some(({ networkId }) => networkId === network.objectId),
      ),
  );

/** A task that is stopping still finishes its requests, and needs its dependencies for them, also the indirect ones. */
function isStoppingUser(view: ClusterView, task: Readonly<Task>, needed: string): boolean {
  const revision = view.revisions.get(task.revisionId);
  if (!revision || !isStopping(view, task)) return false;
  const specs = new Set<ServiceSpec>([
    { Name: revision.serviceName, Labels: revision.serviceLabels, TaskTemplate: revision.taskTemplate },
  ]);
  const backEnd = view.serviceByName(needed)?.spec;
  for (const spec of specs) {
    if (backEnd && calls(view, spec, backEnd)) return true;
    for (const { name } of dependenciesOf(spec)) {
      const next = findDependency(view, spec, name)?.spec;
      if (next?.Name === needed) return true;
      if (next !== undefined) specs.add(next);
    }
  }
  return false;
}

export const hasStoppingUser = (view: ClusterView, { kind, name }: Step, steps: readonly Step[]): boolean =>
  kind === 'service' &&
  steps.some(({ objectId = '' }) =>
    view.tasksOfService(objectId as ServiceId).some((task) => isStoppingUser(view, task, name)),
  );

/** True if the step takes a service off the only network on which a stopping task still reaches it. */
function strandsStoppingCaller(
  view: ClusterView,
  { content }: Readonly<Deployment>,
  { name, action }: Step,
  steps: readonly Step[],
): boolean {
  const live = action === 'update' ? view.serviceByName(name)?.spec : undefined;
  const next = content.services.find(({ spec }) => spec.Name === name)?.spec;
  if (live === undefined || next === undefined) return false;
  if (networksOf(live).every(({ Target }) => networksOf(next).some((each) => each.Target === Target)))
    return false;
  return steps.some(({ objectId = '' }) => {
    const caller = view.services.get(objectId);
    if (caller === undefined || caller.spec.Name === name || isWorker(view, caller)) return false;
    return view.tasksOfService(caller.id).some((task) => {
      if (!isStoppingUser(view, task, name)) return false;
      const own = { ...caller.spec, TaskTemplate: view.revisions.get(task.revisionId)!.taskTemplate };
      return sharesNetwork(own, live) && !sharesNetwork(own, next);
    });
  });
}

/** An undo does not wait for a worker, which may take many minutes to stop. */
function finishesRequestsTo(view: ClusterView, name: string, needed: string): boolean {
  const service = view.serviceByName(name);
  return (
    service !== undefined &&
    !isWorker(view, service) &&
    view.tasksOfService(service.id).some((task) => isStoppingUser(view, task, needed))
  );
}

function serviceStepOf(name: string, steps: readonly Step[]): Step {
  return steps.find((step) => step.stage === 'services' && step.name === name)!;
}

function isOnItsWay(step: Step, steps: readonly Step[]): boolean {
  if (step.state !== 'queued') return step.state === 'running';
  return (step.after ?? []).every(({ name, isRequired }) => {
    const other = serviceStepOf(name, steps);
    return !isRequired || isUsable(other) || isOnItsWay(other, steps);
  });
}

export function isUnderWay(
  deployment: Readonly<Deployment>,
  steps: readonly Step[],
  view: ClusterView,
): boolean {
  if (steps.some(isBusy)) return true;
  if (steps.some(({ keepsNetworks }) => keepsNetworks) && steps.every(({ state }) => state === 'done'))
    return true;
  if (deployment.onFailure === 'rollback' && steps.some(hasFailed)) return false;
  return steps.some((step) => {
    const awaited = step.state === 'queued' ? awaitedBy(deployment, step, steps, view) : undefined;
    return (
      awaited?.length === 0 ||
      [jobWait, standbyWait, promotedWait, drainWait, writerWait].includes(awaited?.[0] ?? '')
    );
  });
}
