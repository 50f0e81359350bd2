/** Whether a version has lost its pages. An API has none at `/`, so only its visitors can show that. Pure. */
import { stackLabel, type ClusterView, type Service } from '#libs/model';
import { rolloutRules } from '#libs/orchestrator';
import { historyOf } from './deployment-table.js';
import { isUnreleased } from './failed-versions.js';
import { countMin, shares, successesIn, total, type ServiceRequests } from './request-shares.js';

/** True if a deployment since the last success has found a page at `/`. Many programs never have one. */
export function hadPage(view: ClusterView, service: Readonly<Service>): boolean {
  const releases = historyOf(view, service.spec.Labels?.[stackLabel] ?? '');
  return releases
    .slice(releases.findLastIndex(({ state }) => state === 'succeeded') + 1)
    .some(({ steps }) => steps.some((step) => step.hadPage && step.name === service.spec.Name));
}

/** The rest may be a monitor's health checks. */
const mostShare = 1 - shares.problem;

/**
 * How many requests a new version has answered with a 4xx status, or 0 unless those are most of its requests and most
 * requests used to succeed. A site with a page is left to `GET /`, because open tabs ask new tasks for old files.
 */
export function lostRequests(
  view: ClusterView,
  service: Readonly<Service>,
  { current, older, before }: ServiceRequests,
): number {
  const missing = total(current, 'missing');
  if (missing === 0 || missing < mostShare * total(current, 'requests')) return 0;
  const stack = service.spec.Labels?.[stackLabel] ?? '';
  const hasWorked = successesIn(before) >= Math.max(countMin, mostShare * total(before, 'requests'));
  // A scanner gets the same answers from the old tasks.
  const isAlike = total(older, 'missing') > shares.problem * total(older, 'requests');
  const isJudged =
    historyOf(view, stack).at(-1)?.kind === 'deploy' &&
    rolloutRules(service).failureAction !== 'continue' &&
    isUnreleased(view, stack, service) &&
    !hadPage(view, service);
  return hasWorked && !isAlike && isJudged ? missing : 0;
}

export const onPurposeAdvice = 'If that is intended, deploy once with update_config.failure_action: continue';
