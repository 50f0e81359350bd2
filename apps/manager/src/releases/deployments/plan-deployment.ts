/**
 * Plans the leader's next action in a deployment. Each write shares a transaction with the record of its step, so a new
 * leader neither repeats nor skips a write. Pure.
 */
import { isEnxameError, type Change, type ClusterView, type IdSource } from '#libs/model';
import { isHalted, limits } from '#libs/orchestrator';
import { isDeepStrictEqual } from 'node:util';
import { accessOfToken } from '../../access/tokens/policy/token-policy.js';
import { rootAccess } from '../../api/routing/index.js';
import { whyRestoreIsLost } from '../../data/standbys/lost-restores.js';
import {
  areServicesDone,
  cancelSteps,
  hasStopped,
  judgeStep,
  settleSteps,
  startSteps,
} from './advance-steps.js';
import { whyNotUndone } from './automatic-undo.js';
import { causeNotes, leftoverNotes, unconfirmedParts } from './closing-notes.js';
import { withFailedRuns } from './cron-outcome.js';
import { finishCommand } from './data-undo.js';
import {
  deployments,
  lastRelease,
  type Deployment,
  type NewDeployment,
  type Step,
} from './deployment-table.js';
import { brokenService, notUp, unvisitedSince, withStartingState, type FinishInput } from './finish.js';
import { goBack } from './go-back.js';
import { planHolds } from './holds.js';
import { withDataNodes, withLeftDataWarning } from './left-data.js';
import { withCompletions } from './one-off-services.js';
import { removeParked } from './parked-services.js';
import { planUndo } from './plan-undo.js';
import { progressPatch } from './progress-patch.js';
import { withDisplacedWarning } from './replicas.js';
import { failureBeforePruning, routeFailure, type RouteFailure } from './route-outcome.js';
import { plainly } from './service-steps.js';
import { closed, hasFailed, isBusy } from './step-outcome.js';
import { obstacleOf, type Obstacle, type SuccessorImages } from './successors.js';
import { Transaction } from './transaction.js';
import { withRunningImages } from './unpinned-images.js';

/** When each wait of a deployment began. A new leader begins them again. */
export type Watches = ReadonlyMap<string, number>;

export interface DeploymentInput extends FinishInput {
  newId: IdSource;
  images?: Pick<SuccessorImages, 'pull'> | undefined;
}

/** Writes that change only the progress text are this far apart, for every 20 steps. */
const progressMs = 200;

type Fields = Partial<Omit<NewDeployment, 'id'>>;

/** The steps after a pass, and the deployment's state. */
type Result = Required<Pick<Fields, 'steps' | 'state'>> & Pick<Fields, 'reason'>;

interface Pass {
  input: DeploymentInput;
  deployment: Readonly<Deployment>;
  transaction: Transaction;
  /** True once the wait with this key has lasted for `ms`. A pass that does not ask ends the wait. */
  hasWaited(key: string, ms: number): boolean;
}

/** Yields while it plans an automatic undo, so that a large stack does not block the leader. */
export function* planDeployment(
  input: DeploymentInput,
  deployment: Readonly<Deployment>,
  earlier: Watches,
): Generator<void, { changes: Change[]; watches: Watches }> {
  const { token, role, stacks } = deployment.caller;
  const access = token ? accessOfToken({ ...token, role, stacks: stacks?.slice() }) : rootAccess();
  const transaction = new Transaction({ ...input, access, author: deployment.author });
  const watches = new Map<string, number>();
  const hasWaited = (key: string, ms: number): boolean => {
    watches.set(key, earlier.get(key) ?? input.nowMs);
    return input.nowMs - watches.get(key)! >= ms;
  };
  return { changes: yield* planPass({ input, deployment, transaction, hasWaited }), watches };
}

function* planPass(pass: Pass): Generator<void, Change[]> {
  const { input, deployment, transaction } = pass;
  const { data, steps, begunAtMs } = deployment;
  if (data !== undefined && data.state !== 'done') return awaitData(input.view, deployment);
  const obstacle = obstacleOf(input, deployment);
  if (obstacle !== undefined) return awaitSuccessor(pass, obstacle);
  // Skip the starting state after a restore, which has stopped the services.
  const begun =
    begunAtMs === undefined && data?.action !== 'restore' ? withStartingState(input, deployment) : steps;
  if (begun === undefined) return [];
  const result = advance(pass, begun);
  const fields: Fields = { ...result, ...closingFields(pass, result), begunAtMs: begunAtMs ?? input.nowMs };
  const holds = planHolds(transaction.view, { ...deployment, ...fields });
  const changes = [...transaction.changes, ...holds];
  if (result.state === 'failed' && deployment.onFailure === 'rollback')
    return [...changes, ...(yield* withUndo(pass, fields))];
  const isNews = changes.length > 0 || begunAtMs === undefined || differs(pass, result);
  return isNews ? [...changes, progressPatch(input.view, deployment, fields)] : [];
}

