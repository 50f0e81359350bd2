/**
 * Keeps a rollout from replacing tasks that serve with tasks whose requests fail. On a site with visitors, the first new
 * tasks get a trial, because a rollout is often faster than the first report of an error. The step's text and warning
 * are the trial and the hold, so both outlast a leader.
 *
 * A service without a route is only watched for a crash, and by `BackEndChecks`. The errors of a site in front of it do not show whether its new tasks fail or
 * its old ones, as they do when the new version migrates the database at its start. Pure.
 */
import { isTerminal, isWanted, settingsOf, stackLabel, type ClusterView, type Service } from '#libs/model';
import { latestRollout, rolloutRules } from '#libs/orchestrator';
import type { BackEndChecks } from './back-end-checks.js';
import { errorsText, historyOf, holdWarning, trialNote, type Step } from './deployment-table.js';
import type { Verdict } from './judge-service.js';
import { keepsCrashing } from './final-verdict.js';
import { lostRequests, onPurposeAdvice, servesNothing } from './missing-pages.js';
import { calls } from './service-calls.js';
import { failingShare, mayStartSlowly, type RequestInput, type Requests } from './request-outcome.js';
import {
  countMin,
  hasRecovered,
  hasSuccess,
  shares,
  successesIn,
  total,
  visitsMin,
  whyBroken,
  whyHanging,
  type Batch,
} from './request-shares.js';
import { isRouted, servicesOf } from './route-outcome.js';
import { servedBefore } from './served-before.js';

/** Visitors see errors for as long as a hold lasts, and more of them once a gateway cannot avoid the new tasks. */
const holdsMs = { usual: 30_000, exposed: 10_000, recovering: 90_000 };
/**
 * How long a trial waits for enough requests, and how long if some have failed or wait. Only the gateway's timeout of a
 * minute tells a request that hangs from a long poll.
 */
const trialsMs = { usual: 10_000, bypassed: 30_000, suspect: 80_000 };
/** What ends a hold: so many requests with few errors, or so long without any. */
const calm = { requests: 15, ms: 20_000 };
/** A service whose answers take longer on average may use long polls. */
const promptSecondsMax = 2;
/** After a version with fewer errors than this, a smaller share of them is enough for a hold. */
const cleanShare = 0.03;

/** More new tasks would not help, so waiting for the trial's end would only delay the undo. */
const bothFail: Verdict = {
  state: 'running',
  text: 'requests to its old and new tasks fail, perhaps because of a service that it needs',
  isBlocked: true,
};

const faultTexts = {
  errors: errorsText,
  hangs: 'requests to its new tasks hang, and those to the old ones do not',
  missing: `requests to its new tasks get a 4xx status, and those to the old ones do not. ${onPurposeAdvice}`,
};

export interface Hold {
  step: Step;
  /** Replaces the verdict of the step's rollout while that is held. */
  verdict?: Verdict;
  isOnTrial?: boolean;
  /** When the first new task was seen to run. The caller passes it in again. */
  sinceMs?: number | undefined;
}

/** What the requests show about a rollout's new tasks. */
interface Evidence {
  batches: readonly Batch[];
  fault: 'errors' | 'hangs' | 'missing' | undefined;
  /** As `lostRequests`. */
  lost: number;
  /** Visitors still come, and the new tasks have answered all of them with a 4xx status. */
  mayBeLost: boolean;
  /** Undefined if that is not known. */
  olderServe: boolean | undefined;
  olderHang: boolean;
  /** Visitors reach the old tasks but not the new ones, by chance or because their node is lost. */
  isBypassed: boolean;
  /** The latest errors came while a job ran, or another service had no task. */
  isBesideOutage: boolean;
}

type Input = RequestInput & { requests: Requests };
type Tasks = Record<'current' | 'older' | 'starting', number>;

