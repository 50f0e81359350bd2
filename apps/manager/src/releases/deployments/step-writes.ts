/** The leader's writes that start a step. Each function returns the updated step. Pure. */
import { hasRoute, replicasMaxOf } from '#libs/compose/changes';
import { atOnce } from '#libs/concurrency';
import {
  isExclusive,
  EnxameError,
  isEnxameError,
  routeSecretsOf,
  satisfiesConstraints,
  type Change,
  type ClusterView,
  type Service,
  type ServiceId,
  type ServiceSpec,
} from '#libs/model';
import {
  findRollout,
  hasWritableData,
  heldServices,
  isHalted,
  isWorker,
  latestRollout,
  runningTasksOf,
  usesAnonymousVolumes,
} from '#libs/orchestrator';
import { routeWarnings } from '../../traffic/gateway/route-warnings.js';
import { userOf } from '../../objects/networks/network-users.js';
import { downtimeOf } from '../../objects/services/admission/update-plan.js';
import { secondWriterError } from '../../objects/services/exclusive-volumes.js';
import { planCheck, planRemoval, type ServiceWrite } from '../../objects/services/service-changes.js';
import { requireNoUnseenRun } from './awaited-jobs.js';
import { servicesIn, hasMadeWay, type Deployment, type Step } from './deployment-table.js';
import { rivalOf, successorsOf } from './handover-order.js';
import { resultOf, needsAnotherTry } from './judge-service.js';
import { keptNetworksWarning, withOldNetworks } from './kept-networks.js';
import { isOnlyRelabelled } from './manual-changes.js';
import { completionOf } from './one-off-services.js';
import { isParked, planParking } from './parked-services.js';
import { doubtAbout } from './replicas.js';
import { keepPause } from './paused-schedules.js';
import { servicesOf } from './route-outcome.js';
import { accepted, markDeployed, isDataRestored, plainly, tryOut, writeService } from './service-steps.js';
import {
  keptGuardWarnings,
  sitesToWithhold,
  withheldWarnings,
  withOldSites,
  withSitesOf,
} from './site-handover.js';
import { fingerprintOf } from './stack-content.js';
import { attempt, Transaction } from './transaction.js';
import { withOutcome, withWarnings } from './step-outcome.js';

export function startStep(transaction: Transaction, deployment: Readonly<Deployment>, step: Step): Step {
  return attempt(
    transaction,
    (draft) => {
      const started =
        step.action === 'remove' ? remove(draft, deployment, step) : startService(draft, deployment, step);
      return keepPause(draft, transaction.view, deployment, {
        ...started,
        ...(step.kind === 'service' && completionOf(transaction.view, step.name)),
      });
    },
    (error) => {
      const verb = step.action === 'keep' ? 'check' : step.action.replace('recreate', 'update');
      const text = `cannot ${verb} ${step.kind} ${step.name}: ${plainly(error)}`;
      // The new version is already running, so a failure to prune is only a warning.
      return step.stage === 'prune' && step.action === 'remove'
        ? { ...step, state: 'done', text: 'not removed', warnings: [text] }
        : { ...step, state: 'refused', text };
    },
  );
}

