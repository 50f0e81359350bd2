/**
 * Plans the leader's next action in a deployment. Each write shares a transaction with the record of its step, so a new
 * leader neither repeats nor skips a write. Pure.
 */
import { isEnxameError, type Change, type ClusterView, type IdSource } from '#libs/model';
import { findRollout } from '#libs/orchestrator';
import { isDeepStrictEqual } from 'node:util';
import { rootAccess } from '../../api/routing/index.js';
import { accessOfToken } from '../../access/tokens/policy/token-policy.js';
import { whyRestoreIsLost } from '../../data/standbys/lost-restores.js';
import { whyNotUndone } from './automatic-undo.js';
import type { BackEndChecks } from './back-end-checks.js';
import { withFailedRuns } from './cron-outcome.js';
import { finishCommand } from './data-undo.js';
import {
  deployments,
  historyOf,
  holdWarning,
  trialNote,
  type Deployment,
  type Step,
} from './deployment-table.js';
import { refuteVersions, type TrafficFault } from './failed-versions.js';
import { crashesJudgedUntil, failedIfStopped, withDisplacedWarning } from './final-verdict.js';
import { holdOf, withTrial } from './held-rollouts.js';
import { withUsualVisits } from './usual-visits.js';
import { closed } from './history.js';
import { planHolds } from './holds.js';
import { hasCompletedTask, isRunningJob, judgeService, mayRunAgain } from './judge-service.js';
import { killedBackEndNotes } from './killed-back-ends.js';
import { withDataNodes, withLeftDataWarning } from './left-data.js';
import { leaveOldNetworks, nextToLeave } from './kept-networks.js';
import { takesUndoBack } from './late-undo-failure.js';
import { leftOutNotes, lostNodeNotes, skippedOutage, skippedServices } from './left-out-services.js';
import {
  failureBeforePromotion,
  isBeforeLast,
  judgeBothVersions,
  leftBehindNotes,
  troubleWhileWaiting,
  unpromotedNotes,
} from './live-site.js';
import { hasReturned, judgeReturn, returnToOldMode, stuckReturn } from './mode-change.js';
import { withLostWork } from './lost-jobs.js';
import { withCompletions } from './one-off-services.js';
import { removeParked } from './parked-services.js';
import { endPausedUpdate } from './paused-update.js';
import { planUndo } from './plan-undo.js';
import {
  answerFailure,
  brokenRecord,
  withAnswer,
  withEarlierAnswers,
  type RootAnswers,
} from './root-answers.js';
import {
  requestFailure,
  uncountedRequests,
  withErrorWarning,
  withFailingWarning,
  type Requests,
} from './request-outcome.js';
import { failureBeforePruning, routeFailure, type RouteFailure } from './route-outcome.js';
import { withInterruptionWarning, withRerunWarning } from './run-warnings.js';
import { plainly } from './service-steps.js';
import { prunedOwners } from './site-handover.js';
import { awaitedBy, hasFailed, isUnderWay, isUsable, jobWait } from './step-waits.js';
import {
  checkAgain,
  dropOldSites,
  haltJob,
  reopened,
  startStep,
  stopAwaitedJob,
  stopIfGivenUp,
  withdraw,
} from './step-writes.js';
import {
  handoverNote,
  mayUndoHandovers,
  reclaimPorts,
  strandedHandovers,
  unclaimedPorts,
} from './stranded-handovers.js';
import { obstacleOf, type Obstacle, type SuccessorImages } from './successors.js';
import { takeBack } from './take-back.js';
import { hasLostPorts, returnPorts } from './taken-ports.js';
import { Transaction } from './transaction.js';
import { tryUndoAgain } from './undo-retries.js';
import { withRunningImages } from './unpinned-images.js';
import { unvisitedNotes } from './unvisited-sites.js';
import { withoutNeedlessWaits, withUrgency } from './urgent-rollouts.js';