/** For a step that has just written its service. `input` has the view from before that. */
export function withTrial(input: RequestInput, after: ClusterView, step: Step): Step {
  const { view, nowMs, requests, isUndo } = input;
  const [[old], [service]] = [servicesOf(view, [step]), servicesOf(after, [step])];
  if (isUndo || step.isJob || !requests || !old || !service) return step;
  if ((old.revisionId === service.revisionId && old.rollout === undefined) || !mayBeHeld(service))
    return step;
  if (settingsOf(service.spec).rollout.strategy !== undefined) return step;
  const onTrial = { ...step, text: step.text + trialNote };
  if (!isRouted(view, old))
    return tasksOf(view, old).current > 0 && sitesServe({ ...input, requests }, old) ? onTrial : step;
  const { recent, before } = requests.of(view, old, nowMs);
  const isVisited = nowMs - (recent[0]?.atMs ?? -Infinity) < trialsMs.usual;
  const visits = recent.filter(({ atMs }) => isVisited && nowMs - atMs < trialsMs.bypassed);
  // An earlier step of this deployment may be why the site fails just now.
  const beganAtMs = historyOf(view, old.spec.Labels?.[stackLabel] ?? '').at(-1)?.begunAtMs ?? nowMs;
  const hasServed = hasSuccess(before.filter(({ atMs }) => beganAtMs - atMs < trialsMs.usual));
  return (hasServed ? total(visits, 'requests') : successesIn(visits)) >= visitsMin ? onTrial : step;
}

export function holdOf(
  given: RequestInput & { backEnds?: Pick<BackEndChecks, 'judge'> },
  step: Step,
  seenMs?: number,
): Hold {
  const { view, nowMs, requests, isUndo } = given;
  const [service] = step.hasWritten && !step.isJob ? servicesOf(view, [step]) : [];
  if (service === undefined || requests === undefined) return { step };
  const { id, state, stage } = latestRollout(service);
  // A rollout that has failed by the hold keeps the warning, as its explanation.
  if (id !== step.rolloutId) return { step };
  const { warnings = [] } = step;
  const wasHeld = warnings.includes(holdWarning);
  const released = wasHeld ? { ...step, warnings: warnings.filter((each) => each !== holdWarning) } : step;
  if (state !== 'running' || !mayBeHeld(service)) return { step: released };

  const [input, tasks] = [{ ...given, requests }, tasksOf(view, service)];
  const sinceMs = tasks.current === 0 && tasks.starting > 0 ? undefined : (seenMs ?? nowMs);
  const ageMs = nowMs - (sinceMs ?? nowMs);
  const held = wasHeld ? step : { ...step, warnings: [...warnings, holdWarning] };
  const crashing = tasks.older > 0 && !isUndo ? crashingBackEndOf(given, service) : undefined;
  if (crashing !== undefined) {
    const text = `its new version calls ${crashing.spec.Name}, which keeps crashing`;
    return { step: released, sinceMs, verdict: { state: 'running', text, isBlocked: true, blockedMsMax: 0 } };
  }
  const check = given.backEnds?.judge(view, service, nowMs, wasHeld || sitesFail(input, service));
  if (check === 'fails') {
    const text = 'GET / fails on its new tasks, and not on the old ones';
    return {
      step: held,
      sinceMs,
      verdict: { state: 'running', text, isBlocked: true, blockedMsMax: holdsMs.exposed },
    };
  }
  if ((!wasHeld || check !== undefined) && !isRouted(view, service)) {
    const isEarly = tasks.older > 0 && ageMs < rolloutRules(service).monitorMs;
    return {
      step: released,
      sinceMs,
      isOnTrial:
        (wasHeld || step.text.endsWith(trialNote)) &&
        isEarly &&
        (check === 'passes' || sitesServe(input, service)),
    };
  }
  const evidence = evidenceOf(input, service, ageMs);
  const { batches, fault, olderServe = wasHeld } = evidence;
  // Only an old task that still serves shows that the old version would work. An undo with nothing to return to must arrive.
  const mayGiveUp = (tasks.older > 0 || wasHeld) && (!isUndo || servedBefore(view, service) !== undefined);
  const fails = fault !== undefined || (wasHeld && !hasSuccess(batches));
  if (
    stage !== 'replacing' ||
    !mayGiveUp ||
    !olderServe ||
    !(fails || (wasHeld && !isCalm(batches, nowMs)))
  ) {
    // The end of a hold only shows that the fault is no longer certain, so the trial goes on.
    const isOnTrial =
      (step.text.endsWith(trialNote) || (wasHeld && !isUndo)) &&
      !isTrialOver(evidence, tasks, { ageMs, monitorMs: rolloutRules(service).monitorMs });
    const olderFail = fault === 'hangs' ? evidence.olderHang : evidence.olderServe === false;
    const isDown = fault !== undefined && olderFail && !hasSuccess(batches);
    return {
      step: released,
      sinceMs,
      isOnTrial,
      ...(isOnTrial && isDown && !evidence.isBesideOutage && verdictForUndo(view, service)),
    };
  }
  const isExposed = fault === 'missing' || (fault !== 'hangs' && tasks.current > tasks.older);
  return {
    step: held,
    sinceMs,
    verdict: {
      state: 'running',
      text: faultTexts[fault ?? 'errors'],
      isBlocked: true,
      blockedMsMax: holdsMs[fails ? (isExposed ? 'exposed' : 'usual') : 'recovering'],
    },
  };
}

