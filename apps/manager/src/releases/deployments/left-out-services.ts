/** The services of a stack that a deployment has no step for. Pure. */
import { isJob, isWanted, type ClusterView } from '#libs/model';
import { historyOf, type Deployment, type Step } from './deployment-table.js';
import { doubtAbout, replicasOf } from './final-verdict.js';
import { isUp } from './judge-service.js';
import { requestFailure, type RequestInput } from './request-outcome.js';
import { hasSuccess } from './request-shares.js';
import type { RouteFailure } from './route-outcome.js';
import { isSameSpec, runsOnce } from './stack-content.js';

/** Those that were already broken do not fail it. The CLI recognizes this note, and does not call the stack up. */
export function leftOutNotes(input: RequestInput, deployment: Readonly<Deployment>): string[] {
  const { view } = input;
  const names = servicesWithoutSteps(view, deployment).flatMap((step) => {
    const service = view.services.get(step.objectId!)!;
    return runsOnce(view, service.spec) || (isUp(view, service) && !requestFailure(input, [step]))
      ? []
      : step.name;
  });
  return names.length === 0
    ? []
    : [`Not in this deployment, and not known to work: ${names.join(', ')}. See "enxame status".`];
}

/**
 * Those whose requests count for the outcome. After an automatic undo, they show whether the stack works again. A
 * deployment answers only for the sites that served when it began.
 */
export function skippedServices(
  { view, nowMs, requests }: RequestInput,
  deployment: Readonly<Deployment>,
): Step[] {
  const steps = servicesWithoutSteps(view, deployment);
  if (deployment.kind === 'undo') return deployment.causedBy === undefined ? [] : steps;
  return steps.filter(({ objectId }) => {
    const { recent = [], before = [] } = requests?.of(view, view.services.get(objectId!)!, nowMs) ?? {};
    const isSettled = historyOf(view, deployment.stack).at(-2)?.state === 'succeeded';
    const earlier = [...recent, ...(isSettled ? before : [])].filter(
      ({ atMs }) => atMs <= (deployment.begunAtMs ?? deployment.createdAtMs),
    );
    return hasSuccess(earlier.slice(0, 1));
  });
}

function servicesWithoutSteps(view: ClusterView, { content, steps }: Readonly<Deployment>): Step[] {
  return content.services.flatMap(({ spec: { Name: name } }) => {
    const objectId = steps.some((step) => step.name === name) ? undefined : view.serviceByName(name)?.id;
    return objectId
      ? { stage: 'services', kind: 'service', name, objectId, action: 'keep', state: 'done', text: '' }
      : [];
  });
}

/** A service often fails because another one is down, whose own step may be done by then. */
export function lostNodeNotes(view: ClusterView, { content }: Readonly<Deployment>): string[] {
  return content.services.flatMap(({ spec: { Name: name } }) => {
    const live = view.serviceByName(name);
    const tasks = live && !runsOnce(view, live.spec) ? view.tasksOfService(live.id) : [];
    const nodes = tasks.flatMap(
      (task) => (task.status.state === 'running' && view.nodes.get(task.nodeId ?? '')) || [],
    );
    const isServed = tasks.some(
      (task) =>
        isWanted(task) &&
        task.status.state === 'running' &&
        view.nodes.get(task.nodeId ?? '')?.status.state !== 'down',
    );
    const lost = nodes.find(({ status }) => status.state === 'down');
    return lost && !isServed
      ? `Service ${name} had no task, because node ${lost.description.hostname} was down. That may be the cause.`
      : [];
  });
}

/** An automatic undo does not check what it leaves unchanged, but the stack is not back while some of that is down. */
export function skippedOutage(
  view: ClusterView,
  { kind, steps, content }: Readonly<Deployment>,
): RouteFailure | undefined {
  const down = (kind === 'undo' ? content.services : []).find(({ spec, hasCompleted, isUnproven }) => {
    const live = view.serviceByName(spec.Name);
    if (live === undefined || hasCompleted || isUnproven || isJob(live.spec)) return false;
    if (steps.some(({ objectId }) => objectId === live.id) || !isSameSpec(view, live.spec, spec))
      return false;
    return doubtAbout(view, live, Infinity) !== undefined && replicasOf(view, live).running === 0;
  })?.spec.Name;
  return down === undefined
    ? undefined
    : {
        reason: `service ${down} has no running task. See "enxame why ${down}"`,
        waitMs: 60_000,
        isDoubt: true,
      };
}
