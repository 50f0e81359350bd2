/** Whether a version has lost its pages. `GET /` does not show that of an API, but its visitors do. Pure. */
import { stackLabel, trafficPeriodsMs, type ClusterView, type Service } from '#libs/model';
import { mayMissByChance, rolloutRules } from '#libs/orchestrator';
import { historyOf } from './deployment-table.js';
import { followsFailedVersion, isUnreleased } from './failed-versions.js';
import {
  countMin,
  shares,
  successesIn,
  total,
  visitsMin,
  type Batch,
  type ServiceRequests,
} from './request-shares.js';
import { calls } from './service-calls.js';

/** True if a deployment since the last success has found a page at `/`. Many programs never have one. */
export function hadPage(view: ClusterView, service: Readonly<Service>): boolean {
  const releases = historyOf(view, service.spec.Labels?.[stackLabel] ?? '');
  return releases
    .slice(releases.findLastIndex(({ state }) => state === 'succeeded') + 1)
    .some(({ steps }) => steps.some((step) => step.hadPage && step.name === service.spec.Name));
}

/** The rest may be a monitor's health checks. */
const mostShare = 1 - shares.problem;
/** After a longer pause, the requests may come from other clients. */
const pauseMsMax = 30_000;
const spreadMsMin = 20_000;

/**
 * How many requests that used to succeed a site has answered with a 4xx status, since it or a back end has changed.
 * While old tasks serve a page, its files may be asked of the new ones. So such a site is judged only at the `end`, and by
 * its last requests.
 */
export function lostRequests(
  view: ClusterView,
  service: Readonly<Service>,
  counted: ServiceRequests,
  moment: 'during' | 'end',
): number {
  const { current, before } = counted;
  if (total(current, 'missing') === 0) return 0;
  const older = controlOf(view, service, counted);
  const isPage = hadPage(view, service);
  if (isPage && moment === 'during') return 0;
  const isMost = total(current, 'missing') >= mostShare * total(current, 'requests');
  const lost = isMost && !isPage ? current : lastRunOf(current);
  const isLost =
    lost.length > 0 && replacesSuccesses(lost, { older, before }, isPage) && isJudged(view, service);
  return isLost ? total(lost, 'missing') : 0;
}

/** True while a site's latest requests all got a 4xx status, but are too few for a verdict. */
export function mayHaveLostRequests(
  view: ClusterView,
  service: Readonly<Service>,
  counted: ServiceRequests,
): boolean {
  const { current, before } = counted;
  const [run, earlier] = [lastRunOf(current, 1), total(before, 'requests')];
  const isNew = run.length > 0 && (run.length === current.length || total(run, 'missing') > 1);
  return (
    isNew &&
    lastRunOf(current).length === 0 &&
    successesIn(before) >= Math.max(countMin, mostShare * earlier) &&
    lastRunOf(controlOf(view, service, counted), 1).length === 0 &&
    isJudged(view, service)
  );
}

/** True if a version has answered only with 4xx statuses, right after its predecessor served the visitors. */
export function hasTurnedVisitorsAway({ current, older, before, isUnserved }: ServiceRequests): boolean {
  if (!isUnserved || current.length === 0 || lastRunOf(current).length < current.length) return false;
  const justBefore = before.filter(({ atMs }) => current.at(-1)!.atMs - atMs < pauseMsMax);
  const served = Math.max(successesIn(justBefore), successesIn(older) - total(older, 'missing'));
  const olderShare = total(older, 'missing') / total(older, 'requests');
  return served >= countMin && !mayMissByChance(olderShare, total(current, 'missing'));
}

/** The old tasks' requests, unless those tasks are of a failed release, which may have the same fault. */
function controlOf(
  view: ClusterView,
  service: Readonly<Service>,
  { older }: ServiceRequests,
): readonly Batch[] {
  return older.length > 0 && followsFailedVersion(view, service) ? [] : older;
}

/** The first requests may have reached an old back end. */
function lastRunOf(current: readonly Batch[], least = 2 * countMin): readonly Batch[] {
  const end = current.findIndex(({ requests, missing = 0 }) => requests > missing);
  const run = current.slice(0, end < 0 ? undefined : end);
  // A page's files are asked for at once, so fewer requests are enough if they are far apart.
  const isSpread = run.length >= countMin && run[0]!.atMs - run.at(-1)!.atMs >= spreadMsMin;
  return total(run, 'missing') >= least || isSpread ? run : [];
}

/** A scanner gets the same answers from the old tasks, and the visitors' successes go on beside it. */
function replacesSuccesses(
  lost: readonly Batch[],
  { older, before }: Pick<ServiceRequests, 'older' | 'before'>,
  isPage: boolean,
): boolean {
  if (successesIn(before) < countMin) return false;
  if (lastRunOf(older, countMin).length > 0) return false;
  const usualShare = 1 - successesIn(before) / total(before, 'requests');
  const olderShare = total(older, 'missing') / total(older, 'requests');
  const run = total(lastRunOf(lost), 'missing');
  if ([usualShare, olderShare].some((share) => mayMissByChance(share, run))) return false;
  const beside = older.filter(({ atMs }) => atMs >= lost.at(-1)!.atMs);
  if (!isPage && total(beside, 'requests') >= countMin) return true;
  const spanMs = (batches: readonly Batch[]): number =>
    batches[0]!.atMs - batches.at(-1)!.atMs + trafficPeriodsMs.busy;
  const [expected, usual] = [successesIn(before), total(before, 'rejected')].map(
    (count) => (count * spanMs(lost)) / spanMs(before),
  ) as [number, number];
  // A poller that always got a 4xx status may be all that is left while the visitors pause.
  if (usualShare > shares.problem && total(lost, 'missing') - usual < shares.failure * expected) return false;
  const served = successesIn(lost) - total(lost, 'missing');
  return expected >= visitsMin && served <= shares.failure * expected;
}

function isJudged(view: ClusterView, service: Readonly<Service>): boolean {
  const stack = service.spec.Labels?.[stackLabel] ?? '';
  const latest = historyOf(view, stack).at(-1);
  const mayFail = (each: Readonly<Service>): boolean => rolloutRules(each).failureAction !== 'continue';
  // A version without a share of the traffic gets only its testers' requests.
  if (latest?.kind !== 'deploy' || !mayFail(service) || service.traffic?.percent === 0) return false;
  return latest.content.services
    .flatMap(({ spec }) => view.serviceByName(spec.Name) ?? [])
    .filter(({ id, spec }) => id === service.id || calls(view, service.spec, spec))
    .some((each) => mayFail(each) && isUnreleased(view, stack, each));
}

export const onPurposeAdvice =
  'If that is intended, deploy this service once with update_config.failure_action: continue';