/** When each wait of a deployment began. Kept only in the current leader's memory. */
export type Watches = ReadonlyMap<string, number>;

export interface DeploymentInput {
  view: ClusterView;
  nowMs: number;
  newId: IdSource;
  requests?: Requests;
  backEnds?: Pick<BackEndChecks, 'judge'>;
  answers?: Pick<RootAnswers, 'of'> | undefined;
  images?: Pick<SuccessorImages, 'pull'> | undefined;
}

const blockedMsUsual = 60_000;
/** The minimum interval between writes that change only the progress text. */
const progressMs = 200;
/** How long an automatic undo leaves a failed service in place, so that clients can still read why it failed. */
const logsKeptMs = 5_000;
/** The leader's allocator releases a port a moment after its service has given it up. */
const portReleaseMs = 2_000;
/** The key in `Watches` for the wait for a gateway. */
const routesKey = 'routes';
/** The same for the first answers to `GET /`. A server that hangs must not hold up its repair. */
const answersKey = 'answers';
const answersMsMax = 1_000;

type Fields = Partial<
  Pick<
    Deployment,
    'steps' | 'state' | 'reason' | 'notes' | 'undoneBy' | 'data' | 'content' | 'begunAtMs' | 'foundFailing'
  >
>;

export function planDeployment(
  given: DeploymentInput,
  deployment: Readonly<Deployment>,
  earlier: Watches,
): { changes: Change[]; watches: Watches } {
  const isUndo = deployment.kind === 'undo';
  const input = { ...given, isUndo, isRescue: isUndo && hasNoWayBack(given.view, deployment) };
  if (deployment.data !== undefined && deployment.data.state !== 'done')
    return { changes: awaitData(input.view, deployment), watches: earlier };
  const obstacle = obstacleOf(input, deployment);
  if (obstacle !== undefined) return awaitSuccessor(input, deployment, obstacle, earlier);
  const askedAtMs = earlier.get(answersKey) ?? input.nowMs;
  const begun = withEarlierAnswers(input, deployment, input.nowMs - askedAtMs >= answersMsMax);
  if (begun === undefined) return { changes: [], watches: new Map([...earlier, [answersKey, askedAtMs]]) };
  const { token, role, stacks } = deployment.caller;
  const access = token ? accessOfToken({ ...token, role, stacks: stacks?.slice() }) : rootAccess();
  const transaction = new Transaction({ ...input, access, author: deployment.author });
  const watches = new Map<string, number>();
  const watched = begun.map((stored) => {
    if (!isWatched(stored)) return withoutNeedlessWaits(input, deployment, stored);
    const startKey = `${stored.rolloutId} started`;
    const { step, verdict: held, isOnTrial, sinceMs } = holdOf(input, stored, earlier.get(startKey));
    if (sinceMs !== undefined) watches.set(startKey, sinceMs);
    const {
      isBlocked,
      blockedMsMax = blockedMsUsual,
      ...verdict
    } = held ??
    judgeBothVersions(input, step) ??
    (hasReturned(step) ? judgeReturn : judgeService)(input.view, step);
    // Restart the timer whenever another service comes up, because the tasks may have been waiting for it.
    const key = `${step.objectId} ${countArrived(deployment.steps)}`;
    if (isBlocked) watches.set(key, earlier.get(key) ?? input.nowMs);
    const isOverdue = input.nowMs - (watches.get(key) ?? input.nowMs) >= blockedMsMax;
    return withRerunWarning(input.view, {
      ...withInterruptionWarning(input.view, step),
      ...verdict,
      ...(isOnTrial && !isOverdue && { text: verdict.text + trialNote }),
      ...(verdict.state === 'done' && { doneAtIndex: crashesJudgedUntil(input.view, step) }),
      ...(step.withheldSites &&
        verdict.state === 'done' &&
        findRollout(input.view, step.rolloutId ?? '')?.state === 'succeeded' && { withheldSites: [] }),
      ...(isOverdue && (hasReturned(step) ? stuckReturn(step) : { state: 'failing' })),
    });
  });
  const judged = watched
    .map((step) =>
      withUsualVisits(input.view, (each) => input.requests?.of(input.view, each, input.nowMs), step),
    )
    .map((step) =>
      withFailingWarning(input, withLostWork(input.view, failedIfStopped(input.view, deployment, step))),
    )
    .map((step) => (deployment.state === 'running' ? withAnswer(input, step) : step));
  // A missing gateway is not the fault of any service.
  const trafficFault: TrafficFault = (step) => {
    const fault =
      routeFailure(input.view, [step], ({ noGateway }) => !noGateway) ??
      requestFailure(input, [step]) ??
      answerFailure(input, [step]);
    return fault?.isDoubt ? undefined : fault?.reason;
  };
  const requestDoubt = (current: readonly Step[]): RouteFailure | undefined =>
    requestFailure(input, [...current, ...skippedServices(input, deployment)], earlier.get(routesKey)) ??
    uncountedRequests(
      input,
      isUndo ? current : [...current, ...skippedServices(input, deployment)],
      earlier.get(routesKey),
    ) ??
    answerFailure(
      { ...input, sinceMs: earlier.get(routesKey) ?? input.nowMs },
      isUndo ? [...current, ...skippedServices(input, deployment)] : current,
    );
  const unanswered =
    isAboutToPrune(deployment, judged) || isAboutToDropLast(deployment, judged)
      ? requestDoubt(judged)
      : undefined;
  const advanced = deployment.cancel
    ? cancel(transaction, deployment, judged, trafficFault)
    : unanswered
      ? judged
      : advance(transaction, deployment, judged)
          .map((step, at) =>
            step.hasWritten && !judged[at]!.hasWritten ? withTrial(input, transaction.view, step) : step,
          )
          .map((step, at) =>
            step.rolloutId === judged[at]!.rolloutId
              ? step
              : withUrgency(input, transaction.view, deployment, step),
          );
  const mayRetry = input.isRescue && deployment.cancel === undefined;
  const steps =
    transaction.changes.length > 0
      ? advanced
      : advanced.map(
          (step) =>
            (mayRetry ? tryUndoAgain(transaction, deployment, advanced, step) : undefined) ??
            returnToOldMode(transaction, deployment, advanced, step) ??
            endPausedUpdate(transaction, deployment, advanced, step) ??
            stopIfGivenUp(transaction, advanced, step, deployment.cancel) ??
            returnPorts(transaction, step) ??
            step,
        );
  const stranded = (): ReturnType<typeof strandedHandovers> =>
    strandedHandovers(input.view, deployment, steps, trafficFault);
  let outcome = transaction.changes.length === 0 ? outcomeOf(deployment, steps, input.view) : {};
  const awaitsPorts =
    steps.some(hasLostPorts) ||
    (isUnsuccessful(outcome) && unclaimedPorts(input.view, stranded()).length > 0);
  if (awaitsPorts && Math.abs(input.nowMs - deployment.updatedAtMs) < portReleaseMs) outcome = {};
  const undoesHandovers = (): boolean => mayUndoHandovers(input.view, deployment, steps, stranded());
  const reclaimed =
    isUnsuccessful(outcome) && !undoesHandovers() ? reclaimPorts(transaction, stranded()) : undefined;
  if (reclaimed !== undefined) outcome = { notes: [...deployment.notes, reclaimed] };
  const failureBeforeWaiting = (): RouteFailure | undefined =>
    deployment.state === 'running' && steps.some(({ state }) => state === 'waiting')
      ? failureBeforePromotion(input, deployment, steps, earlier.get(routesKey))
      : failureBeforePruning(input.view, steps);
  const unreached =
    outcome.state === 'succeeded'
      ? (routeFailure(input.view, steps) ?? skippedOutage(input.view, deployment) ?? requestDoubt(steps))
      : outcome.state === 'waiting'
        ? failureBeforeWaiting()
        : unanswered;
  if (unreached !== undefined) {
    const sinceMs = earlier.get(routesKey) ?? input.nowMs;
    if (!unreached.isBeforeWait) watches.set(routesKey, sinceMs);
    const isOverdue = input.nowMs - sinceMs >= unreached.waitMs;
    outcome = isOverdue ? { state: 'failed', reason: unreached.reason, steps: steps.map(closed) } : {};
  }
  if (outcome.state === 'succeeded')
    outcome.steps = steps.map((step) =>
      withFailedRuns(
        input.view,
        withErrorWarning(
          input,
          withLeftDataWarning(input.view, deployment, withDisplacedWarning(input.view, step, input.nowMs)),
        ),
      ),
    );
  const goesOnWaiting = outcome.state === 'waiting' && deployment.state === 'waiting';
  const reason = goesOnWaiting ? troubleWhileWaiting(input, steps, deployment.reason) : undefined;
  const fields: Fields = { steps, state: 'running', reason, ...outcome };
  if (fields.state === 'succeeded' && !isUndo)
    fields.notes = [
      ...deployment.notes,
      ...leftOutNotes(input, deployment),
      ...unvisitedNotes(input, deployment, steps),
    ];
  if (fields.state === 'succeeded')
    fields.notes = [...(fields.notes ?? deployment.notes), ...killedBackEndNotes(input, steps)];
  // Once another step has failed, failing requests may be only its consequence.
  if (isUnsuccessful(fields))
    refuteVersions(transaction, deployment, steps, steps.some(hasFailed) ? () => undefined : trafficFault);
  if (fields.state === 'succeeded' && deployment.kind === 'deploy')
    fields.steps = removeParked(transaction, fields.steps!);

  const isSame = (shown: (step: Step) => unknown): boolean =>
    isDeepStrictEqual(deployment.steps.map(shown), steps.map(shown));
  const isRecent = Math.abs(input.nowMs - deployment.updatedAtMs) < progressMs;
  const holds = planHolds(transaction.view, { ...deployment, ...fields });
  if (
    fields.state === deployment.state &&
    reason === deployment.reason &&
    transaction.changes.length + holds.length === 0
  )
    if (isSame(({ state, text, warnings }) => [state, isRecent || text, warnings]))
      return { changes: [], watches };
  if (fields.state === 'failed')
    fields.notes = [...(fields.notes ?? deployment.notes), ...lostNodeNotes(input.view, deployment)];
  const whyNoUndo = unreached?.whyNoUndo ?? (unreached?.isDoubt ? 'the stack may work by now' : undefined);
  if (fields.state === 'failed' && whyNoUndo !== undefined) {
    if (deployment.onFailure === 'rollback')
      fields.notes = [...fields.notes!, `Nothing was undone, because ${whyNoUndo}.`];
  } else if (
    (fields.state === 'failed' &&
      (deployment.onFailure === 'rollback' || takesUndoBack(input, deployment, steps))) ||
    (isUnsuccessful(fields) && undoesHandovers())
  )
    return {
      changes: [...holds, ...withUndo(transaction, deployment, steps, fields, stranded().map(handoverNote))],
      watches,
    };
  if (isUnsuccessful(fields))
    fields.notes = [
      ...(fields.notes ?? deployment.notes),
      ...stranded().map(handoverNote),
      ...unpromotedNotes(steps),
      ...leftBehindNotes(deployment, steps),
    ];
  if (deployment.steps.every(({ state }) => state === 'queued')) {
    fields.begunAtMs = input.nowMs;
    fields.foundFailing = deployment.foundFailing ?? brokenRecord(input, deployment);
  }
  return { changes: [...transaction.changes, ...holds, deployments.patch(deployment, fields)], watches };
}

