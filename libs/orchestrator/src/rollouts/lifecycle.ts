/**
 * Takes the latest rollout from its start to its outcome. Every pass reads from the store how far it is, so any leader can continue.
 *
 *   watching  ──► replacing ──► replaced     (succeeded, or failed with the failure action "continue")
 *      │              └───────► paused       (failed), or a rollback, which is a rollout of its own
 *      └── ends here if there was nothing to replace: a new service, a job, scaling
 */
import { isWanted, wantedReplicas, type Rollout } from '#libs/model';
import { isHalted } from '../job.js';
import type { ServiceBoard, Slot } from '../service-board.js';
import { checkTime } from './deadline.js';
import { end, failUpdate, failureOf } from './failure.js';
import { comparisonOf } from './request-counts.js';
import { wasVisited } from './release-requests.js';
import { awaitsRoute, judgeRequests } from './traffic-rule.js';
import { endingWithoutNode, nodesMeantFor } from './no-node.js';
import { resumeRescue } from './paused-rescue.js';
import { isChecked, type PortVerdict, judgePorts, watchPorts } from './ports.js';
import { adoptTasks, gatherEvidence, hasCrashedLate, hasFailedEarly, type Evidence } from './proof.js';
import {
  amended,
  appended,
  holdsEarlierPorts,
  isProven,
  latestRollout,
  rolloutRules,
  type Failure,
} from './record.js';
import { dirtySlots, replaceSlots } from './replace.js';
import { isScheduled } from '../cron/labels.js';
import { isAsleepWithUpdate } from './sleeping.js';
import { proofMsOf } from './uptime.js';

export function planRollout(board: ServiceBoard): void {
  if (!board.isJob) beginReplacing(board);
  const { state, stage, code } = latestRollout(board.service);
  if (state === 'running' && stage === 'replacing') return planReplacing(board);
  if (state === 'running') planWatching(board);
  else if (!isProven(board.service) && code !== 'requests') noteLateProof(board);
}

/** Ends a scheduled service's rollout as untried. It has tasks only during its runs, so nothing proves its version. */
export function leaveUntried(board: ServiceBoard): void {
  const { view } = board.input;
  const { updateStatus, rollout, traffic } = board.service;
  if (latestRollout(board.service).state === 'running') {
    const reason = isScheduled(view, board.service)
      ? 'the service runs only on a schedule'
      : 'the service has lost its schedule, and stays stopped';
    end(board, { state: 'untried', stage: 'watching', reason });
    board.patchService({ stableRevisionId: undefined });
  }
  if (updateStatus ?? rollout ?? traffic)
    board.patchService({ updateStatus: undefined, rollout: undefined, traffic: undefined });
}

function beginReplacing(board: ServiceBoard): void {
  const { service, input } = board;
  const { state, stage, kind, to } = latestRollout(service);
  // Unless it is a rescue, a paused rollout waits for the user's next change of the spec.
  if (stage === 'paused') return resumeRescue(board);
  if (stage === 'replacing' || (stage === 'replaced' && !board.isGlobal)) return;
  const dirty = dirtySlots(board);
  const replacing = { stage: 'replacing', replacingSinceMs: input.nowMs } as const;
  if (state === 'running') {
    const wakes = kind === 'update' && isAsleepWithUpdate(input.view, service);
    if (dirty.length > 0 || wakes || repeatsFailedUpdate(board))
      board.patchService(amended(service, replacing));
    return;
  }
  // The rollout has ended. Start a retry for slots that it left out, such as a global service's nodes that were paused
  // or down at the time.
  const wasLeftOut = ({ tasks }: Slot) => !tasks.some(({ revisionId }) => revisionId === to.revisionId);
  if (!dirty.some((slot) => stage === 'watching' || wasLeftOut(slot))) return;
  const rest = { kind: 'retry', to, author: 'enxame', startedAtMs: input.nowMs } as const;
  board.patchService(appended(service, { ...rest, ...replacing }));
}

