/** Finds the rollouts in which the usual caution only makes an outage longer. Pure. */
import type { ClusterView, Service } from '#libs/model';
import { crashCause, findRollout } from '#libs/orchestrator';
import { historyOf, type Deployment, type Step } from './deployment-table.js';
import { replicasOf } from './final-verdict.js';
import { reachedFrom } from './handover-order.js';
import { failsEveryRequest, keepsData, mayStartSlowly, type RequestInput } from './request-outcome.js';
import { latest } from './request-shares.js';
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

/** True if a release that still runs has a site that is down. An outage during a job or a restart does not count. */
export function isReleaseFailing(input: RequestInput, row: Readonly<Deployment>): boolean {
  const { view } = input;
  if (row.kind !== 'deploy' || row.state !== 'running' || row.cancel !== undefined) return false;
  const written = row.steps.filter(({ hasWritten, action }) => hasWritten && action !== 'remove');
  const isInPlace = (step: Step): boolean =>
    step.state === 'done' ||
    (!step.isJob && servicesOf(view, [step]).some((each) => replicasOf(view, each).running > 0));
  return (
    written.length > 0 &&
    written.every(isInPlace) &&
    servicesOf(view, row.steps).some((each) => fails(input, each))
  );
}

/** Nothing shows whether a published port still serves, and replicas with data may need a quorum. */
const mayStopAtOnce = (view: ClusterView, service: Readonly<Service>): boolean =>
  (service.spec.RollbackConfig === undefined ||
    (service.spec.RollbackConfig.Order === 'start-first' && !service.spec.RollbackConfig.Delay)) &&
  !service.spec.EndpointSpec?.Ports?.length &&
  !keepsData(view, service);

const fails = (input: RequestInput, service: Readonly<Service>): boolean =>
  failsEveryRequest(input, service) ||
  latest(input.requests?.of(input.view, service, input.nowMs).recent ?? [], 'stuck', 1) !== undefined;

/** Every way in must be seen to fail, except a database's port. A site without counts, as just after its update, may work. */
function isDown(input: RequestInput, { content }: Readonly<Deployment>): boolean {
  const { view } = input;
  const entrances = content.services
    .flatMap(({ spec }) => view.serviceByName(spec.Name) ?? [])
    .filter(
      (each) => isRouted(view, each) || (each.spec.EndpointSpec?.Ports?.length && !keepsData(view, each)),
    );
  return entrances.length > 0 && entrances.every((each) => fails(input, each));
}

/** In a new stack, or beside a service that is new or has data to recover, a program may crash only until that is up. */
function isToBlame(view: ClusterView, { stack, steps }: Readonly<Deployment>, { name }: Step): boolean {
  const others = steps.filter(
    (each) => each.name !== name && each.hasWritten && !each.isJob && each.action !== 'remove',
  );
  return historyOf(view, stack).some(({ state }) => state === 'succeeded') && !mayStartSlowly(view, others);
}