function startService(transaction: Transaction, deployment: Readonly<Deployment>, step: Step): Step {
  const { kind, content, data } = deployment;
  const live = transaction.view.serviceByName(step.name);
  const isChanged =
    live?.id !== step.objectId ||
    ((live && fingerprintOf(live.spec)) !== step.fingerprint &&
      !(live && isOnlyRelabelled(live, step.fingerprint)));
  // After a data restore, write the old spec even over somebody else's change, because only that spec fits the data.
  // A service that somebody has removed stays removed.
  if (isChanged && (data?.action !== 'restore' || live === undefined))
    return {
      ...step,
      state: 'refused',
      text: `service ${step.name} was changed by somebody else`,
      isOverridden: true,
    };
  const service = servicesIn(content).get(step.name)!;
  const withheld = sitesToWithhold(transaction.view, deployment, service.spec);
  if (live && step.action === 'keep' && !isChanged && !needsAnotherTry(transaction.view, live)) {
    if (needsCheck(transaction.view, live, step))
      return {
        ...step,
        ...withheld,
        state: 'running',
        text: 'checking',
        rolloutId: check(transaction, deployment, live),
      };
    const rollout = latestRollout(live);
    return {
      ...step,
      ...withheld,
      state: 'done',
      text: resultOf(transaction.view, live, rollout),
      rolloutId: rollout.id,
    };
  }
  requireNoUnseenRun(transaction.view, step);
  const rival = rivalOf(transaction.view, deployment, step);
  if (rival !== undefined) throw secondWriterError(rival);
  requireNode(transaction.view, live, service.spec);
  const isNew = live === undefined || step.action === 'recreate' || isHalted(live) || isParked(live);
  // A service that an undo brings back keeps trying only if the restored data needs it.
  const comesBack =
    (live === undefined || (isHalted(live) && step.action === 'keep')) &&
    !isDataRestored(transaction.view, deployment.stack);
  // The old routes or networks are dropped at once if the cluster refuses them with the new spec.
  const tryWrite = (spec: ServiceSpec | undefined): ServiceWrite | undefined =>
    spec &&
    attempt<ServiceWrite | undefined>(
      transaction,
      (draft) => writeService(draft, kind, { ...service, spec }),
      () => undefined,
    );
  const keeping = tryWrite(withOldSites(transaction.view, deployment, service.spec));
  const hasCallers = live !== undefined && !isHalted(live) && !isParked(live);
  const bridging =
    keeping || !hasCallers
      ? undefined
      : tryWrite(withOldNetworks(transaction.view, deployment, service.spec));
  const { spec, warnings, rolloutId } = keeping ?? bridging ?? writeService(transaction, kind, service);
  const written = transaction.view.serviceByName(step.name)!;
  const isGap = hasGap(transaction.view, deployment, step, written);
  // Wait for any port after a gap, except in an update in place, which can ask a working predecessor where it listens.
  const awaitsAnyPort =
    isGap &&
    (kind === 'undo' || step.action !== 'update') &&
    content.services.some(({ after }) => after.some(({ name }) => name === step.name));
  markDeployed(transaction, step.name, {
    allowsErrors: deployment.allowsErrors,
    inheritedPorts: step.inheritedPorts,
    ...(awaitsAnyPort && { awaitsAnyPort }),
  });
  return {
    ...step,
    state: 'running',
    text: live === undefined ? 'created' : 'updating',
    objectId: written.id,
    rolloutId,
    hasWritten: true,
    ...(isNew && !step.isJob && (kind === 'deploy' || comesBack) && { isNew }),
    ...(live && replicasMaxOf(live.spec) === 0 && { wasStopped: true }),
    ...(isGap && { hasGap: true }),
    ...(keeping ? { keepsSites: true } : withheld),
    ...(bridging && { keepsNetworks: true }),
    warnings: [
      ...warnings,
      ...(bridging ? [keptNetworksWarning] : []),
      ...(isNew ? [] : withheldWarnings(spec, withheld.withheldSites)),
      ...(keeping
        ? keptGuardWarnings(spec, service.spec)
        : lastingRouteWarnings(transaction, deployment, spec)),
    ],
  };
}

/** True if the service is down until its step is done, and other services may fail their requests meanwhile. */
function hasGap(
  view: ClusterView,
  { steps, data }: Readonly<Deployment>,
  step: Step,
  written: Readonly<Service>,
): boolean {
  const keepsData = hasWritableData(written.spec.TaskTemplate) || usesAnonymousVolumes(view, written.id);
  if (step.isJob) return false;
  const wasStopped = heldServices.rows(view).get(written.id) !== undefined || data?.action === 'restore';
  const replacesOne = step.action === 'recreate' || (step.action === 'create' && hasMadeWay(steps));
  const stopsFirst = isExclusive(written.spec) && usesAnonymousVolumes(view, written.id);
  const isDown = wasStopped || replacesOne || stopsFirst || downtimeOf(view, written) !== undefined;
  // `isWorker` comes last, because it looks at every service.
  return isDown && (keepsData || !isWorker(view, written));
}