/**
 * True if the latest rollout retries a failed update. It is then judged like that update, even if all tasks have
 * already been replaced.
 */
function repeatsFailedUpdate({ service }: ServiceBoard): boolean {
  const before = service.rollouts!.at(-2);
  const hadFailed = before?.state === 'failed' && before.replacingSinceMs !== undefined;
  return hadFailed && latestRollout(service).kind === 'retry' && wantedReplicas(service) !== 0;
}

function planReplacing(board: ServiceBoard): void {
  if (wantedReplicas(board.service) === 0)
    return end(board, endingWithoutReplicas(latestRollout(board.service)));
  adoptTasks(board);
  const rules = rolloutRules(board.service);
  const evidence = gatherEvidence(board);
  // Only failures of the rollout's own tasks stop it early. A replica that died before it makes it fail at the end.
  const crashed = evidence.failed.filter(
    (task) => hasFailedEarly(board, task, proofMsOf(rules)) || hasCrashedLate(board, task),
  );
  const total = evidence.proven + evidence.waiting + evidence.failed.length;
  const stops = rules.failureAction !== 'continue' && crashed.length / total > rules.maxFailureRatio;
  // Judge the ports without waiting for a restart, because the task that crashed may never have listened.
  const isTried = isComplete(evidence) || (evidence.restarted > 0 && evidence.waiting === evidence.restarted);
  const hasRun = isTried && !evidence.hasFailed && dirtySlots(board).length === 0;
  const ports = stops ? undefined : judgePorts(board, hasRun ? 'end' : 'during');
  const closed = ports?.is === 'failed' ? ports : undefined;
  if (closed?.action === 'record')
    return end(board, { state: 'failed', stage: 'replaced', ...closed.failure });
  const failure = stops
    ? failureOf(crashed.at(-1)!)
    : (closed?.failure ?? stoppingErrors(board) ?? checkTime(board));
  if (failure !== undefined) {
    failUpdate(board, failure, closed?.action === 'rollback');
    // The rollback starts in this pass, before the restart planner brings the failed version back.
    if (latestRollout(board.service).state === 'running' && !board.awaitsRevision) planReplacing(board);
    return;
  }
  if (ports?.is === 'waiting') return;
  // After a late crash, the remaining old tasks stay until its restart shows whether that was chance.
  const isInDoubt = evidence.restarted > 0 && rules.failureAction !== 'continue';
  replaceSlots(board, rules, isInDoubt);
  if (evidence.waiting > 0 || dirtySlots(board).length > 0) return;
  if (evidence.hasFailed)
    end(board, { state: 'failed', stage: 'replaced', ...failureOf(evidence.failed.at(-1)!) });
  else if (hasRun && ports?.is === 'open') endProven(board, ports, 'replaced');
  else if (!isComplete(evidence) && hasNoNode(board))
    end(board, {
      ...endingWithoutNode(board.service),
      stage: latestRollout(board.service).kind === 'rollback' ? 'replaced' : 'watching',
    });
}

/** An update by hand goes on despite failed requests, as in Swarm, unless its failure action is `rollback`. */
function stoppingErrors(board: ServiceBoard): Failure | undefined {
  const { failureAction } = rolloutRules(board.service);
  const stops = latestRollout(board.service).isDeployed
    ? failureAction !== 'continue'
    : failureAction === 'rollback';
  return stops ? judgeRequests(board, 'during') : undefined;
}

/** Ends a rollout whose tasks and ports are proven, with the verdict of its requests. */
function endProven(
  board: ServiceBoard,
  { unconfirmed, servedPorts }: Extract<PortVerdict, { is: 'open' }>,
  stage: Rollout['stage'],
): void {
  const failure = judgeRequests(board, 'end');
  const { kind } = latestRollout(board.service);
  if (failure && kind !== 'create' && rolloutRules(board.service).failureAction === 'rollback')
    return failUpdate(board, failure);
  if (failure) return end(board, { ...failure, state: 'failed', stage });
  if (awaitsRoute(board)) return;
  end(board, { state: 'succeeded', stage, unconfirmed, servedPorts, evidence: evidenceOf(board) });
}

