/** Whether a version has lost its pages. `GET /` does not show that of an API, but its visitors do. Pure. */
import { stackLabel, type ClusterView, type Service } from '#libs/model';
import { mayMissByChance, rolloutRules } from '#libs/orchestrator';
import { historyOf, reroutes, type Visits } from './deployment-table.js';
import { followsFailedVersion, isUnreleased } from './failed-versions.js';
import {
  countMin,
  pauseMsMax,
  shares,
  successesIn,
  total,
  visitsMin,
  type Batch,
  type ServiceRequests,
} from './request-shares.js';
import { calls } from './service-calls.js';
import { usualVisits, visitsIn } from './usual-visits.js';

/** True if a deployment since the last success has found a page at `/`. Many programs never have one. */
export function hadPage(view: ClusterView, service: Readonly<Service>): boolean {
  const releases = historyOf(view, service.spec.Labels?.[stackLabel] ?? '');
  return releases
    .slice(releases.findLastIndex(({ state }) => state === 'succeeded') + 1)
    .some(({ steps }) => steps.some((step) => step.hadPage && step.name === service.spec.Name));
}

/** The rest may be a monitor's health checks. */
const mostShare = 1 - shares.problem;
const spreadMsMin = 20_000;
/** Among so many, the new tasks would have been asked for the page itself. */
const pageLoadsMin = 8;

/** True while a version has answered only with 4xx statuses, and the old tasks beside it rarely do. */
export const servesNothing = ({ current, older, isUnserved }: ServiceRequests): boolean =>
  isUnserved === true &&
  total(current, 'missing') > 0 &&
  total(older, 'missing') <= shares.problem * total(older, 'requests');

/**
 * How many requests that used to succeed a site has answered with a 4xx status, since it or a back end has changed.
 * While old tasks serve a page, its files may be asked of the new ones. So such a site is judged by its last
 * requests, and before the `end` only if its new tasks have served nothing to many visitors.
 */
export function lostRequests(
  view: ClusterView,
  service: Readonly<Service>,
  counted: ServiceRequests,
  moment: 'during' | 'end',
): number {
  const { current } = counted;
  const usual = total(current, 'missing') > 0 && usualVisits(view, service, counted);
  if (!usual) return 0;
  const older = controlOf(view, service, counted, moment);
  const isPage = hadPage(view, service);
  const isUndo = historyOf(view, service.spec.Labels?.[stackLabel] ?? '').at(-1)?.kind === 'undo';
  const isPlain = servesNothing(counted) && current.length >= pageLoadsMin;
  if ((isUndo || (isPage && !isPlain)) && moment === 'during') return 0;
  const isMost = total(current, 'missing') >= mostShare * total(current, 'requests');
  const lost = isMost && !isPage ? current : lastRunOf(current);
  const isLost = lost.length > 0 && replacesSuccesses(lost, older, usual, isPage) && isJudged(view, service);
  return isLost ? total(lost, 'missing') : 0;
}

/** True while a site's latest requests all got a 4xx status, but are too few for a verdict. */
export function mayHaveLostRequests(
  view: ClusterView,
  service: Readonly<Service>,
  counted: ServiceRequests,
): boolean {
  const { current } = counted;
  const run = lastRunOf(current, 1);
  const isNew = run.length > 0 && (run.length === current.length || total(run, 'missing') > 1);
  const usual = isNew && lastRunOf(current).length === 0 ? usualVisits(view, service, counted) : undefined;
  return (
    usual !== undefined &&
    (1 - usual.successes / usual.requests) ** total(run, 'missing') <= shares.problem &&
    lastRunOf(controlOf(view, service, counted, 'end'), 1).length === 0 &&
    isJudged(view, service)
  );
}

/** True if a version has answered only with 4xx statuses, right after its predecessor served the visitors. */
export function hasTurnedVisitorsAway({ current, older, before, isUnserved }: ServiceRequests): boolean {
  if (!isUnserved || total(current, 'missing') === 0 || lastRunOf(current).length < current.length)
    return false;
  const justBefore = before.filter(({ atMs }) => current.at(-1)!.atMs - atMs < pauseMsMax);
  const served = successesIn(justBefore) + successesIn(older) - total(older, 'missing');
  const olderShare = total(older, 'missing') / total(older, 'requests');
  return served >= visitsMin && !mayMissByChance(olderShare, total(current, 'missing'));
}

