/** Finds the rollouts in which the usual caution only makes an outage longer. Pure. */
import { stackLabel, type ClusterView, type NetworkId, type Service } from '#libs/model';
import { crashCause, findRollout } from '#libs/orchestrator';
import { historyOf, type Deployment, type Step } from './deployment-table.js';
import { reachedFrom } from './handover-order.js';
import { failsEveryRequest, keepsData, mayStartSlowly, type RequestInput } from './request-outcome.js';
import { hasRecovered, hasSuccess, latest } from './request-shares.js';
import { hasLostPage } from './root-answers.js';
import { isRouted, servicesOf } from './route-outcome.js';

/** For a step that has just begun a rollout. `input` has the view from before that. */
export function withUrgency(
  input: RequestInput,
  after: ClusterView,
  deployment: Readonly<Deployment>,
  step: Step,
): Step {
  const [rollout, [service]] = [findRollout(after, step.rolloutId ?? ''), servicesOf(after, [step])];
  if (rollout === undefined || service === undefined || step.isJob) return step;
  const isDeadEnd = (): boolean =>
    servicesOf(input.view, [step]).some((each) => fails(input, each)) &&
    !deployment.content.services.some((each) => each.after.some(({ name }) => name === step.name));
  const isUrgent = input.isUndo
    ? rollout.kind === 'rollback' &&
      mayStopAtOnce(after, service) &&
      (isDown(input, deployment) || isDeadEnd())
    : step.hasWritten && rollout.cause === crashCause && isToBlame(after, deployment, step);
  return isUrgent ? { ...step, urgentRolloutId: rollout.id } : step;
}

/** An undo takes a back end back after its users, so that their requests succeed. If none does, it need not wait. */
export function withoutNeedlessWaits(
  input: RequestInput,
  deployment: Readonly<Deployment>,
  step: Step,
): Step {
  const { view } = input;
  const { content, data, steps } = deployment;
  if (!input.isUndo || data || step.state !== 'queued' || step.action !== 'update' || !step.after?.length)
    return step;
  const needs = new Map(content.services.map(({ spec, after }) => [spec.Name, after]));
  const isPlain = (each: Step): boolean =>
    !each.keepsSites && servicesOf(view, [each]).some((service) => mayStopAtOnce(view, service));
  const users = steps.filter(
    (each) =>
      each.state !== 'queued' &&
      servicesOf(view, [each]).some((user) => fails(input, user)) &&
      isPlain(each) &&
      reachedFrom(each.name, needs).has(step.name),
  );
  const after = step.after.filter(({ name }) => !users.some((each) => each.name === name));
  const isBackEnd = isPlain(step) && !servicesOf(view, [step]).some((each) => isRouted(view, each));
  return after.length < step.after.length && isBackEnd && isDown(input, deployment)
    ? { ...step, after }
    : step;
}

/**
 * True if a release that still runs has taken a working site down. An outage during a restart does not count. After a
 * job, or if the site had failed before, the release may be the only cure. Also true for an undo without data whose
 * tasks all run, and whose site is still down.
 */
export function isReleaseFailing(input: RequestInput, row: Readonly<Deployment>): boolean {
  const { view, nowMs, requests } = input;
  if (row.state !== 'running' || row.cancel !== undefined) return false;
  if (row.kind === 'undo') return isUndoFailing(input, row);
  const history = historyOf(view, row.stack);
  const unreleased = history.slice(history.findLastIndex(({ state }) => state === 'succeeded') + 1);
  if (unreleased.some(({ steps }) => steps.some(({ isJob, hasWritten }) => isJob && hasWritten)))
    return false;
  const written = servicesOf(
    view,
    row.steps.filter(({ hasWritten }) => hasWritten),
  );
  const hasWorked = (site: Readonly<Service>): boolean => {
    const { before = [] } = requests?.of(view, site, nowMs) ?? {};
    return hasSuccess(before.slice(0, 1)) && hasRecovered(before);
  };
  return (
    written.length > 0 &&
    written.every((each) => isLive(view, each)) &&
    (row.steps.some(hasLostPage) ||
      servicesOf(view, row.steps).some((each) => fails(input, each) && hasWorked(each)))
  );
}

function isUndoFailing(input: RequestInput, { data, steps }: Readonly<Deployment>): boolean {
  const { view } = input;
  const written = servicesOf(
    view,
    steps.filter(({ hasWritten }) => hasWritten),
  );
  return (
    data === undefined &&
    !steps.some(({ stage, state }) => stage === 'services' && state === 'queued') &&
    written.every((each) => isLive(view, each)) &&
    servicesOf(view, steps).some((each) => fails(input, each))
  );
}

const isLive = (view: ClusterView, { id, revisionId }: Readonly<Service>): boolean =>
  view.tasksOfService(id).some((task) => task.revisionId === revisionId && task.status.state === 'running');

/** True for a service with a published port, and for a back end that services of other stacks can call. */
function hasUnseenClients(view: ClusterView, service: Readonly<Service>): boolean {
  const { EndpointSpec, TaskTemplate, Labels } = service.spec;
  const isShared = ({ Target = '' }): boolean =>
    view
      .servicesOfNetwork(Target as NetworkId)
      .some(({ spec }) => spec.Labels?.[stackLabel] !== Labels?.[stackLabel]);
  return Boolean(
    EndpointSpec?.Ports?.length || (!isRouted(view, service) && TaskTemplate.Networks?.some(isShared)),
  );
}

/** Nothing shows whether unseen clients are still served, and replicas with data may need a quorum. */
const mayStopAtOnce = (view: ClusterView, service: Readonly<Service>): boolean =>
  (service.spec.RollbackConfig === undefined ||
    (service.spec.RollbackConfig.Order === 'start-first' && !service.spec.RollbackConfig.Delay)) &&
  !hasUnseenClients(view, service) &&
  !keepsData(view, service);

const fails = (input: RequestInput, service: Readonly<Service>): boolean =>
  failsEveryRequest(input, service) ||
  latest(input.requests?.of(input.view, service, input.nowMs).recent ?? [], 'stuck', 1) !== undefined;

/** Every way in must be seen to fail, except a database's port. A site without counts, as just after its update, may work. */
function isDown(input: RequestInput, { content }: Readonly<Deployment>): boolean {
  const { view } = input;
  const entrances = content.services
    .flatMap(({ spec }) => view.serviceByName(spec.Name) ?? [])
    .filter((each) => isRouted(view, each) || (hasUnseenClients(view, each) && !keepsData(view, each)));
  return entrances.length > 0 && entrances.every((each) => fails(input, each));
}

/** In a new stack, or beside a service that is new or has data to recover, a program may crash only until that is up. */
function isToBlame(view: ClusterView, { stack, steps }: Readonly<Deployment>, { name }: Step): boolean {
  const others = steps.filter(
    (each) => each.name !== name && each.hasWritten && !each.isJob && each.action !== 'remove',
  );
  return historyOf(view, stack).some(({ state }) => state === 'succeeded') && !mayStartSlowly(view, others);
}
