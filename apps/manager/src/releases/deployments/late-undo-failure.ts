/**
 * Decides whether the whole stack returns from an undo that has failed. A service that fails in its rollout returns by
 * itself, while all that it needs is still in place. Later, its dependencies may be undone or pruned. Pure.
 */
import type { Service } from '#libs/model';
import { isScheduled, latestRollout, stableVersion } from '#libs/orchestrator';
import { hasMadeWay, historyOf, type Deployment, type StackContent, type Step } from './deployment-table.js';
import { withLateCompletions } from './one-off-services.js';
import { servesSomeRequests, type RequestInput } from './request-outcome.js';
import { hasSuccess, shares, whyBroken, whyHanging } from './request-shares.js';
import { isDataRestored } from './service-steps.js';
import { contentOf, isSameSpec, runsOnce, servicesOf } from './stack-content.js';
import { originOf } from './undo-order.js';

export function takesUndoBack(
  input: RequestInput,
  { stack, restores, causedBy, wayBack, foundFailing }: Readonly<Deployment>,
  steps: readonly Step[],
): boolean {
  const { view } = input;
  const history = historyOf(view, stack);
  // Whatever has failed, the visitors were better off before.
  if (wayBack !== undefined)
    return steps.some(({ hasWritten, state }) => hasWritten && state !== 'rolled-back');
  const served = history.findLast(({ state }) => state === 'succeeded');
  if (restores === undefined || causedBy !== undefined || served === undefined) return false;
  // An undo that returns to what worked last has nothing better behind it.
  if (originOf(history, served.number) === originOf(history, restores)) return false;
  // Around a restore, the two versions have had different data.
  if (isDataRestored(view, stack) || served.data?.action === 'restore') return false;
  const services = steps.filter(({ stage }) => stage === 'services');
  const hasReturned = (name: string): boolean =>
    services.some((step) => step.name === name && step.state === 'rolled-back');
  const followedTooEarly = ({ state, hasWritten, after = [] }: Step): boolean =>
    state === 'done' &&
    hasWritten === true &&
    after.some(({ name, isRequired }) => isRequired && hasReturned(name));
  // A service that was removed to free its volume or port has no rollout that could bring it back.
  if (hasMadeWay(steps)) return true;
  // The release that the undo left was failing too, so a version that serves some requests is no worse.
  const serves = (): boolean => servicesOf(view, stack).some((service) => servesSomeRequests(input, service));
  if (foundFailing !== undefined && !services.some(followedTooEarly) && serves()) return false;
  // If all services are done, their routes or requests have failed the undo.
  return services.every(({ state }) => state === 'done') || services.some(followedTooEarly);
}

/** The proven versions that unsuccessful deployments have left, if requests show that they work, or only a later one has failed. No record has that mix. */
export function servingContent(
  { view, nowMs, requests }: RequestInput,
  stack: string,
  target: StackContent,
): StackContent | undefined {
  const latest = historyOf(view, stack).at(-1)!;
  if (requests === undefined || latest.kind !== 'deploy' || latest.state === 'succeeded') return undefined;
  const sites = servicesOf(view, stack).map((service) => ({
    service,
    counted: requests.of(view, service, nowMs),
  }));
  const failing = sites.filter(
    ({ service, counted }) =>
      whyBroken(service, counted, shares.failure) ?? whyHanging(service, counted, counted.recent),
  );
  // The latest deployment's own version is not among the proven ones, so its failure says nothing against them.
  const isReplaced = ({ service }: (typeof sites)[number]): boolean => {
    const stable = stableVersion(service)?.spec;
    const others = [service.spec, ...target.services.map(({ spec }) => spec)].filter(
      ({ Name }) => Name === service.spec.Name,
    );
    return stable !== undefined && !others.some((spec) => isSameSpec(view, spec, stable));
  };
  if (
    failing.length > 0 ? !failing.every(isReplaced) : !sites.some(({ counted }) => hasSuccess(counted.recent))
  )
    return undefined;
  const content = contentOf(view, stack);
  // A cron job or a stopped service has nothing to prove, and follows the versions that serve.
  const isIdle = (live: Readonly<Service>): boolean =>
    isScheduled(view, live) || latestRollout(live).state === 'untried';
  const services = content.services.flatMap((each) => {
    const { after = [] } = latest.content.services.find(({ spec }) => spec.Name === each.spec.Name) ?? {};
    if (runsOnce(view, each.spec)) return each;
    const live = view.serviceByName(each.spec.Name)!;
    const stable = isIdle(live) ? live : stableVersion(live);
    return stable
      ? { spec: stable.spec, after, auth: view.revisions.get(stable.revisionId)?.registryAuth }
      : { ...each, isUnproven: true as const };
  });
  // If the proven versions are the ones that the undo restores, returning to them would only repeat the undo.
  const isTarget = services.every(
    ({ spec }) =>
      runsOnce(view, spec) ||
      isIdle(view.serviceByName(spec.Name)!) ||
      target.services.some((each) => each.spec.Name === spec.Name && isSameSpec(view, spec, each.spec)),
  );
  return isTarget ? undefined : withLateCompletions(view, { ...content, services });
}