function differs({ input, deployment }: Pass, { state, steps }: Result): boolean {
  const isRecent = Math.abs(input.nowMs - deployment.updatedAtMs) < progressMs * Math.ceil(steps.length / 20);
  return (
    state !== deployment.state ||
    steps.some((step, at) => {
      const stored = deployment.steps[at]!;
      return step !== stored && !isDeepStrictEqual(stored, isRecent ? { ...step, text: stored.text } : step);
    })
  );
}

function advance(pass: Pass, stored: readonly Step[]): Result {
  const { deployment, transaction } = pass;
  const judged = stored.map((step) => judgeStep(transaction, deployment, step));
  // A transaction changes a service only once, so the rest waits for the next pass.
  if (transaction.changes.length > 0) return { state: 'running', steps: judged };
  if (deployment.cancel !== undefined) {
    const steps = cancelSteps(transaction, deployment, judged);
    return steps.some(isBusy)
      ? { state: 'running', steps }
      : { state: 'cancelled', reason: `cancelled by ${deployment.cancel.by}`, steps };
  }
  if (areServicesDone(judged) && !judged.some((step) => isBusy(step) || hasFailed(step)))
    return finish(pass, judged);
  const { steps, mayGoOn } = hasStopped(deployment, judged)
    ? { steps: judged, mayGoOn: false }
    : startSteps(transaction, deployment, judged, false);
  if (mayGoOn || steps.some(isBusy)) return { state: 'running', steps };
  const [first, ...others] = steps.filter(hasFailed);
  if (first !== undefined) {
    const more = others.length > 0 ? ` (and ${others.length} more)` : '';
    return { state: 'failed', reason: `${first.name}: ${first.text}${more}`, steps };
  }
  // A step that is still to come may give up a route, so until then only a missing gateway counts.
  const areRoutesFinal = !steps.some(({ state, keepsSites }) => state === 'queued' || keepsSites);
  const closedRoute =
    deployment.state === 'running'
      ? routeFailure(transaction.view, steps, ({ noGateway }) => areRoutesFinal || noGateway !== undefined)
      : undefined;
  return closedRoute ? awaitRoute(pass, steps, closedRoute) : { state: 'waiting', steps };
}

/** Judges the stack before the pruning and after it, because a service that is pruned may be all that still works. */
function finish(pass: Pass, judged: Step[]): Result {
  const { input, deployment, transaction } = pass;
  const { view } = input;
  const settled = settleSteps(transaction, deployment, judged);
  if (settled !== undefined) return { state: 'running', steps: settled };
  const isLast = judged.every(({ state }) => state === 'done');
  const isFirst = judged.every(({ stage, state }) => stage !== 'prune' || state === 'queued');
  // An undo prunes without the first check, because what it removes may be the cause of the trouble.
  if (isLast || (isFirst && deployment.kind === 'deploy')) {
    const closedRoute = (isLast ? routeFailure : failureBeforePruning)(view, judged);
    if (closedRoute !== undefined) return awaitRoute(pass, judged, closedRoute);
    // A route may have changed hands only just now, so its requests are counted for a moment.
    const isWatched = isLast && deployment.kind === 'deploy' && judged.some(({ takesRoute }) => takesRoute);
    if (isWatched && !pass.hasWaited('route', limits.confirmMs)) return { state: 'running', steps: judged };
    const broken = brokenService(input, deployment, judged);
    if (broken === 'pending') return { state: 'running', steps: judged };
    if (broken !== undefined) return failService(pass, judged, broken);
  }
  if (removesFailed(view, deployment, judged) && !pass.hasWaited('logs', limits.confirmMs))
    return { state: 'running', steps: judged };
  if (!isLast) return { state: 'running', steps: startSteps(transaction, deployment, judged, true).steps };
  if (judged.some(({ keepsNetworks }) => keepsNetworks)) return { state: 'running', steps: judged };
  const loss = whyRestoreIsLost(view, deployment);
  return loss === undefined
    ? { state: 'succeeded', steps: judged }
    : {
        state: 'failed',
        reason: `${loss}. To restore it again, run "${finishCommand(deployment)}"`,
        steps: judged,
      };
}

