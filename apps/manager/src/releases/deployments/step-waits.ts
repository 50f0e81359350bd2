/** What keeps a queued step of a deployment from starting. Pure. */
import { replicasMaxOf } from '#libs/compose/changes';
import { isWanted, type ClusterView, type ServiceId, type ServiceSpec, type Task } from '#libs/model';
import { findPortConflict } from '#libs/network';
import { dependenciesOf, findDependency, isWorker } from '#libs/orchestrator';
import { awaitsEarlierRun, awaitsStandby } from './awaited-jobs.js';
import { specIn, type Deployment, type Step } from './deployment-table.js';
import { independentAmong, rivalOf, routeHeirsOf, successorsOf } from './handover-order.js';
import { awaitsWriter, rivalJobOf } from './job-holds.js';
import { awaitedPromotion, awaitsPromotedVersion } from './promotion-order.js';
import { hasFailed, isBusy } from './step-outcome.js';

/**
 * `step`: for another step, which may never succeed. The other kinds end by themselves: `job` is for an earlier run of
 * the same job, `writer` for the owner of its exclusive volume to stop, and `event` for anything else.
 */
export interface Wait {
  kind: 'step' | 'job' | 'writer' | 'event';
  text: string;
}

/** The state of a deployment while a pass changes its steps. */
export interface Progress {
  view: ClusterView;
  deployment: Readonly<Deployment>;
  steps: readonly Step[];
  /** The position of each service's step, except for removals. */
  positions: ReadonlyMap<string, number>;
}

export function progressOf(
  view: ClusterView,
  deployment: Readonly<Deployment>,
  steps: readonly Step[],
): Progress {
  const positions = new Map(
    steps.flatMap(({ stage, name }, at) => (stage === 'services' ? [[name, at]] : [])),
  );
  return { view, deployment, steps, positions };
}

const forStep = (text: string): Wait => ({ kind: 'step', text });
const forDrain: Wait = { kind: 'event', text: 'the old tasks of its dependents to exit' };

export function waitOf(progress: Progress, step: Step): Wait | undefined {
  if (step.stage === 'make-way') return waitToMakeWay(progress, step);
  if (step.stage === 'prune') return waitToPrune(progress, step);
  return removalWait(progress, step) ?? waitToChange(progress, step);
}

/** A service makes way only when its successors are about to start. */
function waitToMakeWay(progress: Progress, step: Step): Wait | undefined {
  const { view, deployment, steps } = progress;
  const successors = successorsOf(view, deployment, step, steps);
  if (successors.length === 0) return jobWait(view, step);
  const heir = routeHeirsOf(view, deployment, step, steps).find(({ state }) => state !== 'done');
  if (heir !== undefined) return forStep(heir.name);
  // Treat a creation as an update, so that its dependencies must be proven: a removal cannot be rolled back. Ignore a
  // wait for a writer, because a job stops its volume's owner only afterwards.
  const waitOfSuccessor = (each: Step): Wait | undefined => {
    const wait = waitToChange(progress, {
      ...each,
      action: each.action === 'create' ? 'update' : each.action,
    });
    return wait?.kind === 'writer' ? undefined : wait;
  };
  const unready = independentAmong(view, deployment, successors, steps).map(waitOfSuccessor).find(Boolean);
  const waits = successors.map(waitOfSuccessor);
  return unready ?? (waits.includes(undefined) ? undefined : waits[0]);
}

/** A service that makes way holds up its successors, or all services if it has none. */
function removalWait({ view, deployment, steps }: Progress, step: Step): Wait | undefined {
  for (const removal of steps) {
    if (removal.stage !== 'make-way') break;
    if (removal.state === 'done') continue;
    const held = removal.state === 'queued' ? successorsOf(view, deployment, removal, steps) : [];
    if (held.length === 0 || held.includes(step)) return forStep('the services that are removed first');
  }
  return undefined;
}

/** Objects go in order, because networks, secrets and configs can be removed only after the services that use them. */
function waitToPrune({ view, steps }: Progress, step: Step): Wait | undefined {
  if (steps.some(({ stage, state }) => stage !== 'prune' && state !== 'done')) return forStep('the services');
  if (steps.find(({ state }) => state === 'queued') !== step) return forStep('its turn');
  const isUsed =
    step.kind === 'network'
      ? steps.some(({ keepsNetworks }) => keepsNetworks) || hasStoppingMember(view, step, steps)
      : hasStoppingUser(view, step, steps);
  return isUsed ? forDrain : jobWait(view, step);
}

const jobWait = (view: ClusterView, step: Step): Wait | undefined =>
  awaitsEarlierRun(view, step) ? { kind: 'job', text: 'its running task to end' } : undefined;