/** Throws if no node meets a running global service's new constraints, because all its tasks would stop at once. */
function requireNode(view: ClusterView, live: Readonly<Service> | undefined, spec: ServiceSpec): void {
  if (live === undefined || spec.Mode?.Global === undefined) return;
  const { Constraints } = spec.TaskTemplate.Placement ?? {};
  const hasNode = [...view.nodes.all()].some((node) => satisfiesConstraints(node, Constraints));
  if (!hasNode && runningTasksOf(view, live).length > 0)
    throw new EnxameError('conflict', 'no node meets its constraints');
}

/** Ends the handover of routes. The writes share a transaction, so that the gateways switch all routes at once. */
export function dropOldSites(
  transaction: Transaction,
  deployment: Readonly<Deployment>,
  steps: readonly Step[],
): Step[] {
  const { kind, content } = deployment;
  const write = (draft: Transaction, { keepsSites, ...step }: Step): Step => {
    if (!keepsSites) return step;
    const live = draft.view.services.get(step.objectId ?? '');
    if (
      live === undefined ||
      findRollout(draft.view, step.rolloutId ?? '')?.to.revisionId !== live.revisionId
    )
      throw new EnxameError('conflict', `service ${step.name} was changed by somebody else`);
    const service = servicesIn(content).get(step.name)!;
    const { rolloutId } = writeService(draft, kind, {
      after: [],
      spec: withSitesOf(service.spec, live.spec),
    });
    markDeployed(draft, step.name, deployment);
    return { ...step, state: 'running', text: 'switching routes', rolloutId };
  };
  const withRouteWarnings = (draft: Transaction, step: Step): Step => {
    const others = { ...deployment, steps: steps.filter((each) => !each.keepsSites) };
    return withWarnings(
      step,
      ...lastingRouteWarnings(draft, others, draft.view.serviceByName(step.name)!.spec),
    );
  };
  return attempt<Step[]>(
    transaction,
    (draft) =>
      steps
        .map((step) => write(draft, step))
        .map((step, index) => (steps[index]!.keepsSites ? withRouteWarnings(draft, step) : step)),
    (error) =>
      steps.map(({ keepsSites, ...step }): Step => {
        const text = `cannot switch the routes: ${plainly(error)}`;
        return keepsSites ? { ...step, state: 'refused', text, isOverridden: true } : step;
      }),
  );
}

/** Leaves out conflicts with services that give up the route in a later step. */
function lastingRouteWarnings(
  { context, view }: Transaction,
  { kind, content, steps }: Readonly<Deployment>,
  spec: ServiceSpec,
): string[] {
  if (!hasRoute(spec) || routeWarnings(spec, view).length === 0) return [];
  const later = new Transaction(context);
  for (const { name, state, action, objectId, keepsSites } of steps) {
    const holder = view.services.get(objectId ?? '');
    if (holder === undefined || name === spec.Name || action === 'keep') continue;
    if (state !== 'queued' && !keepsSites) continue;
    if (!hasRoute(holder.spec)) continue;
    const wanted = servicesIn(content).get(name);
    try {
      if (wanted === undefined) later.add(planRemoval(later.context, holder));
      else writeService(later, kind, wanted);
    } catch (error) {
      // A step that would be refused now leaves the conflict in place.
      if (!isEnxameError(error)) throw error;
    }
  }
  return routeWarnings(spec, later.view);
}

/** Starts a rollout that judges the service as it is. */
export function check(
  transaction: Transaction,
  { allowsErrors }: Readonly<Deployment>,
  service: Readonly<Service>,
): string {
  const { rolloutId } = accepted(transaction, planCheck(transaction.context, service));
  markDeployed(transaction, service.spec.Name, { allowsErrors });
  return rolloutId!;
}