/** True for an undo that restores data, or that leaves a deployment which neither succeeded nor served. */
function hasNoWayBack(view: ClusterView, { stack, data, wayBack }: Readonly<Deployment>): boolean {
  if (wayBack !== undefined) return false;
  return data?.action === 'restore' || historyOf(view, stack).at(-2)?.state !== 'succeeded';
}

/** The `DataRunner` carries out the data step. This only ends the deployment if that step fails or is cancelled. */
function awaitData(view: ClusterView, deployment: Readonly<Deployment>): Change[] {
  const { cancel: request, data, steps } = deployment;
  if (data!.state === 'running' && request === undefined) return [];
  const fields: Fields =
    data!.state === 'failed'
      ? { state: 'failed', reason: data!.text }
      : {
          state: 'cancelled',
          reason: `cancelled by ${request!.by}`,
          data: { ...data!, state: 'cancelled', text: 'cancelled' },
        };
  const notes = deployment.notes.filter((note) => !data!.announcements?.includes(note));
  return [
    ...planHolds(view, { ...deployment, ...fields }),
    deployments.patch(deployment, { ...fields, notes, steps: steps.map(closed) }),
  ];
}

function awaitSuccessor(
  { nowMs }: DeploymentInput,
  deployment: Readonly<Deployment>,
  { name, text, reason, waitMs }: Obstacle,
  earlier: Watches,
): { changes: Change[]; watches: Watches } {
  const key = `${name} ${text}`;
  const watches = new Map([[key, earlier.get(key) ?? nowMs]]);
  const steps = deployment.steps.map((step) => ({ ...step, text: step.name === name ? text : '' }));
  const fields: Fields | undefined =
    nowMs - watches.get(key)! >= waitMs
      ? {
          state: 'failed',
          reason,
          steps: steps.map((step) =>
            step.name === name ? { ...step, state: 'refused', text: reason! } : closed(step),
          ),
        }
      : isDeepStrictEqual(steps, deployment.steps)
        ? undefined
        : { steps };
  return { changes: fields ? [deployments.patch(deployment, fields)] : [], watches };
}

