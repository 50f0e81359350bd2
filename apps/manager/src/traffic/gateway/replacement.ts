/**
 * Distinguishes a planned gap between two tasks of a service from an outage. Gateways hold requests only during a
 * planned gap. Pure.
 */
import {
  isTerminal,
  isWanted,
  nanosecondsPerMillisecond,
  stopGracePeriodDefault,
  type ClusterView,
  type ServiceId,
  type Task,
} from '#libs/model';
import {
  dataMountsOf,
  heldData,
  holdOn,
  isHeldBy,
  lockHolding,
  moveHolding,
  promotions,
  volumeMoves,
} from '#libs/orchestrator';
import { mayBalanceTo } from '../../cluster/sessions/assignment-items.js';
import { isForJob } from '../../releases/deployments/deployment-table.js';

/**
 * For a service without endpoints, returns true if its last task was stopped by an update, a move or a promotion,
 * and the next task can start.
 */
export function isBeingReplaced(view: ClusterView, serviceId: ServiceId): boolean {
  const tasks = view.tasksOfService(serviceId);
  if (!tasks.some((task) => isSuccessor(task) && canStart(view, task))) return false;
  let last: Readonly<Task> | undefined;
  for (const task of tasks) if (hasRun(task) && task.version > (last?.version ?? -1)) last = task;
  // The last task may already have been pruned from a short task history.
  return last === undefined || wasStoppedOnPurpose(view, last);
}

/**
 * For a service without endpoints, returns the stop grace period of the old task that the next one waits for. Undefined
 * if no old task is running, or no next task is wanted.
 */
export function oldTaskGraceMs(view: ClusterView, serviceId: ServiceId): number | undefined {
  const tasks = view.tasksOfService(serviceId);
  const periods = tasks
    .filter((task) => !isWanted(task) && task.status.state === 'running' && wasStoppedOnPurpose(view, task))
    .map(({ revisionId }) => view.revisions.get(revisionId)?.taskTemplate.ContainerSpec?.StopGracePeriod)
    .map((grace = stopGracePeriodDefault) => grace / nanosecondsPerMillisecond);
  return periods.length > 0 && tasks.some(isWanted) ? Math.max(...periods) : undefined;
}

function isSuccessor(task: Readonly<Task>): boolean {
  // A global service has no slot numbers. Its task is created anew, not replaced, when its node comes back.
  const isOfReturnedNode = task.cause === 'scale' && task.slot === 0;
  const isPlanned = isOfReturnedNode || ['update', 'drain', 'rebalance'].includes(task.cause);
  return isWanted(task) && !isTerminal(task.status.state) && isPlanned;
}

function canStart(view: ClusterView, task: Readonly<Task>): boolean {
  // A task that is held for a restore or an import does not count, because those can take hours.
  const [lock, hold] = [lockHolding(view, task), holdOn(view, task)];
  if ((hold && !isForJob(view, hold)) || (lock && lock.operation !== 'promotion')) return false;
  if (lock !== undefined || hold !== undefined || isHandedOver(view, task)) return true;
  const { state, error } = task.status;
  if (state !== 'pending') return task.nodeId === undefined || mayBalanceTo(view.nodes.get(task.nodeId));
  // An update stops a task before its successor has a node only if that makes room for the successor.
  if (!error || task.cause === 'update' || moveHolding(view, task) !== undefined) return true;
  // The task can start if its hold or its volume's move has just ended, and the scheduler has not reconsidered it yet.
  if (error.includes(heldData)) return true;
  return [...volumeMoves.rows(view).all()].some(
    (move) =>
      move.version > task.version &&
      isHeldBy(view, task, { ...move, from: move.state === 'done' ? move.to : move.from }),
  );
}

/** True while the task's volumes move to their standby without a loss: for a drain, a shutdown or a user's request. */
function isHandedOver(view: ClusterView, task: Readonly<Task>): boolean {
  return [...promotions.rows(view).all()].some(
    ({ state, cause, volumes }) =>
      state === 'running' &&
      cause !== 'failover' &&
      dataMountsOf(view, task).some(({ localVolume = '' }) => volumes.includes(localVolume)),
  );
}

function hasRun({ status }: Readonly<Task>): boolean {
  return status.state === 'running' || status.state === 'failed' || status.container?.exitCode !== undefined;
}

function wasStoppedOnPurpose(view: ClusterView, { status, nodeId }: Readonly<Task>): boolean {
  return (
    status.state === 'shutdown' || (status.state === 'running' && mayBalanceTo(view.nodes.get(nodeId ?? '')))
  );
}
