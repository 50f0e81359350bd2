/**
 * One planning pass over all services. Each planner below has one concern, and sees the decisions of the planners
 * before it. That is the only reason why their order matters: slots that are being removed are not updated first, and a
 * slot whose turn in a rollout has come does not restart its old version.
 */
import {
  type Change,
  type ClusterView,
  type RevisionId,
  type Service,
  type ServiceId,
  type ServiceSpec,
} from '#libs/model';
import { forgetRuns, planCron } from './cron/plan-cron.js';
import { haltIfCutShort } from './deployed-job.js';
import { planGlobal } from './global.js';
import { planHaltedService } from './halted-service.js';
import { planHandovers } from './handover.js';
import { isHalted, planHaltedJob, planJob } from './job.js';
import { planMoves } from './moves.js';
import type { OrchestrationPlan, Plan, PlanningInput } from './planning.js';
import { planOrphans, planReaping, planUnusedRevisions } from './reaper.js';
import { planReplicas } from './replicated.js';
import { planRestarts } from './restart.js';
import { leaveUntried, planRollout } from './rollouts/lifecycle.js';
import { wakeForUpdate } from './rollouts/wake.js';
import { planPromoted, planTrial } from './rollouts/trial.js';
import { ServiceBoard } from './service-board.js';
import { findDepartures, type Departure } from './single-writer.js';
import { planStartGates } from './start-gates.js';
import { StoppingWriters } from './stopping-writers.js';

type ServicePlanner = (board: ServiceBoard) => void;

const servicePlanners: readonly ServicePlanner[] = [
  (board) => (board.isGlobal ? planGlobal(board) : planReplicas(board)),
  planRollout,
  planRestarts,
  planMoves,
  planHandovers,
  planPromoted,
];

const jobPlanners: readonly ServicePlanner[] = [planJob, planRestarts, planRollout];
const haltedJobPlanners: readonly ServicePlanner[] = [planHaltedJob, planRollout];

/**
 * Returns all changes that are due now. An empty plan means that the tasks match the services. `services` lists the IDs
 * to plan in ascending order, including those of removed services. It defaults to all services.
 */
export function planOrchestration(
  input: PlanningInput,
  services: Iterable<ServiceId> = input.view.serviceIds(),
): OrchestrationPlan {
  const { view } = input;
  const planned = Array.from(services, (id) => ({ id, board: planTasks(input, id) }));
  // Decide which tasks may start only after all services are planned: a task may have to wait for a task that another
  // service stops in this pass.
  let found: Departure[] | undefined;
  const departures = (): Departure[] =>
    (found ??= findDepartures(
      view,
      (input.stoppingWriters ?? StoppingWriters.of(view)).tasks(view),
      planned.flatMap(({ board }) => (board === undefined ? [] : [board, ...board.runs])),
    ));
  const plan: OrchestrationPlan = { changes: [], wakes: new Map(), waiting: [] };
  for (const { id, board } of planned) {
    const part = board === undefined ? planOrphans(input, id) : finishPlan(board, departures);
    if (board === undefined) plan.changes.push(...forgetRuns(view, id));
    for (const change of part.changes) plan.changes.push(change);
    if (board?.waitsForOtherService) plan.waiting.push(id);
    if (part.wakeAtMs === undefined) continue;
    plan.wakes.set(id, part.wakeAtMs);
    plan.wakeAtMs = Math.min(plan.wakeAtMs ?? part.wakeAtMs, part.wakeAtMs);
  }
  return plan;
}

/** Decides which tasks of a service should exist. Undefined for a service that was removed. */
function planTasks(input: PlanningInput, id: ServiceId): ServiceBoard | undefined {
  const service = input.view.services.get(id);
  if (service === undefined) return undefined;
  const tasks = input.view.tasksOfService(id);
  const own = tasks.filter(({ run }) => run === undefined);
  const board = new ServiceBoard(input, service, own);
  if (planCron(board, tasks)) {
    leaveUntried(board);
    return board;
  }
  if (isHalted(service) && !board.isJob) {
    planHaltedService(board);
    return board;
  }
  wakeForUpdate(board);
  if (planTrial(board)) return board;
  haltIfCutShort(board);
  const planners = board.isJob
    ? isHalted(board.service)
      ? haltedJobPlanners
      : jobPlanners
    : servicePlanners;
  for (const plan of planners) if (!board.awaitsRevision) plan(board);
  return board;
}

function finishPlan(board: ServiceBoard, departures: () => readonly Departure[]): Plan {
  const { view } = board.input;
  const { id } = board.service;
  for (const each of [board, ...board.runs]) {
    planStartGates(each, departures);
    planReaping(each);
  }
  for (const run of board.runs) {
    board.write(run.changes());
    if (run.wakeAtMs !== undefined) board.wakeAt(run.wakeAtMs);
    board.waitsForOtherService ||= run.waitsForOtherService;
  }
  const changes = [
    ...restoredRevision(view, view.services.get(id)!),
    ...board.changes(),
    ...planUnusedRevisions(view, id),
  ];
  return { changes, wakeAtMs: board.wakeAtMs };
}

// Recreates a missing revision from the spec. A user's update may refer to one just as the reaper deletes it as unused.
function restoredRevision(view: ClusterView, { id, revisionId, spec }: Readonly<Service>): Plan['changes'] {
  if (view.revisions.get(revisionId) !== undefined) return [];
  return [revisionOf(revisionId, id, spec)];
}

/** The change that stores a spec's task template as a revision. */
export function revisionOf(id: RevisionId, serviceId: ServiceId, spec: ServiceSpec): Change {
  const [serviceName, serviceLabels, taskTemplate] = [spec.Name, spec.Labels ?? {}, spec.TaskTemplate];
  return {
    op: 'put',
    table: 'revisions',
    object: { id, serviceId, serviceName, serviceLabels, taskTemplate },
  };
}