/** What is pruned may be all that still works, so it stays while the new versions do not answer. */
function isAboutToPrune({ kind, cancel }: Readonly<Deployment>, steps: readonly Step[]): boolean {
  return (
    kind === 'deploy' &&
    cancel === undefined &&
    steps.some(({ stage }) => stage === 'prune') &&
    steps.every(({ stage, state }) => state === (stage === 'prune' ? 'queued' : 'done'))
  );
}

const isAboutToDropLast = ({ cancel }: Readonly<Deployment>, steps: readonly Step[]): boolean =>
  cancel === undefined &&
  steps.some(({ goesLast }) => goesLast) &&
  steps.every((step) => (step.goesLast ? step.state === 'queued' : !isBeforeLast(step)));

const isUnsuccessful = ({ state }: Fields): boolean => state === 'failed' || state === 'cancelled';
const isWatched = ({ state }: Step): boolean => ['running', 'ready', 'waiting', 'failing'].includes(state);
/** For `steps.every`: true for all steps once every service is up or waits for its promotion. */
const hasArrived = ({ stage, state }: Step): boolean =>
  stage === 'prune' || state === 'done' || state === 'waiting';

/** How many changed services have come up. */
function countArrived(steps: readonly Step[]): number {
  return steps.filter((step) => step.hasWritten && step.action !== 'remove' && isUsable(step)).length;
}