/** A back end that only the new version calls. Its own step has ended, so nothing else acts on its crashes yet. */
function crashingBackEndOf(
  { view, nowMs }: RequestInput,
  { spec, previousSpec }: Readonly<Service>,
): Readonly<Service> | undefined {
  const { steps = [] } = historyOf(view, spec.Labels?.[stackLabel] ?? '').at(-1) ?? {};
  return steps
    .flatMap((step) =>
      servicesOf(view, step.state === 'done' ? [step] : []).filter(
        (each) =>
          calls(view, spec, each.spec) &&
          !calls(view, previousSpec, each.spec) &&
          keepsCrashing(view, each, step.doneAtIndex ?? Infinity, nowMs),
      ),
    )
    .at(0);
}

/**
 * True if the service's stack has visitors, and they get answers. Otherwise keeping its old tasks helps nobody. Nothing
 * counts the visitors of a published port, so it is assumed to have some.
 */
function sitesServe({ view, nowMs, requests }: Input, service: Readonly<Service>): boolean {
  const services = stackOf(view, service);
  if (services.some((each) => servesPort(view, each))) return true;
  const visits = services
    .filter((each) => isRouted(view, each))
    .flatMap((each) => {
      const { recent } = requests.of(view, each, nowMs);
      return hasRecovered(recent) ? recent.filter(({ errors }) => errors === 0) : recent;
    })
    .filter(({ atMs }) => nowMs - atMs < trialsMs.usual);
  return successesIn(visits) >= visitsMin && total(visits, 'errors') < countMin;
}

/** True if more than one request to the service's stack has just failed or is left waiting. */
function sitesFail({ view, nowMs, requests }: Input, service: Readonly<Service>): boolean {
  const visits = stackOf(view, service)
    .flatMap((each) => requests.of(view, each, nowMs).recent)
    .filter(({ atMs }) => nowMs - atMs < trialsMs.usual);
  return total(visits, 'errors') + total(visits, 'stuck') > 1;
}

const stackOf = (view: ClusterView, { spec }: Readonly<Service>): Readonly<Service>[] =>
  (historyOf(view, spec.Labels?.[stackLabel] ?? '').at(-1)?.content.services ?? []).flatMap(
    (each) => view.serviceByName(each.spec.Name) ?? [],
  );

function servesPort(view: ClusterView, service: Readonly<Service>): boolean {
  if (!service.spec.EndpointSpec?.Ports?.length) return false;
  const { current, older } = tasksOf(view, service);
  return current + older > 0;
}

/** Gives up if another service has changed, and would be taken back too. After a migration, only the new version may fit the data. */
function verdictForUndo(view: ClusterView, { id, spec }: Readonly<Service>): Pick<Hold, 'verdict'> {
  const history = historyOf(view, spec.Labels?.[stackLabel] ?? '');
  const written = history
    .slice(history.findLastIndex(({ state, kind }) => state === 'succeeded' && kind !== 'undo') + 1)
    .flatMap(({ steps }) => steps.filter(({ hasWritten, objectId }) => hasWritten && objectId !== id));
  if (history.at(-1)?.onFailure !== 'rollback' || written.length === 0 || written.some(({ isJob }) => isJob))
    return {};
  const own = written.filter((step) => history.at(-1)!.steps.includes(step));
  const isSettled = own.every(({ state }) => state === 'done') && !mayStartSlowly(view, own);
  return { verdict: { ...bothFail, blockedMsMax: isSettled ? holdsMs.exposed : holdsMs.usual } };
}

/** Canary and blue-green rollouts compare their versions themselves, unless their label has been removed. */
const mayBeHeld = (service: Readonly<Service>): boolean =>
  (service.rollout === undefined || settingsOf(service.spec).rollout.strategy === undefined) &&
  rolloutRules(service).failureAction !== 'continue';

/** A hold is judged again at every report, so sooner or later a short run of successes would end it by luck. */
function isCalm(batches: readonly Batch[], nowMs: number): boolean {
  if (!batches.some(({ errors, rejected, atMs }) => errors + rejected > 0 && nowMs - atMs < calm.ms))
    return true;
  let newer = 0;
  const newest = batches.filter(({ requests }) => (newer += requests) - requests < calm.requests);
  return successesIn(newest) > (1 - shares.problem) * total(newest, 'requests');
}

