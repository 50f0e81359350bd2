/** The leader's writes to start, retry and withdraw a step. Each function returns the updated step. Pure. */
import { replicasMaxOf } from '#libs/compose/changes';
import {
  EnxameError,
  isEnxameError,
  isWanted,
  routeSecretsOf,
  satisfiesConstraints,
  type Change,
  type ClusterView,
  type Service,
  type ServiceId,
  type ServiceSpec,
} from '#libs/model';
import {
  crashCause,
  findRollout,
  isHalted,
  latestRollout,
  loopLifeMsOf,
  pausedRollout,
  rolloutRules,
  stableVersion,
  usesAnonymousVolumes,
} from '#libs/orchestrator';
import { routeWarnings } from '../../traffic/gateway/route-warnings.js';
import { userOf } from '../../objects/networks/network-users.js';
import { secondWriterError } from '../../objects/services/exclusive-volumes.js';
import { abortTarget } from '../rollouts/rollout-commands.js';
import {
  planAutomaticRollback,
  planCheck,
  planRemoval,
  planRestore,
  rollbackTarget,
  type ServiceWrite,
} from '../../objects/services/service-changes.js';
import { attempt } from './attempt.js';
import { requireNoUnseenRun } from './awaited-jobs.js';
import {
  neverStarted,
  hasCompletedBefore,
  hasMadeWay,
  type DeployedService,
  type Deployment,
  type Step,
} from './deployment-table.js';
import { awaitsDataNode } from './left-data.js';
import { doubtAbout, lacksOnlyRoom, replicasOf } from './final-verdict.js';
import { halt } from './halt.js';
import { rivalOf, successorsOf } from './handover-order.js';
import { hasNeverStarted, isRunningJob, mayRunAgain, needsAnotherTry } from './judge-service.js';
import { keptNetworksWarning, writeWithOldNetworks } from './kept-networks.js';
import { isOnlyRelabelled, isTakenBack } from './manual-changes.js';
import { calls } from './service-calls.js';
import { completionOf, mayBeMigrating } from './one-off-services.js';
import { isParked, planParking } from './parked-services.js';
import { goingBackRisksData } from './paused-update.js';
import { keepPause } from './paused-schedules.js';
import { withoutRequestWarning } from './request-outcome.js';
import { servicesOf } from './route-outcome.js';
import { servedBefore, withStableVersion } from './served-before.js';
import { isDataRestored, plainly, tryOut, writeService } from './service-steps.js';
import {
  keptGuardWarnings,
  sitesToWithhold,
  withheldWarnings,
  withOldSites,
  withSitesOf,
} from './site-handover.js';
import { fingerprintOf } from './stack-content.js';
import { expectInheritedPorts, releaseTakenPorts, withoutTakenPorts } from './taken-ports.js';
import { Transaction } from './transaction.js';