/**
 * Writes or removes at most one object per call, so that the next change is planned against the resulting state. One
 * call may start several checks.
 */
function advance(
  transaction: Transaction,
  deployment: Readonly<Deployment>,
  judged: readonly Step[],
): Step[] {
  const steps = [...judged];
  const arrived = countArrived(steps);
  const areAllUp = steps.every(({ stage, state }) => stage === 'prune' || state === 'done');
  const isHeld = (step: Step): boolean =>
    step.state === 'queued' && awaitedBy(deployment, step, steps, transaction.view).length > 0;
  if ((deployment.state === 'running' || areAllUp) && steps.every((step) => hasArrived(step) || isHeld(step)))
    for (const [index, step] of steps.entries()) {
      const open = reopened(transaction, deployment, step);
      if (open !== undefined) return steps.with(index, { ...open, arrivedBefore: arrived });
    }
  if (areAllUp && steps.some(({ keepsSites }) => keepsSites)) {
    // A route that is widened stays with its first owner, so a pruned one must go at the same moment.
    const owners = prunedOwners(transaction.view, deployment, steps);
    const switched = dropOldSites(transaction, deployment, steps);
    return switched.map((step, at) =>
      owners.includes(steps[at]!) && !switched.some(hasFailed)
        ? startStep(transaction, deployment, step)
        : step,
    );
  }
  const leaving = areAllUp ? nextToLeave(transaction.view, steps) : -1;
  if (leaving >= 0) return steps.with(leaving, leaveOldNetworks(transaction, deployment, steps[leaving]!));
  const isHalted = deployment.onFailure === 'rollback' && steps.some(hasFailed);
  for (const [index, step] of steps.entries()) {
    const mayWrite = !isHalted && steps.every((each, at) => each.hasWritten === judged[at]!.hasWritten);
    if (step.state === 'queued') {
      const awaited = awaitedBy(deployment, step, steps, transaction.view);
      if (awaited.length > 0) steps[index] = { ...step, text: `waiting for ${awaited.join(', ')}` };
      else if (isKeptForLogs(transaction.context, deployment, step))
        steps[index] = { ...step, text: 'waiting for its logs to be read' };
      else if (mayWrite)
        steps[index] = { ...startStep(transaction, { ...deployment, steps }, step), arrivedBefore: arrived };
      // Without `depends_on`, an application often crashes until its database is up.
    } else if (step.state === 'failing' && mayWrite && arrived > (step.arrivedBefore ?? 0))
      steps[index] = { ...checkAgain(transaction, step), arrivedBefore: arrived };
  }
  const isStuck = transaction.changes.length === 0 && !isUnderWay(deployment, steps, transaction.view);
  // Visitors see errors during a hold, so that does not wait for the other steps.
  const isUrgent = ({ warnings }: Step): boolean =>
    transaction.changes.length === 0 && warnings?.includes(holdWarning) === true;
  const failing = steps.findIndex((step) => step.state === 'failing' && (isStuck || isUrgent(step)));
  if (failing >= 0) steps[failing] = withdraw(transaction, deployment, steps[failing]!, 'failed');
  return steps;
}