/** True if an automatic undo is about to remove the service that has failed, whose logs a client may still be reading. */
function removesFailed(
  view: ClusterView,
  { causedBy }: Readonly<Deployment>,
  steps: readonly Step[],
): boolean {
  const pruned = steps.flatMap(
    ({ state, objectId = '' }) => (state === 'queued' && view.services.get(objectId)) || [],
  );
  return causedBy !== undefined && pruned.some(isHalted);
}

function awaitRoute({ hasWaited }: Pass, steps: Step[], { reason, awaitsGateway }: RouteFailure): Result {
  return awaitsGateway && !hasWaited('gateway', limits.shortWaitMs)
    ? { state: 'running', steps }
    : { state: 'failed', reason, steps };
}

function failService(
  { deployment, transaction }: Pass,
  steps: Step[],
  { name, text }: { name: string; text: string },
): Result {
  const at = steps.findIndex((step) => step.stage === 'services' && step.name === name);
  if (at < 0) return { state: 'failed', reason: `${name}: ${text}`, steps };
  const failed = goBack(transaction, deployment, { ...steps[at]!, state: 'failed', text });
  return { state: 'running', steps: steps.with(at, failed) };
}

function closingFields({ input, deployment, transaction }: Pass, { state, steps }: Result): Fields {
  const { view, nowMs } = input;
  const { notes, kind } = deployment;
  if (state === 'running' || state === 'waiting') return {};
  if (state !== 'succeeded') {
    const causes = state === 'failed' ? causeNotes(view, deployment) : [];
    return { steps: steps.map(closed), notes: [...notes, ...causes, ...leftoverNotes(deployment, steps)] };
  }
  const warned = steps.map((step) =>
    withFailedRuns(view, withLeftDataWarning(view, deployment, withDisplacedWarning(view, step, nowMs))),
  );
  const down = notUp(input, deployment, steps);
  const unconfirmed = [
    ...unconfirmedParts(view, deployment, steps),
    ...unvisitedSince(view, deployment, steps),
  ];
  return {
    steps: kind === 'deploy' ? removeParked(transaction, warned) : warned,
    ...(unconfirmed.length > 0 && { unconfirmed }),
    content: withDataNodes(view, withRunningImages(view, withCompletions(view, deployment))),
    ...(down.length > 0 && { notUp: down }),
  };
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

function awaitSuccessor({ deployment, hasWaited }: Pass, { name, text, reason, waitMs }: Obstacle): Change[] {
  const steps = deployment.steps.map((step) => ({ ...step, text: step.name === name ? text : '' }));
  if (!hasWaited(`${name} ${text}`, waitMs))
    return isDeepStrictEqual(steps, deployment.steps) ? [] : [deployments.patch(deployment, { steps })];
  const ended = steps.map(
    (step): Step => (step.name === name ? { ...step, state: 'refused', text: reason! } : closed(step)),
  );
  return [deployments.patch(deployment, { state: 'failed', reason, steps: ended })];
}

/** Records the failure and starts its undo in one transaction, so that no other deployment can come between them. */
function* withUndo(
  { deployment, transaction: { context } }: Pass,
  fields: Fields,
): Generator<void, Change[]> {
  const { stack, number } = deployment;
  const without = (note: string): Change[] => [
    deployments.patch(deployment, { ...fields, notes: [...fields.notes!, note] }),
  ];
  const target = lastRelease(context.view, stack);
  if (target === undefined)
    return without('Nothing was undone, because no earlier deployment has succeeded.');
  const objection = whyNotUndone(context.view, { ...deployment, ...fields }, target);
  if (objection !== undefined) return without(`Nothing was undone, because ${objection}.`);
  const transaction = new Transaction(context);
  const notes = [...deployment.notes, ...causeNotes(context.view, deployment)];
  transaction.add([deployments.patch(deployment, { ...fields, notes, undoneBy: number + 1 })]);
  try {
    const { changes } = yield* planUndo(transaction.context, stack, { to: target.number, cause: deployment });
    return [...transaction.changes, ...changes];
  } catch (error) {
    if (!isEnxameError(error)) throw error;
    return without(`Cannot return to deployment ${target.number}: ${plainly(error)}`);
  }
}
