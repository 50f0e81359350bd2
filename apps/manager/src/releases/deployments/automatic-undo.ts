/** Blocks an automatic undo where it could do more harm than the failure, because nobody reviews its plan. Pure. */
import { guards, routeSecretsOf, type ClusterView } from '#libs/model';
import { replicasMaxOf } from '#libs/compose/changes';
import { writtenBy } from './data-history.js';
import { specIn, historyOf, type Deployment, type Step } from './deployment-table.js';
import { changedByOthers, plainLabelsOf } from './manual-changes.js';
import { servicesOf } from './route-outcome.js';

/** The undo keeps these changes, so they are no reason against it. */
const keptFields = [
  'force_update',
  'replicas',
  ...guards.flatMap(({ group }) => group).map(({ name }) => `label ${name}`),
];

/** Why the failed deployment must not return to `target` by itself. Worded to follow "because". */
export function whyNotUndone(
  view: ClusterView,
  deployment: Readonly<Deployment>,
  target: Readonly<Deployment>,
): string | undefined {
  const { stack, number, steps, content } = deployment;
  const history = historyOf(view, stack);
  const since = [...history.filter((row) => row.number > target.number && row.number < number), deployment];
  const written = writtenBy(since);
  const routeSecrets = content.services.flatMap(({ spec }) => routeSecretsOf(spec));
  const hasNewSecret = content.payloads.some(
    ({ id, name }) => routeSecrets.includes(name) && !target.content.payloads.some((old) => old.id === id),
  );
  if (written.length === 0 && !hasNewSecret) return 'no service was changed';
  const settled = steps.filter(
    ({ name, state, isJob, keepsSites }) =>
      state === 'done' && !isJob && !keepsSites && written.includes(name),
  );
  const live = servicesOf(view, settled);
  const notes = live.flatMap(({ spec }) => plainLabelsOf(spec)).map(([name]) => `label ${name}`);
  if (
    steps.some((step) => step.isOverridden || isStoppedByHand(view, deployment, step)) ||
    changedByOthers(view, history, live, [...keptFields, ...notes]).length > 0
  )
    return 'somebody else has changed the stack meanwhile';
  const restore = since.findLast(({ data }) => data?.action === 'restore' && data.state === 'done');
  return restore !== undefined && restore.restores !== target.number
    ? `deployment ${restore.number} set the data back, so deployment ${target.number} may not fit it`
    : undefined;
}

/** True if a user has stopped or removed the service. An undo would restart it, perhaps during a repair of its data. */
function isStoppedByHand(view: ClusterView, deployment: Readonly<Deployment>, step: Step): boolean {
  const { stage, name, isJob, rolloutId, wasStopped, state } = step;
  if (stage !== 'services' || isJob || rolloutId === undefined || (wasStopped && state !== 'done'))
    return false;
  const live = view.serviceByName(name);
  return (
    live === undefined || (replicasMaxOf(live.spec) === 0 && replicasMaxOf(specIn(deployment, name)!) > 0)
  );
}