function isKeptForLogs(
  { view, nowMs }: DeploymentInput,
  { stack, causedBy, createdAtMs }: Readonly<Deployment>,
  { stage, objectId }: Step,
): boolean {
  if (stage !== 'prune' || causedBy === undefined || Math.abs(nowMs - createdAtMs) >= logsKeptMs)
    return false;
  const cause = historyOf(view, stack).find(({ number }) => number === causedBy);
  return cause?.steps.some((step) => step.objectId === objectId && hasFailed(step)) ?? false;
}

function cancel(
  transaction: Transaction,
  deployment: Readonly<Deployment>,
  steps: readonly Step[],
  trafficFault: TrafficFault,
): Step[] {
  return steps.map((step) => {
    if (transaction.changes.length > 0) return step;
    const takenBack = takeBack(transaction, deployment, step, trafficFault);
    if (takenBack !== undefined) return takenBack;
    const waitsForJob =
      step.state === 'queued' && awaitedBy(deployment, step, steps, transaction.view)[0] === jobWait;
    if (waitsForJob && deployment.cancel?.stopsJobs) return stopAwaitedJob(transaction, step);
    if (!isWatched(step) || hasReturned(step)) return step;
    const job = transaction.view.services.get(step.objectId ?? '');
    if (isRunningJob(transaction.view, job) && !deployment.cancel?.stopsJobs)
      return {
        ...(step.state === 'failing' ? haltJob(transaction, step) : step),
        state: 'running',
        text: 'running; the deployment ends when this job does',
      };
    const hasRun = step.isJob && step.hasWritten && job && hasCompletedTask(transaction.view, job);
    // Leave the step open if the job has ended, because its rollout is about to report the outcome.
    if (
      hasRun &&
      step.state === 'running' &&
      !mayRunAgain(transaction.view, job) &&
      !deployment.cancel?.stopsJobs
    )
      return step;
    return withdraw(transaction, deployment, { ...step, text: 'cancelled' }, 'cancelled');
  });
}