function isTrialOver(
  { batches, olderServe, isBypassed, lost, mayBeLost }: Evidence,
  { older }: Tasks,
  { ageMs, monitorMs }: Record<'ageMs' | 'monitorMs', number>,
): boolean {
  // If the old tasks fail too, as after a migration, new ones that work cannot come soon enough.
  if (olderServe === false && hasSuccess(batches) && serves(batches)) return true;
  // Good answers say nothing about a crash that is yet to come, and that must find old tasks still serving.
  if (older > 0 && ageMs < (mayBeLost ? Math.max(monitorMs, trialsMs.suspect) : monitorMs)) return false;
  const [good, bad] = [
    successesIn(batches) - lost,
    total(batches, 'errors') + total(batches, 'stuck') + lost,
  ];
  if (good >= (bad > 0 ? calm.requests : countMin) && bad <= shares.problem * good) return true;
  // With no old task left to keep, the deployment's last check judges these requests.
  if (older === 0 && bad >= countMin) return true;
  return (
    ageMs >=
    (bad > shares.problem * good ? trialsMs.suspect : isBypassed ? trialsMs.bypassed : trialsMs.usual)
  );
}

function evidenceOf(input: Input, service: Readonly<Service>, ageMs: number): Evidence {
  const { view, nowMs, requests } = input;
  const counted = requests.of(view, service, nowMs);
  const { current, older, before } = counted;
  const past = [...older, ...before];
  const wasClean = total(past, 'errors') < cleanShare * total(past, 'requests');
  const share = wasClean && !input.isUndo ? shares.problem : failingShare(input);
  const isBroken =
    whyBroken(service, { recent: current, before }, share) !== undefined && !hasRecovered(current);
  // A gateway avoids a task that hangs or fails, so such a task may never get many requests.
  const neverServed = ageMs >= trialsMs.usual && !hasSuccess(current);
  const stuckMax = neverServed
    ? 0
    : ageMs < holdsMs.usual
      ? Infinity
      : Math.max(1, shares.failure * successesIn(current));
  const isPrompt = total(older, 'seconds') < promptSecondsMax * total(older, 'requests');
  // Unlike requests that still wait, those that their clients gave up cannot be mistaken for long polls.
  const isAbandoned =
    total(current, 'rejected') >= countMin &&
    !isCalm(current, nowMs) &&
    total(older, 'rejected') < cleanShare * total(older, 'requests');
  const hangs =
    isAbandoned ||
    whyHanging(service, isPrompt ? { ...counted, recent: current } : counted, current) !== undefined ||
    (isPrompt && total(current, 'stuck') > stuckMax);
  const answeredAtMs = current.find((batch) => hasSuccess([batch]))?.atMs ?? nowMs - ageMs;
  const lost = lostRequests(view, service, counted, 'during');
  const isVisited = nowMs - (counted.visitedAtMs ?? -Infinity) < trialsMs.usual;
  const otherFault = hangs ? 'hangs' : lost >= countMin ? 'missing' : undefined;
  return {
    batches: current,
    lost,
    mayBeLost: isVisited && servesNothing(counted),
    isBesideOutage: counted.recent.some((batch) => batch.isBesideOutage),
    isBypassed:
      successesIn(older.filter(({ atMs }) => atMs > answeredAtMs)) >= countMin ||
      (current.length === 0 && isVisited),
    fault: isBroken || (neverServed && wasClean && total(current, 'errors') > 1) ? 'errors' : otherFault,
    olderHang: ageMs >= trialsMs.usual && total(older, 'stuck') >= countMin && !hasSuccess(older),
    olderServe: total(older, 'requests') < countMin ? undefined : serves(older),
  };
}

/** An outage that is over, such as a back end's, does not count. */
function serves(batches: readonly Batch[]): boolean {
  if (total(batches, 'errors') < shares.problem * total(batches, 'requests')) return true;
  const since = batches.slice(
    0,
    batches.findIndex(({ errors }) => errors > 0),
  );
  return successesIn(since) >= 2 * countMin && hasRecovered(batches);
}

function tasksOf(view: ClusterView, { id, revisionId }: Readonly<Service>): Tasks {
  const tasks = { current: 0, older: 0, starting: 0 };
  for (const task of view.tasksOfService(id)) {
    const isCurrent = task.revisionId === revisionId;
    if (!isWanted(task) || isTerminal(task.status.state)) continue;
    if (task.status.state === 'running') tasks[isCurrent ? 'current' : 'older']++;
    else if (isCurrent) tasks.starting++;
  }
  return tasks;
}