function waitToChange(progress: Progress, step: Step): Wait | undefined {
  const { view, deployment, steps } = progress;
  const earlier = jobWait(view, step) ?? dependencyWait(progress, step);
  if (earlier !== undefined || (step.action === 'keep' && !step.isJob)) return earlier;
  if (awaitsStandby(view, deployment, step)) return { kind: 'event', text: 'a standby to take over' };
  // A migration waits too, because it may break the version that serves meanwhile.
  const concerned = step.isJob && step.action !== 'keep' ? steps : [step];
  if (concerned.some((each) => awaitsPromotedVersion(view, deployment, each)))
    return {
      kind: 'event',
      text: 'a promoted version to be proven (promote it again to skip its step time)',
    };
  const giver = portGiver(progress, step);
  if (giver !== undefined) return forStep(`${giver.name} to release its port`);
  const rival = rivalOf(view, deployment, step)?.service;
  const writer = rival && steps.find(({ objectId }) => objectId === rival.id);
  const other =
    awaitedPromotion(deployment, step, steps) ??
    (writer && (isBusy(writer) || writer.state === 'waiting')
      ? writer
      : rivalJobOf(view, deployment, step, steps));
  if (other !== undefined)
    return forStep(other.state === 'waiting' ? `the promotion of ${other.name}` : other.name);
  const stops = step.action === 'update' && replicasMaxOf(specIn(deployment, step.name)!) === 0;
  if ((stops && hasStoppingUser(view, step, steps)) || strandsStoppingCaller(progress, step)) return forDrain;
  // Last, because this wait stops a service.
  return awaitsWriter(view, deployment, step, steps)
    ? { kind: 'writer', text: 'the writer of its exclusive volume to stop' }
    : undefined;
}

/** A service changes after its dependencies have succeeded. Only for a first start is it enough that they have started. */
function dependencyWait({ steps, positions }: Progress, { action, after = [] }: Step): Wait | undefined {
  const awaited = after.filter(({ name, isRequired }) => {
    const other = steps[positions.get(name)!]!;
    if (other.state === 'ready') return action !== 'create' || Boolean(other.withheldSites?.length);
    return other.state !== 'done' && other.state !== 'waiting' && (isRequired || !hasFailed(other));
  });
  return awaited.length === 0 ? undefined : forStep(awaited.map(({ name }) => name).join(', '));
}

/**
 * Returns an earlier step whose service still holds a port that `step` publishes. The leader's allocator releases the
 * port a moment after that step's write.
 */
function portGiver({ view, deployment, steps, positions }: Progress, step: Step): Step | undefined {
  const spec = specIn(deployment, step.name)!;
  const holders = (spec.EndpointSpec?.Ports ?? []).flatMap(({ PublishedPort, Protocol = 'tcp' }) =>
    PublishedPort ? view.servicesOfPort(`${PublishedPort}/${Protocol}`) : [],
  );
  if (holders.length === 0 || findPortConflict(view, { id: step.objectId, spec }) === undefined)
    return undefined;
  return steps
    .slice(0, positions.get(step.name))
    .filter(({ stage }) => stage === 'services')
    .find(
      (other) =>
        (other.state === 'queued' || isBusy(other)) && holders.some(({ id }) => id === other.objectId),
    );
}

const isStopping = (view: ClusterView, task: Readonly<Task>): boolean =>
  !isWanted(task) &&
  task.status.state === 'running' &&
  view.nodes.get(task.nodeId ?? '')?.status.state === 'ready';

/** True if a stopping task is on the network. Removing the network would cut off the requests that it still finishes. */
const hasStoppingMember = (view: ClusterView, network: Step, steps: readonly Step[]): boolean =>
  steps.some(({ objectId = '' }) =>
    view
      .tasksOfService(objectId as ServiceId)
      .some(
        (task) =>
          isStopping(view, task) && task.networks.some(({ networkId }) => networkId === network.objectId),
      ),
  );

/** True if the task is stopping and depends on `needed`, directly or not. It needs that to finish its requests. */
function isStoppingUser(view: ClusterView, task: Readonly<Task>, needed: string): boolean {
  const revision = view.revisions.get(task.revisionId);
  if (!revision || !isStopping(view, task)) return false;
  const specs = new Set<ServiceSpec>([
    { Name: revision.serviceName, Labels: revision.serviceLabels, TaskTemplate: revision.taskTemplate },
  ]);
  for (const spec of specs) {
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

export const networksOf = ({ TaskTemplate }: ServiceSpec) => TaskTemplate.Networks ?? [];

export const sharesNetwork = (one: ServiceSpec, other: ServiceSpec): boolean =>
  networksOf(one).some(({ Target }) => networksOf(other).some((each) => each.Target === Target));

/** True if the step takes a service off the only network on which a stopping task still reaches it. */
function strandsStoppingCaller({ view, deployment, steps }: Progress, { name, action }: Step): boolean {
  const live = action === 'update' ? view.serviceByName(name)?.spec : undefined;
  const next = specIn(deployment, name);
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
