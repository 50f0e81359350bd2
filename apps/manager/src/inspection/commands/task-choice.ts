/** Chooses the task for a command, and detects runs that have lost their client. Pure. */
import { isTerminal, isWanted, type ClusterView, type ServiceId, type Task } from '#libs/model';

/** How long a client waits for a task that is not downloading its image. */
export const taskWaitMs = 60_000;
const abandonedAfterMs = taskWaitMs + 30_000;

/**
 * Returns the first healthy replica, so that consecutive commands reach the same task. With `mayBeStarting`, falls back
 * to a replica that has not passed its health check yet, which is when users need a shell most.
 */
export function chooseTask(
  view: ClusterView,
  serviceId: ServiceId,
  { mayBeStarting = false } = {},
): Readonly<Task> | undefined {
  const rank = (task: Readonly<Task>): number =>
    Number(view.nodes.get(task.nodeId ?? '')?.status.state !== 'ready') * 2 +
    Number(task.status.state !== 'running');
  return view
    .tasksOfService(serviceId)
    .filter((task) => isWanted(task) && task.status.container !== undefined)
    .filter(({ status: { state } }) => state === 'running' || (mayBeStarting && state === 'starting'))
    .sort((a, b) => rank(a) - rank(b) || a.slot - b.slot || a.createdAtMs - b.createdAtMs)[0];
}

export function isDownloading({ status }: Pick<Task, 'status'>): boolean {
  return status.state === 'preparing' && status.volumeFault === undefined;
}

export function isOver(task: Readonly<Task>): boolean {
  return !isWanted(task) || isTerminal(task.status.state);
}

/**
 * Returns true if a run has no client. A running task has one, because the node stops a run when its client
 * disconnects. A replacement task never gets one.
 */
export function isAbandoned(tasks: readonly Pick<Task, 'status' | 'updatedAtMs'>[], nowMs: number): boolean {
  const [task, replacement] = tasks;
  if (task === undefined) return false;
  if (replacement !== undefined || task.status.state === 'shutdown') return true;
  return (
    task.status.state !== 'running' && !isDownloading(task) && nowMs - task.updatedAtMs > abandonedAfterMs
  );
}
