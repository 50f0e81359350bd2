/**
 * Keeps a rollout from replacing tasks that serve with tasks whose requests fail. On a site with visitors, the first new
 * tasks get a trial, because a rollout is often faster than the first report of an error. The step's text and warning
 * are the trial and the hold, so both outlast a leader. Pure.
 */
import { isTerminal, isWanted, settingsOf, type ClusterView, type Service } from '#libs/model';
import { isWriter, latestRollout, rolloutRules } from '#libs/orchestrator';
import { holdWarning, trialNote, type Step } from './deployment-table.js';
import type { Verdict } from './judge-service.js';
import { mayHaveUpgradedData } from './paused-update.js';
import { failingShare, type RequestInput, type Requests } from './request-outcome.js';
import {
  countMin,
  hasRecovered,
  hasSuccess,
  roundMs,
  shares,
  successesIn,
  total,
  whyBroken,
  whyHanging,
  type Batch,
} from './request-shares.js';
import { isRouted, servicesOf } from './route-outcome.js';
import { servedBefore } from './served-before.js';

/** Visitors see errors for as long as a hold lasts, and more of them once a gateway cannot avoid the new tasks. */
const holdsMs = { usual: 30_000, exposed: 10_000, recovering: 90_000 };
/** How long a trial waits for enough requests, and how long if some of them have failed. */
const trialsMs = { usual: 10_000, suspect: 30_000 };
const visitsMin = 3;
/** What ends a hold: so many requests with few errors, or so long without any. */
const calm = { requests: 15, ms: 20_000 };
/** A service whose answers take longer on average may use long polls. */
const promptSecondsMax = 2;
/** After a version with fewer errors than this, a smaller share of them is enough for a hold. */
const cleanShare = 0.03;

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
  /** The share of those requests that reach a new task. */
  reach: number;
  fault: 'errors' | 'hangs' | undefined;
  /** Undefined if that is not known. */
  olderServe: boolean | undefined;
}

type Input = RequestInput & { requests: Requests };
type Tasks = Record<'current' | 'older' | 'starting', number>;

/** For a step that has just written its service. `input` has the view from before that. */
export function withTrial(input: RequestInput, after: ClusterView, steps: readonly Step[], step: Step): Step {
  const { view, nowMs, requests, isUndo } = input;
  const [[old], [service]] = [servicesOf(view, [step]), servicesOf(after, [step])];
  if (isUndo || step.isJob || !requests || !old || !service) return step;
  if (old.revisionId === service.revisionId || !mayBeHeld(service)) return step;
  if (settingsOf(service.spec).rollout.strategy !== undefined) return step;
  const visits = (isRouted(view, old) ? [old] : sitesInFront(view, steps, old))
    .flatMap((site) => requests.of(view, site, nowMs).recent)
    .filter(({ atMs }) => nowMs - atMs < trialsMs.usual);
  return successesIn(visits) >= visitsMin ? { ...step, text: step.text + trialNote } : step;
}

export function holdOf(given: RequestInput, steps: readonly Step[], step: Step, seenMs?: number): Hold {
  const { view, nowMs, requests, isUndo } = given;
  const [service] = step.hasWritten && !step.isJob ? servicesOf(view, [step]) : [];
  if (service === undefined || requests === undefined) return { step };
  const { id, state, stage } = latestRollout(view, service);
  // A rollout that has failed by the hold keeps the warning, as its explanation.
  if (id !== step.rolloutId) return { step };
  const { warnings = [] } = step;
  const wasHeld = warnings.includes(holdWarning);
  const released = wasHeld ? { ...step, warnings: warnings.filter((each) => each !== holdWarning) } : step;
  if (state !== 'running' || !mayBeHeld(service)) return { step: released };

  const [input, tasks] = [{ ...given, requests }, tasksOf(view, service)];
  const sinceMs = tasks.current === 0 && tasks.starting > 0 ? undefined : (seenMs ?? nowMs);
  const ageMs = nowMs - (sinceMs ?? nowMs);
  const isSite = isRouted(view, service);
  const evidence = isSite
    ? ownEvidence(input, steps, service, tasks, ageMs)
    : evidenceInFront(input, isUndo ? [] : sitesInFront(view, steps, service), tasks, sinceMs);
  const { batches, fault, olderServe = wasHeld } = evidence;
  const hasWayBack = servedBefore(view, service) !== undefined;
  // An undo with nothing to return to must arrive.
  const mayGiveUp =
    tasks.older > 0
      ? !isUndo || hasWayBack
      : !isUndo && hasWayBack && !mayHaveUpgradedData(view, service, view.tasksOfService(service.id));
  const fails = fault !== undefined || (wasHeld && !hasSuccess(batches));
  if (
    stage !== 'replacing' ||
    !mayGiveUp ||
    !olderServe ||
    !(fails || (wasHeld && !isCalm(batches, nowMs)))
  ) {
    const isOnTrial = step.text.endsWith(trialNote) && !isTrialOver(evidence, tasks, ageMs);
    return { step: released, sinceMs, isOnTrial };
  }
  const isExposed = isSite && fault !== 'hangs' && tasks.current > tasks.older;
  const verb = fault === 'hangs' ? 'hang' : 'fail';
  return {
    step: wasHeld ? step : { ...step, warnings: [...warnings, holdWarning] },
    sinceMs,
    verdict: {
      state: 'running',
      text: isSite
        ? `requests to its new tasks ${verb}, and those to the old ones ${tasks.older > 0 ? 'do' : 'did'} not`
        : `the stack's requests began to ${verb} when its new tasks started`,
      isBlocked: true,
      blockedMsMax: holdsMs[fails ? (isExposed ? 'exposed' : 'usual') : 'recovering'],
    },
  };
}