export function startStep(transaction: Transaction, deployment: Readonly<Deployment>, step: Step): Step {
  return attempt(
    transaction,
    (draft) => {
      const started =
        step.action === 'remove'
          ? remove(draft, deployment, step)
          : startService(draft, deployment, { doneAtIndex: draft.view.index, ...step });
      return keepPause(draft, transaction.view, deployment, {
        ...started,
        ...(step.kind === 'service' && completionOf(transaction.view, step.name)),
      });
    },
    (error) => {
      const verb = {
        create: 'create',
        remove: 'remove',
        update: 'update',
        recreate: 'update',
        keep: 'check',
      };
      const text = `cannot ${verb[step.action]} ${step.kind} ${step.name}: ${plainly(error)}`;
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
  const service = content.services.find(({ spec }) => spec.Name === step.name)!;
  const withheld = sitesToWithhold(transaction.view, deployment, service.spec);
  if (live && step.action === 'keep' && !isChanged && !needsAnotherTry(transaction.view, live)) {
    // A crash from before the deployment counts too. It is judged at the end, so that it delays no automatic undo.
    const judged = kind === 'deploy' && { doneAtIndex: 0 };
    return {
      ...step,
      ...judged,
      ...withheld,
      state: 'running',
      text: 'checking',
      rolloutId: check(transaction, live),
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
  const keeping = writeWithOldSites(transaction, deployment, service);
  const hasCallers = live !== undefined && !isHalted(live) && !isParked(live);
  const bridging =
    keeping || !hasCallers ? undefined : writeWithOldNetworks(transaction, deployment, service);
  const { spec, warnings, rolloutId } = keeping ?? bridging ?? writeService(transaction, kind, service);
  transaction.add(expectInheritedPorts(transaction.view, step));
  return {
    ...step,
    state: 'running',
    text: live === undefined ? 'created' : 'updating',
    objectId: transaction.view.serviceByName(step.name)!.id,
    rolloutId,
    hasWritten: true,
    ...(isNew && !step.isJob && (kind === 'deploy' || comesBack) && { isNew }),
    ...(live && replicasMaxOf(live.spec) === 0 && { wasStopped: true }),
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

/** A global service stops at once on the nodes that no longer qualify, so a mistyped constraint must not be written. */
function requireNode(view: ClusterView, live: Readonly<Service> | undefined, spec: ServiceSpec): void {
  if (live === undefined || spec.Mode?.Global === undefined) return;
  const isRunning = view
    .tasksOfService(live.id)
    .some((task) => isWanted(task) && task.status.state === 'running');
  const { Constraints } = spec.TaskTemplate.Placement ?? {};
  if (isRunning && ![...view.nodes.all()].some((node) => satisfiesConstraints(node, Constraints)))
    throw new EnxameError('conflict', 'no node meets its constraints');
}

/** Returns undefined if the service need not keep its old routes, or if they do not fit its new spec. */
function writeWithOldSites(
  transaction: Transaction,
  deployment: Readonly<Deployment>,
  service: DeployedService,
): ServiceWrite | undefined {
  const spec = withOldSites(transaction.view, deployment, service.spec);
  if (spec === undefined) return undefined;
  return attempt<ServiceWrite | undefined>(
    transaction,
    (draft) => writeService(draft, deployment.kind, { ...service, spec }),
    () => undefined,
  );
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
    const service = content.services.find(({ spec }) => spec.Name === step.name)!;
    const { rolloutId } = writeService(draft, kind, {
      after: [],
      spec: withSitesOf(service.spec, live.spec),
    });
    // In an undo, its errors so far were on routes that this version was never meant to serve.
    return {
      ...(kind === 'undo' ? withoutRequestWarning(step) : step),
      state: 'running',
      text: 'switching routes',
      rolloutId,
    };
  };
  const withWarnings = (draft: Transaction, step: Step): Step => ({
    ...step,
    warnings: [
      ...(step.warnings ?? []),
      ...lastingRouteWarnings(
        draft,
        { ...deployment, steps: steps.filter((each) => !each.keepsSites) },
        draft.view.serviceByName(step.name)!.spec,
      ),
    ],
  });
  return attempt<Step[]>(
    transaction,
    (draft) =>
      steps
        .map((step) => write(draft, step))
        .map((step, index) => (steps[index]!.keepsSites ? withWarnings(draft, step) : step)),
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
  const warnings = routeWarnings(spec, view);
  const later = new Transaction(context);
  for (const { name, state, action, objectId, keepsSites } of steps) {
    const holder = view.services.get(objectId ?? '');
    if (holder === undefined || name === spec.Name || action === 'keep') continue;
    if (state !== 'queued' && !keepsSites) continue;
    if (!warnings.some((warning) => warning.endsWith(`service ${name}`))) continue;
    const wanted = content.services.find((each) => each.spec.Name === name);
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

function check(
  transaction: Transaction,
  service: Readonly<Service>,
  { followsCrash = false } = {},
): string | undefined {
  return accepted(transaction, planCheck(transaction.context, service, { followsCrash })).rolloutId;
}

function accepted(transaction: Transaction, write: ServiceWrite): ServiceWrite {
  if (write.refusals.length > 0) throw write.refusals[0];
  transaction.add(write.changes);
  return write;
}

export function checkAgain(transaction: Transaction, step: Step): Step {
  const service = transaction.view.services.get(step.objectId ?? '')!;
  const rollout = findRollout(transaction.view, step.rolloutId ?? '');
  if (rollout?.state !== 'failed' || rollout.to.revisionId !== service.revisionId) return step;
  return attempt(
    transaction,
    (draft) => ({ ...step, state: 'running', rolloutId: check(draft, service) }),
    () => step,
  );
}

/**
 * Reopens a step that is done if its service has since been removed or changed, or must prove itself again. Otherwise
 * returns undefined.
 */
export function reopened(
  transaction: Transaction,
  deployment: Readonly<Deployment>,
  step: Step,
): Step | undefined {
  const { view } = transaction;
  if (step.state !== 'done' || step.isJob || step.action === 'remove') return undefined;
  const service = view.services.get(step.objectId ?? '');
  if (service === undefined) return { ...step, state: 'running', text: 'checking' };
  const rollout = findRollout(view, step.rolloutId ?? '');
  if (rollout?.to.revisionId !== service.revisionId) {
    const { id: rolloutId } = latestRollout(service);
    // `dropOldSites` refuses a changed service.
    if (step.keepsSites || rolloutId === step.rolloutId) return undefined;
    return step.hasWritten && isTakenBack(view, deployment, service.spec)
      ? { ...step, state: 'failed', text: 'taken back by somebody else', isOverridden: true }
      : { ...step, state: 'running', text: 'checking', rolloutId, isOverridden: true };
  }
  const hasLooped =
    rollout.state === 'succeeded' && rollout.cause !== crashCause && loopLifeMsOf(view, service) > 0;
  const doubt = hasLooped ? 'crashed' : doubtAbout(view, service, step.doneAtIndex ?? Infinity);
  if (doubt === undefined) return undefined;
  return attempt(
    transaction,
    (draft) => ({
      ...step,
      state: 'running',
      text: 'checking',
      rolloutId: check(draft, service, { followsCrash: doubt === 'crashed' }),
    }),
    (error) => ({
      ...step,
      state: 'failed',
      text: `${doubt === 'crashed' ? 'it has crashed' : 'not all its tasks run'}, and it cannot be checked: ${plainly(error)}`,
    }),
  );
}

/** Ends a job's retries. One that ran after the deployment's end could migrate the data under the old code. */
export function haltJob(transaction: Transaction, step: Step): Step {
  const job = transaction.view.services.get(step.objectId ?? '');
  const rollout = findRollout(transaction.view, step.rolloutId ?? '');
  if (job === undefined || isHalted(job) || rollout?.to.revisionId !== job.revisionId) return step;
  transaction.add([halt(job)]);
  return step;
}

/**
 * Stops a new service whose step has failed or was cancelled, so that it cannot go live later. There is no earlier
 * version to return to, and removing the service would delete its logs.
 */
export function stopIfGivenUp(
  transaction: Transaction,
  steps: readonly Step[],
  { isNew, ...step }: Step,
  cancel?: Deployment['cancel'],
): Step | undefined {
  const { view } = transaction;
  if (!isNew || step.isOverridden || (step.state !== 'failed' && step.state !== 'cancelled'))
    return undefined;
  const service = view.services.get(step.objectId ?? '');
  if (service === undefined || findRollout(view, step.rolloutId ?? '')?.to.revisionId !== service.revisionId)
    return step;
  // The new service may be needed if it replaced a service of the same name, or if an updated service might use it.
  const mayBeNeeded = steps.some(({ name, hasWritten, isJob, action }) =>
    name === step.name ? action === 'recreate' : hasWritten && !isJob && action !== 'create',
  );
  const isServing = view
    .tasksOfService(service.id)
    .some(
      (task) =>
        isWanted(task) &&
        task.status.state === 'running' &&
        (task.cause !== 'restart' || step.state === 'cancelled' || stableVersion(service) !== undefined),
    );
  if (step.state === 'cancelled' && hasMadeWay(steps))
    return { ...step, text: `${step.text}; it stays, because a service was removed to make way for it` };
  if (cancel && !cancel.stopsJobs && mayBeMigrating(view, service))
    return { ...step, text: `${step.text}; it runs to its end` };
  // Between its crashes it still answers, and its callers have nothing else.
  const caller = servicesOf(
    view,
    steps.filter(({ hasWritten, isJob, action }) => hasWritten && !isJob && action === 'update'),
  ).find(({ spec }) => calls(view, spec, service.spec));
  if (caller && !isServing && stableVersion(service))
    return { ...step, text: `${step.text}; it keeps restarting, because ${caller.spec.Name} calls it now` };
  if (mayBeNeeded && isServing)
    return {
      ...step,
      text: `${step.text}; it is running and stays until an undo, because the stack may need it now. To remove it, run: docker service rm ${step.name}`,
    };
  // A transaction changes a service only once, so the next one stops it.
  if (releaseTakenPorts(transaction, service)) return { ...step, isNew };
  transaction.add([halt(service)]);
  return { ...step, text: `${step.text}; it is stopped until the next deployment` };
}

function remove(transaction: Transaction, deployment: Readonly<Deployment>, step: Step): Step {
  const { context, view } = transaction;
  const { kind, objectId: id = '' } = step;
  const object = view[`${kind}s`].get(id);
  const done: Step = { ...step, state: 'done', text: 'removed', hasWritten: true };
  if (object === undefined) return done;
  // Pruning may wait for days for a promotion, and somebody may have deployed the service again meanwhile.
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

/** A secret or a port may have gone since the deployment began, and a service must not make way in vain. */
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
  tryOut(
    copy,
    kind,
    steps.filter(({ state }) => state === 'queued'),
    content.services,
  );
}

/** Cancels a step that is waiting for an earlier run of its job to end, and removes that job. */
export function stopAwaitedJob(transaction: Transaction, step: Step): Step {
  const job = transaction.view.services.get(step.objectId ?? '');
  if (job === undefined) return step;
  return attempt(
    transaction,
    (draft) => {
      draft.add(planRemoval(draft.context, job));
      return { ...step, state: 'cancelled', text: 'cancelled; the job was stopped and removed' };
    },
    (error) => ({ ...step, state: 'cancelled', text: `cancelled; cannot stop the job: ${plainly(error)}` }),
  );
}

/** Ends a step whose rollout is still open, so that its version does not go live later with nobody watching. */
export function withdraw(
  transaction: Transaction,
  deployment: Readonly<Deployment>,
  step: Step,
  state: 'failed' | 'cancelled',
): Step {
  const { kind, cancel } = deployment;
  const { view } = transaction;
  const service = view.services.get(step.objectId ?? '');
  const rollout = findRollout(view, step.rolloutId ?? '');
  const ended = (result?: string): Step => ({
    ...step,
    state,
    text: step.text + (result ? `; ${result}` : ''),
  });
  if (service === undefined || step.isOverridden) return ended();
  if (kind === 'undo') {
    const { isNew: _isNew, ...staying } = ended();
    // Stopping a service that the undo has brought back would keep it down after its node's return.
    if (state === 'failed' && rollout?.kind === 'create' && awaitsDataNode(view, service))
      return { ...staying, text: `${step.text}; it starts when that node is back` };
    return withdrawUndo(transaction, deployment, service, state === 'failed' ? ended() : staying);
  }
  // A version that has no node yet (`no-node`) must be withdrawn too, or it would start as soon as a node accepts it.
  const isOpenJob = step.isJob && rollout?.to.revisionId === service.revisionId && mayRunAgain(view, service);
  if (rollout === undefined) return ended();
  if (rollout.state !== 'running' && rollout.code !== 'no-node' && !isOpenJob) return ended();
  return attempt(
    transaction,
    (draft) => {
      const isFirstRun =
        step.hasWritten &&
        (step.isJob ||
          (rollout.kind === 'create' && !(state === 'cancelled' && hasMadeWay(deployment.steps))));
      const isStopped = cancel?.stopsJobs && isRunningJob(view, service);
      if (
        isStopped ||
        (isFirstRun && (rollout.state === 'running' || !isOpenJob) && hasNeverStarted(view, service))
      ) {
        draft.add(planRemoval(draft.context, service));
        return ended(isStopped ? 'the job was stopped and removed' : neverStarted);
      }
      // The step stays open until the job's last task has ended.
      if (isOpenJob) return haltJob(draft, step);
      if (step.isJob || step.isNew || (rollout.kind !== 'update' && rollout.kind !== 'retry')) return ended();
      if (hasCompletedBefore(view, service.previousSpec)) {
        if (!cancel?.stopsJobs && replicasOf(view, service).running > 0) return ended('it runs to its end');
        draft.add([halt(service)]);
        return ended('it is stopped until the next deployment');
      }
      if (pauseForData(draft, deployment, service, { ...step, state })) return ended(pausedForData);
      const target = (rollout.state === 'running' ? abortTarget : rollbackTarget)(view, service);
      const { spec, step: back } = withoutTakenPorts(
        view,
        service,
        target.spec,
        ended('the update is rolled back'),
      );
      accepted(
        draft,
        state === 'failed'
          ? planAutomaticRollback(draft.context, service, { reason: step.text }, spec)
          : planRestore(draft.context, service, { ...target, spec, action: 'cancelled' }),
      );
      return { ...back, ...(state === 'failed' && { state: 'rolled-back' }) };
    },
    (error) => ended(`cannot roll back: ${plainly(error)}`),
  );
}

const pausedForData = 'cannot roll back: its new image may have changed its data';

/** Pauses the update of a writer whose new image has run, unless the user has asked to roll back on failure. */
function pauseForData(
  transaction: Transaction,
  deployment: Readonly<Deployment>,
  service: Readonly<Service>,
  { state, text }: Step,
): boolean {
  const { view, nowMs } = transaction.context;
  const isAskedFor =
    state === 'failed' && [deployment.onFailure, rolloutRules(service).failureAction].includes('rollback');
  if (isAskedFor || !goingBackRisksData(view, deployment, service)) return false;
  transaction.add([pausedRollout(service, text, nowMs)]);
  return true;
}

/**
 * Returns a service to the version that worked before an unfinished undo, unless the data was set back under it. An
 * undo that cannot start would otherwise go live whenever the obstacle is gone.
 */
function withdrawUndo(
  transaction: Transaction,
  deployment: Readonly<Deployment>,
  service: Readonly<Service>,
  step: Step,
): Step {
  const { view, context } = transaction;
  const { id, state, code } = latestRollout(service);
  const isOpen = id === step.rolloutId && (code === 'no-node' || state === 'running');
  const proven = servedBefore(view, service);
  if (!step.hasWritten || !isOpen || proven === undefined || isDataRestored(view, deployment.stack))
    return step;
  const isCancelled = step.state === 'cancelled';
  if (!isCancelled && lacksOnlyRoom(view, service))
    return { ...step, text: `${step.text}; the replicas that run have gone back, and stay so` };
  if (pauseForData(transaction, deployment, service, step))
    return { ...step, text: `${step.text}; ${pausedForData}` };
  const target = rollbackTarget(view, service);
  const { changes, refusals } = isCancelled
    ? planRestore(context, service, { ...target, action: 'cancelled' })
    : planAutomaticRollback(context, service, { reason: step.text });
  if (refusals.length > 0)
    return { ...step, text: `${step.text}; cannot roll back: ${plainly(refusals[0]!)}` };
  transaction.add(changes.map((change) => withStableVersion(change, proven)));
  return isCancelled
    ? { ...step, text: `${step.text}; the update is rolled back` }
    : { ...step, state: 'rolled-back', text: `rolled back: ${step.text}` };
}
