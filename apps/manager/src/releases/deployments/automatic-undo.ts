/** Nobody reviews an automatic undo, so it does not start where it could do more harm than the failure. Pure. */
import { serviceLabels, type ClusterView } from '#libs/model';
import { findRollout, latestRollout } from '#libs/orchestrator';
import { writtenBy } from './data-history.js';
import { historyOf, type Deployment, type Step } from './deployment-table.js';
import { hasLeftChanges } from './failed-versions.js';
import { isStoppedByHand } from './final-verdict.js';
import { changedByOthers, plainLabelsOf } from './manual-changes.js';
import { failsEveryRequest, servesSomeRequests, type RequestInput } from './request-outcome.js';
import { isRouted, servicesOf } from './route-outcome.js';
import { renewsRouteSecret } from './route-secrets.js';
import { isSameContent } from './stack-content.js';
import { hasFailed } from './step-waits.js';

/** The undo keeps these changes, so they are no reason against it. */
const keptFields = [
  'force_update',
  'replicas',
  ...[serviceLabels.http.auth, serviceLabels.http.allow].map(({ name }) => `label ${name}`),
];

/** Returns a note for the failed deployment, or undefined if it may return to deployment `to`. */
export function whyNotUndone(
  input: RequestInput,
  deployment: Readonly<Deployment>,
  steps: readonly Step[],
  to: number,
): string | undefined {
  const { view } = input;
  const history = historyOf(view, deployment.stack);
  const since = history.filter(({ number }) => number > to);
  if (
    !steps.some(({ hasWritten }) => hasWritten) &&
    !hasLeftChanges(view, deployment) &&
    !renewsRouteSecret(deployment)
  )
    return 'Nothing was undone, because no service was changed.';
  const written = writtenBy(since);
  const settled = steps.filter(
    ({ name, state, isJob, keepsSites }) =>
      state === 'done' && !isJob && !keepsSites && written.includes(name),
  );
  const live = servicesOf(view, settled);
  const notes = live.flatMap(({ spec }) => plainLabelsOf(spec)).map(([name]) => `label ${name}`);
  if (
    steps.some(
      (step) => step.isOverridden || isRemoved(view, step) || isStoppedByHand(view, deployment, step),
    ) ||
    changedByOthers(view, history, live, [...keptFields, ...notes]).length > 0
  )
    return 'Nothing was undone, because somebody else has changed the stack meanwhile.';
  if (deployment.kind === 'undo') return undefined;
  const restore = since.findLast(({ data }) => data?.action === 'restore' && data.state === 'done');
  if (restore !== undefined && restore.restores !== to)
    return `Nothing was undone, because deployment ${restore.number} set the data back, so deployment ${to} may not fit it.`;
  if (since.some((row) => row.steps.some(isMigration)) && isAborted(view, steps))
    return 'Nothing else was undone, because the rollout was aborted by hand, and the data stays migrated.';
  const all = servicesOf(view, steps);
  const hasFailedSite = servicesOf(view, steps.filter(hasFailed)).some(
    (each) => isRouted(view, each) || each.spec.EndpointSpec?.Ports?.length,
  );
  const isServing = all.some((service) => servesSomeRequests(input, service));
  // A stack that is down has nothing to lose.
  const isDown = !isServing && all.some((service) => failsEveryRequest(input, service));
  // Without requests to tell, a release whose site has failed is not worth keeping.
  const mayWork = ({ reason, content }: Readonly<Deployment>): boolean =>
    isServing ||
    !(
      reason?.includes('requests to service ') ||
      (hasFailedSite && isSameContent(view, content, deployment.content))
    );
  return steps.some(hasFailed) && !isDown && hasGoneOnFromMigration(view, since.slice(0, -1), mayWork)
    ? `Nothing was undone, because deployment ${to} may not fit the migrated data, and a later version was promoted or has gone live.`
    : undefined;
}

const isRemoved = (view: ClusterView, { stage, state, action, isJob, name }: Step): boolean =>
  stage === 'services' && state === 'done' && action !== 'remove' && !isJob && !view.serviceByName(name);

const isMigration = ({ isJob, hasWritten }: Step): boolean => isJob === true && hasWritten === true;

/** Aborting one rollout does not ask for old code on the new schema elsewhere. */
const isAborted = (view: ClusterView, steps: readonly Step[]): boolean =>
  servicesOf(
    view,
    steps.filter(({ state }) => state === 'rolled-back'),
  ).some((service) => /^(aborted|rolled back) by /.test(latestRollout(service).cause ?? ''));

/** True if an unsuccessful release has migrated the data, and brought a version live that may work. A cron job is no proof of that. */
function hasGoneOnFromMigration(
  view: ClusterView,
  earlier: readonly Readonly<Deployment>[],
  mayWork: (row: Readonly<Deployment>) => boolean,
): boolean {
  const first = earlier.findIndex(({ steps }) =>
    steps.some((step) => isMigration(step) && step.state === 'done'),
  );
  const isLive = (
    row: Readonly<Deployment>,
    { stage, state, isJob, hasWritten, text, rolloutId = '' }: Step,
  ): boolean =>
    state === 'waiting'
      ? findRollout(view, rolloutId)?.state === 'succeeded'
      : stage === 'services' &&
        state === 'done' &&
        !isJob &&
        hasWritten === true &&
        !/^(scheduled|untried)/.test(text) &&
        mayWork(row);
  return (
    first >= 0 &&
    earlier.slice(first).some((row) => row.kind === 'deploy' && row.steps.some((step) => isLive(row, step)))
  );
}