/** Canary and blue-green rollouts compare their versions themselves. */
const mayBeHeld = (service: Readonly<Service>): boolean =>
  service.rollout === undefined && rolloutRules(service).failureAction !== 'continue';

/** A hold is judged again at every report, so sooner or later a short run of successes would end it by luck. */
function isCalm(batches: readonly Batch[], nowMs: number): boolean {
  if (!batches.some(({ errors, atMs }) => errors > 0 && nowMs - atMs < calm.ms)) return true;
  let newer = 0;
  return serves(batches.filter(({ requests }) => (newer += requests) - requests < calm.requests));
}

function isTrialOver({ batches, reach, olderServe }: Evidence, { older }: Tasks, ageMs: number): boolean {
  // If the old tasks fail too, as after a migration, the new ones cannot come soon enough.
  if (olderServe === false) return true;
  const [good, bad] = [reach * successesIn(batches), total(batches, 'errors') + total(batches, 'stuck')];
  if (good >= countMin && bad <= shares.problem * good) return true;
  // With no old task left to keep, the deployment's last check judges these requests.
  if (older === 0 && bad >= countMin) return true;
  return ageMs >= (bad > 0 ? trialsMs.suspect : trialsMs.usual);
}

function ownEvidence(
  input: Input,
  steps: readonly Step[],
  service: Readonly<Service>,
  tasks: Tasks,
  ageMs: number,
): Evidence {
  const { view, nowMs, requests } = input;
  const counted = requests.of(view, service, nowMs);
  const { recent, current, older, before, lately } = counted;
  const past = [...older, ...before];
  const wasClean = total(past, 'errors') < cleanShare * total(past, 'requests');
  const share = wasClean && !input.isUndo ? shares.problem : failingShare(input);
  const isBroken =
    whyBroken(service, { recent: current, before }, share) !== undefined && !hasRecovered(current);
  // A gateway avoids a task that hangs or fails, so such a task may never get many requests.
  const neverServed = ageMs >= trialsMs.usual && !hasSuccess(current);
  const isPrompt = total(older, 'seconds') < promptSecondsMax * total(older, 'requests');
  const hangs =
    whyHanging(service, counted, current) !== undefined ||
    (neverServed && isPrompt && total(current, 'stuck') > 0);
  // With no old task to compare with, any other change may be the cause, or may have broken the old version too.
  const isAlone = !steps.some(({ hasWritten, objectId }) => hasWritten && objectId !== service.id);
  const known = total(older, 'requests') >= countMin ? older : tasks.older === 0 && isAlone ? lately : [];
  const mayBeCured = tasks.older === 0 && recent.find(({ errors }) => errors > 0)?.isBesideOutage;
  return {
    batches: current,
    reach: 1,
    fault:
      isBroken || (neverServed && wasClean && total(current, 'errors') > 1)
        ? 'errors'
        : hangs
          ? 'hangs'
          : undefined,
    olderServe: known.length === 0 ? undefined : !mayBeCured && serves(known),
  };
}

const serves = (batches: readonly Batch[]): boolean =>
  total(batches, 'errors') < shares.problem * total(batches, 'requests');

/**
 * The sites whose requests speak for a service without a route. There are none if the deployment changes anything else,
 * because the rest of it may cure the errors, or if the service has data and so may take any time to start.
 */
function sitesInFront(
  view: ClusterView,
  steps: readonly Step[],
  { id }: Readonly<Service>,
): Readonly<Service>[] {
  const others = steps.filter(({ objectId, stage }) => objectId !== id && stage !== 'prune');
  if (others.some(({ action, hasWritten }) => action !== 'keep' || hasWritten)) return [];
  const hasData = view
    .tasksOfService(id)
    .some((task) => isWriter(view, task) || task.status.container?.hasAnonymousVolumes);
  return hasData ? [] : servicesOf(view, others).filter((each) => isRouted(view, each));
}

function evidenceInFront(
  { view, nowMs, requests }: Input,
  sites: readonly Readonly<Service>[],
  { current, older }: Tasks,
  sinceMs = nowMs,
): Evidence {
  const reach = current / Math.max(1, current + older);
  const share = Math.max(shares.problem, shares.failure * reach);
  const all = sites.map((site): Evidence => {
    const counted = requests.of(view, site, nowMs);
    const recent = counted.recent.filter(({ atMs }) => atMs > sinceMs + roundMs);
    const isBroken = whyBroken(site, { ...counted, recent }, share) !== undefined && !hasRecovered(recent);
    const hangs = whyHanging(site, counted, recent, share) !== undefined;
    const { lately } = counted;
    return {
      batches: recent,
      reach,
      fault: isBroken ? 'errors' : hangs ? 'hangs' : undefined,
      olderServe: lately.length === 0 ? undefined : serves(lately),
    };
  });
  const usable = all.filter(({ olderServe }) => olderServe !== false);
  return (
    usable.find(({ fault }) => fault !== undefined) ?? {
      batches: usable.flatMap(({ batches }) => batches).sort((a, b) => b.atMs - a.atMs),
      reach,
      fault: undefined,
      olderServe: usable.length === 0 ? false : undefined,
    }
  );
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
