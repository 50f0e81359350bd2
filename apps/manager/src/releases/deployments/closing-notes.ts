/** What the result of a deployment adds to its steps. Pure. */
import { isWanted, type ClusterView } from '#libs/model';
import type { Deployment, Step } from './deployment-table.js';
import { isUp } from './judge-service.js';
import { runsOnce } from './stack-content.js';

/** For a success. A service that the deployment does not include cannot fail it. */
export function leftOutNotes(view: ClusterView, { kind, content, steps }: Readonly<Deployment>): string[] {
  const included = new Set(steps.map(({ name }) => name));
  const names = (kind === 'deploy' ? content.services : []).flatMap(({ spec: { Name } }) => {
    const service = included.has(Name) ? undefined : view.serviceByName(Name);
    return service && !runsOnce(view, service.spec) && !isUp(view, service) ? Name : [];
  });
  return names.length === 0
    ? []
    : [`Not in this deployment, and not known to work: ${names.join(', ')}. See "enxame status".`];
}

/** For a deployment that has failed or was cancelled, and is not undone. */
export const leftoverNotes = (deployment: Readonly<Deployment>, steps: readonly Step[]): string[] => [
  ...steps.flatMap(({ name, stage, state, keepsSites, hasWritten }) => {
    if (keepsSites && state === 'done') return `Service ${name} keeps its earlier routes.`;
    if (stage === 'make-way' && hasWritten && deployment.kind === 'deploy')
      return `Service ${name} has made way for another service. An undo brings it back.`;
    // After a migration, the version that waits may be the only one that works.
    return state === 'waiting'
      ? `The new version of ${name} still waits. If it works, run "enxame rollout promote ${name}" and deploy again.`
      : [];
  }),
  ...leftBehindNotes(deployment, steps),
];

/** An undo is the usual advice, but it would bring back only more old code. */
function leftBehindNotes({ kind }: Readonly<Deployment>, steps: readonly Step[]): string[] {
  const hasRun = (name: string): boolean =>
    steps.some((step) => step.name === name && step.isJob && step.hasWritten && step.state === 'done');
  const isLeftBehind = ({ action, state, isJob, isOverridden, after = [] }: Step): boolean =>
    action === 'update' &&
    !isJob &&
    !isOverridden &&
    ['rolled-back', 'cancelled', 'queued'].includes(state) &&
    after.some(({ name }) => hasRun(name));
  const names = kind === 'deploy' ? steps.filter(isLeftBehind).map(({ name }) => name) : [];
  return names.length === 0
    ? []
    : [
        `A job has run for the new version of ${names.join(', ')}, which did not go live. If the old version no longer fits the data, deploy again: an undo without data cannot help.`,
      ];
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