/** An unchanged service needs no rollout, unless its version has yet to prove itself or its tasks are starting. */
function needsCheck(view: ClusterView, service: Readonly<Service>, { isJob, wasFailing }: Step): boolean {
  const { state, from, to } = latestRollout(service);
  if (state === 'untried' || (isJob && state !== 'running')) return false;
  if (!wasFailing && doubtAbout(view, service, Infinity) !== undefined) return true;
  const hasFailedChange = state === 'failed' && from?.number !== to.number;
  return state === 'running' || hasFailedChange || service.stableRevisionId !== service.revisionId;
}

function remove(transaction: Transaction, deployment: Readonly<Deployment>, step: Step): Step {
  const { context, view } = transaction;
  const { kind, objectId: id = '' } = step;
  const object = view[`${kind}s`].get(id);
  const done: Step = { ...step, state: 'done', text: 'removed', hasWritten: true };
  if (object === undefined) return done;
  // Check the fingerprint: pruning may wait days for a promotion, and somebody may have deployed the service meanwhile.
  if (step.fingerprint !== undefined && step.fingerprint !== fingerprintOf(object.spec as ServiceSpec))
    throw new EnxameError('conflict', 'it was changed by somebody else');
  if (successorsOf(view, deployment, step, deployment.steps).length > 0)
    requireRestAccepted(transaction, deployment);
  if (kind === 'service' && usesAnonymousVolumes(view, id as ServiceId)) {
    const service = object as Readonly<Service>;
    if (!isParked(service)) transaction.add(planParking(context, service));
    const limit = deployment.kind === 'undo' ? '' : ' unless the deployment succeeds';
    return { ...done, text: `stopped, and kept for its anonymous volumes${limit}` };
  }
  if (kind === 'service') transaction.add(planRemoval(context, object as Readonly<Service>));
  else if (kind === 'network') {
    const network = view.networks.get(id)!;
    context.access.policy?.checkNetwork(view, network.spec);
    const user = userOf(view, network.id);
    if (user !== undefined) throw new EnxameError('conflict', `it is in use by ${user}`);
    transaction.add([{ op: 'delete', table: 'networks', id: network.id }]);
  } else {
    const table = `${kind}s` as const;
    const guarded = [...view.services.all()].find(
      ({ spec }) => kind === 'secret' && routeSecretsOf(spec).includes(step.name),
    );
    if (guarded)
      throw new EnxameError('conflict', `it is in use by the route of service ${guarded.spec.Name}`);
    // Try a deletion on a scratch transaction, which throws if the object is in use. Then keep the object as an old
    // version, which an undo can restore.
    new Transaction(context).add([{ op: 'delete', table, id } as Change]);
    const spec = { ...object.spec, Name: `${step.name}@${id}` };
    transaction.add([{ op: 'patch', table, id, ifVersion: object.version, fields: { spec } } as Change]);
  }
  return done;
}

/** Throws if a remaining step would be refused, as for a secret or port that has gone, so no service makes way in vain. */
function requireRestAccepted(
  { context, view }: Transaction,
  { kind, steps, content }: Readonly<Deployment>,
): void {
  const copy = new Transaction(context);
  // The allocator may not yet have released the ports that earlier steps gave up.
  for (const { id } of servicesOf(
    view,
    steps.filter(({ hasWritten }) => hasWritten),
  ))
    copy.add([{ op: 'patch', table: 'services', id, fields: { endpoint: undefined } }]);
  const queued = steps.filter(({ state }) => state === 'queued');
  atOnce(tryOut(copy, kind, queued, content.services));
}

/** Cancels a step that is waiting for an earlier run of its job to end, and removes that job. */
export function stopAwaitedJob(transaction: Transaction, step: Step): Step {
  const job = transaction.view.services.get(step.objectId ?? '');
  if (job === undefined) return step;
  const cancelled: Step = { ...step, state: 'cancelled', text: 'cancelled' };
  return attempt(
    transaction,
    (draft) => {
      draft.add(planRemoval(draft.context, job));
      return withOutcome(cancelled, 'the job was stopped and removed');
    },
    (error) => withOutcome(cancelled, `cannot stop the job: ${plainly(error)}`, true),
  );
}