function evidenceOf(board: ServiceBoard): Rollout['evidence'] {
  const { input, service } = board;
  if (board.isJob) return undefined;
  if (isChecked(board)) return 'checked';
  const { requests, errors } = comparisonOf(input.view, service).new;
  return requests > errors || wasVisited(input.view, service) ? 'visited' : 'ran';
}

function endingWithoutReplicas({ kind }: Readonly<Rollout>): Partial<Rollout> {
  return kind === 'rollback'
    ? { state: 'untried', stage: 'replaced', reason: 'the service has 0 replicas' }
    : { state: 'failed', stage: 'watching', reason: 'scaling to 0 before the new version was proven' };
}

/**
 * Plans a rollout that has no old tasks to replace. A failure changes only the rollout's record, unless the change has
 * sent clients to a closed port.
 */
function planWatching(board: ServiceBoard): void {
  const { service } = board;
  if ((wantedReplicas(service) ?? service.spec.Mode?.ReplicatedJob?.TotalCompletions) === 0)
    return end(board, { state: 'untried', reason: 'the service has 0 replicas' });
  if (!board.isJob) adoptTasks(board);
  const evidence = gatherEvidence(board);
  const failure = evidence.hasFailed ? failureOf(evidence.failed.at(-1)!) : checkTime(board);
  if (failure !== undefined) end(board, { state: 'failed', ...failure });
  else if (isHalted(service) && evidence.waiting === 0 && !hasCompletedRun(board, evidence))
    end(board, { state: 'failed', reason: 'the job could not go on, and its deployment stopped it' });
  else if (evidence.waiting === 0 && !isComplete(evidence) && hasNoNode(board))
    end(board, endingWithoutNode(service));
  else if (isComplete(evidence) || holdsEarlierPorts(service)) planWatchedPorts(board, isComplete(evidence));
  else watchPorts(board);
}

function planWatchedPorts(board: ServiceBoard, hasRun: boolean): void {
  const ports = judgePorts(board, 'end');
  if (ports.is === 'failed') {
    if (ports.action === 'rollback') failUpdate(board, ports.failure, true);
    else end(board, { state: 'failed', ...ports.failure });
  } else if (ports.is === 'open') {
    if (hasRun) endProven(board, ports, 'watching');
    const { state, stage, arePortsChecked } = latestRollout(board.service);
    const isServed = board.tasks().some((task) => isWanted(task) && board.isRunning(task));
    if (state === 'running' && stage === 'watching' && !arePortsChecked && isServed)
      board.patchService(amended(board.service, { arePortsChecked: true }));
  }
}

/**
 * True if enough tasks of the job's run have completed. Compares with the spec, because a halted job creates no more
 * tasks, so the missing ones have no slots.
 */
function hasCompletedRun({ input, service }: ServiceBoard, { proven }: Evidence): boolean {
  const { MaxConcurrent = 1, TotalCompletions = MaxConcurrent } = service.spec.Mode?.ReplicatedJob ?? {};
  return (
    proven >= (service.spec.Mode?.GlobalJob ? nodesMeantFor(input.view, service).length : TotalCompletions)
  );
}

function hasNoNode({ isGlobal, input, service }: ServiceBoard): boolean {
  return isGlobal && nodesMeantFor(input.view, service).length === 0;
}

/**
 * A version that was untried, or that failed (say, while its database was down), becomes the stable version once all
 * its replicas are proven.
 */
function noteLateProof(board: ServiceBoard): void {
  const evidence = gatherEvidence(board);
  if (isComplete(evidence) && evidence.failed.length === 0 && judgePorts(board, 'end').is === 'open')
    board.patchService({ stableRevisionId: board.service.revisionId });
}

function isComplete({ proven, waiting }: Evidence): boolean {
  return proven > 0 && waiting === 0;
}