function outcomeOf(deployment: Readonly<Deployment>, steps: readonly Step[], view: ClusterView): Fields {
  if (deployment.cancel !== undefined)
    return steps.some(isWatched)
      ? {}
      : { state: 'cancelled', reason: `cancelled by ${deployment.cancel.by}`, steps: steps.map(closed) };
  if (isUnderWay(deployment, steps, view) || steps.some(({ state }) => state === 'failing')) return {};
  const failed = steps.filter(hasFailed);
  if (failed.length > 0) {
    const reason =
      failed.map(({ name, text }) => `${name}: ${text}`)[0] +
      (failed.length > 1 ? ` (and ${failed.length - 1} more)` : '');
    const kept = steps.flatMap(({ name, keepsSites, state }) =>
      keepsSites && state === 'done' && deployment.onFailure === 'stop'
        ? `Service ${name} keeps its earlier routes.`
        : [],
    );
    return { state: 'failed', reason, steps: steps.map(closed), notes: [...deployment.notes, ...kept] };
  }
  if (steps.some(({ state }) => state !== 'done')) return { state: 'waiting' };
  const loss = whyRestoreIsLost(view, deployment);
  if (loss !== undefined)
    return { state: 'failed', reason: `${loss}. To restore it again, run "${finishCommand(deployment)}"` };
  return {
    state: 'succeeded',
    content: withDataNodes(view, withRunningImages(view, withCompletions(view, deployment))),
  };
}

/** The failure and its undo are one transaction, so no other deployment can come between them. */
function withUndo(
  { context, changes }: Transaction,
  deployment: Readonly<Deployment>,
  steps: readonly Step[],
  fields: Fields,
  notesWithout: readonly string[],
): Change[] {
  const ended = (more: Fields): Change => deployments.patch(deployment, { ...fields, ...more });
  const without = (note: string): Change[] => {
    // Paused updates were left to the undo. Without one, they are rolled back first, as with `stop`.
    const repair = new Transaction(context);
    const repaired = steps.map(
      (step) => endPausedUpdate(repair, { ...deployment, onFailure: 'stop' }, steps, step) ?? step,
    );
    return repair.changes.length > 0
      ? [...changes, ...repair.changes, deployments.patch(deployment, { steps: repaired, state: 'running' })]
      : [
          ...changes,
          ended({
            notes: [...deployment.notes, ...lostNodeNotes(context.view, deployment), note, ...notesWithout],
          }),
        ];
  };
  const { stack, number } = deployment;
  const to = historyOf(context.view, stack).findLast(({ state }) => state === 'succeeded')?.number;
  if (to === undefined) return without('Nothing was undone, because no earlier deployment has succeeded.');
  const objection = whyNotUndone(context, deployment, steps, to);
  if (objection !== undefined) return without(objection);
  const transaction = new Transaction(context);
  transaction.add([ended({ undoneBy: number + 1 })]);
  try {
    return [
      ...changes,
      ...transaction.changes,
      ...planUndo(transaction.context, stack, { to, cause: deployment }).changes,
    ];
  } catch (error) {
    if (!isEnxameError(error)) throw error;
    return without(`Cannot return to deployment ${to}: ${plainly(error)}`);
  }
}
