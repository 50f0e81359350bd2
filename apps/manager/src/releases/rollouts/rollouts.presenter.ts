/** A service's rollout and history as the API shows them. Pure. */
import { rolloutKeyOf } from '#libs/gateway';
import {
  isUndecided,
  waitingForPorts,
  type ClusterView,
  type Rollout,
  type Service,
  type UpdateState,
} from '#libs/model';
import {
  comparisonOf,
  judge,
  latestRollout,
  rolloutsAround,
  rolloutSettings,
  rolloutWaitOf,
  runningTasksOf,
  serviceOfRollout,
  specHistory,
  TemplateComparison,
} from '#libs/orchestrator';
import type { Access } from '../../api/routing/index.js';
import type { HistoryDto, RolloutDto, RolloutRecordDto } from './rollouts.dto.js';
import { specDifferences } from './spec-differences.js';

const stateNames = {
  updating: 'in-progress',
  paused: 'paused',
  completed: 'completed',
  rollback_started: 'rolling-back',
  rollback_paused: 'paused',
  rollback_completed: 'rolled-back',
} as const satisfies Record<UpdateState, RolloutDto['state']>;

export function presentRollout(view: ClusterView, service: Readonly<Service>): RolloutDto {
  const { spec, updateStatus, revisionId } = service;
  const history = specHistory(view, service);
  const current = history.at(-1)!;
  const latest = latestRollout(service);
  const { state, message } = stateOf(service, latest);
  const failed = state === 'rolling-back' || state === 'rolled-back' ? history.at(-2) : undefined;
  const templates = new TemplateComparison(view);
  const running = runningTasksOf(view, service);
  const updated = running.filter((task) => templates.runsButForConstraints(task, revisionId));
  return {
    service: spec.Name,
    number: current.number,
    restores: current.restores,
    state,
    message,
    record: presentRecord(view, latest),
    strategy: rolloutSettings(spec).strategy,
    updatedTasks: updated.length,
    oldTasks: running.length - updated.length,
    startedAt: updateStatus && new Date(updateStatus.startedAtMs).toISOString(),
    steps: (failed ?? current).steps ?? [],
    ...progressOf(view, service),
  };
}

export function presentRecord(view: ClusterView, rollout: Readonly<Rollout>): RolloutRecordDto {
  const { id, kind, state, reason, failedTask, from, to, author, undoes, startedAtMs, endedAtMs } = rollout;
  const { owner, rollouts } = rolloutsAround(view, id)!;
  const open = state === 'running' ? view.services.get(serviceOfRollout(id)) : undefined;
  return {
    id,
    service: owner.Name,
    kind,
    state,
    reason,
    unconfirmed: rollout.unconfirmed,
    evidence: rollout.evidence,
    failedTask,
    waitsFor: open && rolloutWaitOf(view, open)?.awaits,
    from: from?.number,
    to: to.number,
    author,
    undoes,
    undoneBy: rollouts.find((other) => other.undoes === id)?.id,
    startedAt: new Date(startedAtMs).toISOString(),
    endedAt: endedAtMs === undefined ? undefined : new Date(endedAtMs).toISOString(),
  };
}

/** Maps every outcome to a state that clients of the previous release know, because they wait forever on any other. */
function stateOf(
  { updateStatus, rollout }: Readonly<Service>,
  { state: outcome, stage, reason, message: wait }: Readonly<Rollout>,
): Pick<RolloutDto, 'state' | 'message'> {
  if (outcome === 'failed' && stage !== 'paused')
    return { state: 'paused', message: `failed due to ${reason}` };
  if (updateStatus === undefined) {
    if (outcome === 'running')
      return {
        state: 'in-progress',
        message: wait?.startsWith(waitingForPorts)
          ? wait
          : 'waiting for the tasks to run for the monitor time',
      };
    return { state: 'completed', message: reason ?? 'up to date' };
  }
  const { state, message } = updateStatus;
  const isWaiting = state === 'updating' && rollout?.phase === 'waiting' && rollout.promotedBy === undefined;
  return { state: isWaiting ? 'waiting' : stateNames[state], message };
}

function progressOf(view: ClusterView, service: Readonly<Service>): Partial<RolloutDto> {
  const { rollout, traffic, spec, revisionId } = service;
  if (rollout?.revisionId !== revisionId || traffic === undefined) return {};
  const { percent } = traffic;
  const { maxErrors, stepTimeMs } = rolloutSettings(spec);
  const { waited = { ms: 0, atMs: rollout.sinceMs } } = rollout;
  const isCounting = rollout.phase === 'testing' || rollout.phase === 'waiting';
  return {
    strategy: rollout.strategy,
    percent,
    key: rolloutKeyOf(traffic.revisionId),
    steps: rollout.results,
    ...(isUndecided(rollout) && { undecided: true }),
    ...(isCounting && {
      currentStep: { percent, ...judge(comparisonOf(view, service), maxErrors, 'during') },
    }),
    ...(rollout.phase === 'testing' && {
      stepEndsAt: new Date(waited.atMs + stepTimeMs - waited.ms).toISOString(),
    }),
  };
}

export function presentHistory(access: Access, view: ClusterView, service: Readonly<Service>): HistoryDto {
  const history = specHistory(view, service);
  return {
    entries: history.map(({ number, atMs, author, outcome, reason, restores, spec, steps = [] }, at) => ({
      number,
      time: new Date(atMs).toISOString(),
      author,
      outcome,
      reason,
      restores,
      image: spec.TaskTemplate.ContainerSpec?.Image,
      differences: at === 0 ? [] : specDifferences(access, history[at - 1]!.spec, spec),
      steps,
    })),
  };
}