/** True if a site has answered only with 4xx statuses since it or a back end was updated by hand. */
export function isCutOffByHand(
  view: ClusterView,
  { id, spec }: Readonly<Service>,
  { current, served = [], isBrokenByHand }: ServiceRequests,
  changed: () => readonly Readonly<Service>[],
): boolean {
  const run = isBrokenByHand ? total(lastRunOf(current), 'missing') : 0;
  const { requests, successes } = visitsIn(served);
  return (
    run > 0 &&
    successes >= countMin &&
    !mayMissByChance(1 - successes / requests, run) &&
    changed().some((each) => each.id === id || calls(view, spec, each.spec))
  );
}

/**
 * The old tasks' requests, unless those tasks may have the same fault. That they call a new back end counts only at the
 * end, because a rollback of the site would not help.
 */
function controlOf(
  view: ClusterView,
  service: Readonly<Service>,
  { older, isBrokenByHand }: ServiceRequests,
  moment: 'during' | 'end',
): readonly Batch[] {
  if (older.length === 0 || isBrokenByHand || followsFailedVersion(view, service)) return [];
  return moment === 'end' && suspectsOf(view, service).some(({ id }) => id !== service.id) ? [] : older;
}

/** A page's files are asked for at once, as are a scanner's paths, so requests that are far apart count for more. */
export const isSpread = (batches: readonly Batch[]): boolean =>
  batches.length >= countMin && batches[0]!.atMs - batches.at(-1)!.atMs >= spreadMsMin;

/** The first requests may have reached an old back end. */
function lastRunOf(current: readonly Batch[], least = 2 * countMin): readonly Batch[] {
  const end = current.findIndex(({ requests, missing = 0 }) => requests > missing);
  const run = current.slice(0, end < 0 ? undefined : end);
  return total(run, 'missing') >= least || isSpread(run) ? run : [];
}

/** A scanner gets the same answers from the old tasks, and the visitors' successes go on beside it. */
function replacesSuccesses(
  lost: readonly Batch[],
  older: readonly Batch[],
  before: Visits,
  isPage: boolean,
): boolean {
  if (lastRunOf(older, countMin).length > 0) return false;
  const usualShare = 1 - before.successes / before.requests;
  const olderShare = total(older, 'missing') / total(older, 'requests');
  const run = total(lastRunOf(lost), 'missing');
  if ([usualShare, olderShare].some((share) => mayMissByChance(share, run))) return false;
  const beside = older.filter(({ atMs }) => atMs >= lost.at(-1)!.atMs);
  if (!isPage && total(beside, 'requests') >= countMin) return true;
  const scale = visitsIn(lost).spanMs / before.spanMs;
  const [expected, usual] = [scale * before.successes, scale * before.rejected];
  // A poller that always got a 4xx status may be all that is left while the visitors pause.
  if (usualShare > shares.problem && total(lost, 'missing') - usual < shares.failure * expected) return false;
  const served = successesIn(lost) - total(lost, 'missing');
  return expected >= visitsMin && served <= shares.failure * expected;
}

export const mayFail = (service: Readonly<Service>): boolean =>
  rolloutRules(service).failureAction !== 'continue';

/** True if the user has said that the site's 4xx statuses are intended, and it has no errors. */
export const lacksPagesOnPurpose = (
  service: Readonly<Service>,
  { recent, current }: ServiceRequests,
): boolean => !mayFail(service) && total(recent, 'errors') === 0 && total(current, 'missing') > 0;

// A version without a share of the traffic gets only its testers' requests.
const isJudged = (view: ClusterView, service: Readonly<Service>): boolean =>
  mayFail(service) && service.traffic?.percent !== 0 && suspectsOf(view, service).length > 0;

/** The migrations since the last success, and the services that have changed since. A site's image may name any of them. */
function suspectsOf(view: ClusterView, service: Readonly<Service>): Readonly<Service>[] {
  const stack = service.spec.Labels?.[stackLabel] ?? '';
  const history = historyOf(view, stack);
  const latest = history.at(-1);
  const attempts = history.slice(history.findLastIndex(({ state }) => state === 'succeeded') + 1);
  const written = attempts.flatMap(({ steps }) => steps.filter(({ hasWritten }) => hasWritten));
  const isSuspect = (each: Readonly<Service>): boolean => {
    const step = written.find(({ objectId }) => objectId === each.id);
    if (step?.isJob) return true;
    if (!mayFail(each)) return false;
    if (latest!.kind === 'undo') return step !== undefined;
    const isRerouted = step !== undefined && attempts.some((row) => reroutes(row, each.spec.Name));
    return isRerouted || isUnreleased(view, stack, each);
  };
  return (latest?.content.services ?? [])
    .flatMap(({ spec }) => view.serviceByName(spec.Name) ?? [])
    .filter(isSuspect);
}

export const onPurposeAdvice =
  'If that is intended, deploy this service once with update_config.failure_action: continue';
