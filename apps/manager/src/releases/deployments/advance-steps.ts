/** Advances a deployment's steps: copies the rollouts' outcomes, rolls back failures, and starts what is due. Pure. */
import { findRollout } from '#libs/orchestrator';
import type { Deployment, Step } from './deployment-table.js';
import { reopened } from './finish.js';
import { goBack } from './go-back.js';
import { judgeService } from './judge-service.js';
import { leaveOldNetworks, nextToLeave } from './kept-networks.js';
import { withLostWork } from './lost-jobs.js';
import { failedIfStopped } from './replicas.js';
import { withInterruptionWarning, withRerunWarning } from './run-warnings.js';
import { prunedOwners } from './site-handover.js';
import { hasFailed, isBusy } from './step-outcome.js';
import { progressOf, waitOf } from './step-waits.js';
import { dropOldSites, startStep, stopAwaitedJob } from './step-writes.js';
import type { Transaction } from './transaction.js';

/** One transaction starts services until it has this many changes, so that no pass blocks the leader for long. */
const changesPerPassMax = 60;

const isWatched = (step: Step): boolean => isBusy(step) || step.state === 'waiting';

export const areServicesDone = (steps: readonly Step[]): boolean =>
  steps.every(({ stage, state }) => stage === 'prune' || state === 'done');

/** After a failure nothing more starts, except on restored data, where every service must get its old version. */
export const hasStopped = ({ cancel, data }: Readonly<Deployment>, steps: readonly Step[]): boolean =>
  cancel !== undefined || (data?.action !== 'restore' && steps.some(hasFailed));

export function judgeStep(transaction: Transaction, deployment: Readonly<Deployment>, stored: Step): Step {
  const { view } = transaction;
  if (!isWatched(stored)) return withLostWork(view, stored);
  const judged = withRerunWarning(view, {
    ...withInterruptionWarning(view, stored),
    ...judgeService(view, stored),
  });
  if (judged.state === 'failed') return goBack(transaction, deployment, judged);
  if (judged.state !== 'done') return judged;
  const isProven = findRollout(view, stored.rolloutId ?? '')?.state === 'succeeded';
  return failedIfStopped(view, deployment, {
    ...withLostWork(view, judged),
    doneAtIndex: view.services.get(stored.objectId!)!.version,
    ...(stored.withheldSites && isProven && { withheldSites: [] }),
  });
}

export function cancelSteps(
  transaction: Transaction,
  deployment: Readonly<Deployment>,
  steps: readonly Step[],
): Step[] {
  const progress = progressOf(transaction.view, deployment, steps);
  return steps.map((step) => {
    if (step.state === 'queued' && deployment.cancel!.stopsJobs && waitOf(progress, step)?.kind === 'job')
      return stopAwaitedJob(transaction, step);
    if (!isWatched(step)) return step;
    // Let a service that is already rolling back finish that.
    if (step.failure !== undefined && !step.isJob) return { ...step, state: 'cancelled' };
    return goBack(transaction, deployment, { ...step, state: 'cancelled', text: 'cancelled' });
  });
}

/** Starts the steps that wait for nothing. `mayGoOn`: a step is left that will start by itself. */
export function startSteps(
  transaction: Transaction,
  deployment: Readonly<Deployment>,
  judged: readonly Step[],
  mayPrune: boolean,
): { steps: Step[]; mayGoOn: boolean } {
  const steps = [...judged];
  const progress = progressOf(transaction.view, deployment, steps);
  let mayGoOn = false;
  for (const [at, step] of steps.entries()) {
    if (step.state !== 'queued' || (step.stage === 'prune' && !mayPrune)) continue;
    if (transaction.changes.length >= changesPerPassMax) return { steps, mayGoOn: true };
    const wait = waitOf({ ...progress, view: transaction.view }, step);
    mayGoOn ||= wait?.kind !== 'step';
    if (wait !== undefined) {
      steps[at] = { ...step, text: `waiting for ${wait.text}` };
      continue;
    }
    steps[at] = startStep(transaction, { ...deployment, steps }, step);
    // Stop after a removal: the next step may need its port or data, which the leader's other loops must free first.
    if (step.action === 'remove' || hasFailed(steps[at]!)) break;
  }
  return { steps, mayGoOn };
}

/** Once every service is done: checks those again that need it, then ends the handovers. Undefined if nothing is left. */
export function settleSteps(
  transaction: Transaction,
  deployment: Readonly<Deployment>,
  steps: readonly Step[],
): Step[] | undefined {
  for (const [at, step] of steps.entries()) {
    const open = reopened(transaction, deployment, step);
    if (open !== undefined)
      return steps.with(at, open.state === 'failed' ? goBack(transaction, deployment, open) : open);
  }
  if (steps.some(({ keepsSites }) => keepsSites)) {
    // Prune a route's old owner in the same transaction, because a widened route stays with its first owner.
    const owners = prunedOwners(transaction.view, deployment, steps);
    const switched = dropOldSites(transaction, deployment, steps);
    return switched.map((step, at) =>
      owners.includes(steps[at]!) && !switched.some(hasFailed)
        ? startStep(transaction, deployment, step)
        : step,
    );
  }
  const leaving = nextToLeave(transaction.view, steps);
  return leaving < 0
    ? undefined
    : steps.with(leaving, leaveOldNetworks(transaction, deployment, steps[leaving]!));
}
