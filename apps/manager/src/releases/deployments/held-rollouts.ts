/**
 * Keeps a rollout from replacing tasks that serve with tasks whose requests fail. The step's warning is the hold, so it
 * outlasts a leader. Pure.
 */
import { isWanted, type Service } from '#libs/model';
import { latestRollout, rolloutRules } from '#libs/orchestrator';
import { holdWarning, type Step } from './deployment-table.js';
import type { Verdict } from './judge-service.js';
import type { RequestInput } from './request-outcome.js';
import { countMin, hasSuccess, shares, total, whyBroken } from './request-shares.js';
import { servicesOf } from './route-outcome.js';
import { servedBefore } from './served-before.js';

/** A gateway avoids at most half of a service's tasks. With more that fail, visitors see errors for as long as the hold lasts. */
const exposedMsMax = 10_000;

export interface Hold {
  step: Step;
  /** Replaces the verdict of the step's rollout while that is held. */
  verdict?: Verdict;
}

export function holdOf(input: RequestInput, step: Step): Hold {
  const { view, nowMs, requests, isUndo } = input;
  const [service] = step.hasWritten && !step.isJob ? servicesOf(view, [step]) : [];
  if (service === undefined || requests === undefined) return { step };
  const { id, state, stage } = latestRollout(view, service);
  // A rollout that has failed by the hold keeps the warning, as its explanation.
  if (id !== step.rolloutId) return { step };
  const { warnings = [] } = step;
  const wasHeld = warnings.includes(holdWarning);
  const { current, older, before } = requests.of(view, service, nowMs);
  const fault = whyBroken(service, { recent: current, before }, isUndo);
  const isOlderKnown = total(older, 'requests') >= countMin;
  const olderServe = isOlderKnown
    ? total(older, 'errors') < shares.problem * total(older, 'requests')
    : wasHeld;
  const running = runningTasksOf(input, service);
  // Canary and blue-green rollouts compare their versions themselves.
  const canHold =
    state === 'running' &&
    stage === 'replacing' &&
    running.older > 0 &&
    service.rollout === undefined &&
    rolloutRules(service).failureAction !== 'continue';
  // An undo with nothing to return to must arrive.
  const mayGiveUp = !isUndo || servedBefore(view, service) !== undefined;
  const isHeld =
    canHold && mayGiveUp && olderServe && (fault !== undefined || (wasHeld && !hasSuccess(current)));
  if (!isHeld)
    return { step: wasHeld ? { ...step, warnings: warnings.filter((each) => each !== holdWarning) } : step };
  return {
    step: wasHeld ? step : { ...step, warnings: [...warnings, holdWarning] },
    verdict: {
      state: 'running',
      text: 'requests to its new tasks fail, and those to the old ones do not',
      isBlocked: true,
      ...(running.current > running.older && { blockedMsMax: exposedMsMax }),
    },
  };
}

function runningTasksOf(
  { view }: RequestInput,
  service: Readonly<Service>,
): { current: number; older: number } {
  const running = view
    .tasksOfService(service.id)
    .filter((task) => isWanted(task) && task.status.state === 'running');
  const current = running.filter(({ revisionId }) => revisionId === service.revisionId).length;
  return { current, older: running.length - current };
}
