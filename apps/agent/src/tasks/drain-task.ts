/** Drains a task's container, with the connections that this node counts for it. */
import type { RevisionItem, TaskItem } from '#libs/model';
import type { ConnectionCount } from '#libs/network';
import { containerIdOf } from '#libs/rpc';
import type { TaskDependencies } from './dependencies.js';
import { drain } from './drain.js';
import { drainLimitsOf, isLastTask } from './drain-progress.js';

/** A connection that carried data within this time is in use. */
const connectionIdleMs = 1000;

/** `task` returns the latest assignment. */
export async function drainTask(
  deps: TaskDependencies,
  { task, revision, isOver }: { task(): TaskItem; revision: RevisionItem | undefined; isOver(): boolean },
): Promise<void> {
  const { runtime, serverSockets, balanceOf, steadyNowMs } = deps;
  const { id, serviceId, leftGateway } = task();
  if (!revision || !balanceOf(serviceId)) return;
  const container = () => runtime.get(containerIdOf(id));
  await drain({
    ...drainLimitsOf(revision, leftGateway),
    isLast: () => isLastTask(task(), balanceOf(serviceId)),
    isOver: () => isOver() || container()?.phase !== 'running',
    count: () => countConnections(deps, task()),
    sockets: async () => {
      const pid = container()?.pid;
      return pid === undefined ? [] : serverSockets(pid);
    },
    nowMs: steadyNowMs,
  });
}

async function countConnections(
  { network, log }: TaskDependencies,
  task: TaskItem,
): Promise<ConnectionCount> {
  try {
    const counts = await Promise.all(
      task.networks.map(({ address }) => network.countConnections(address, connectionIdleMs)),
    );
    return {
      active: counts.reduce((sum, { active }) => sum + active, 0),
      known: counts.reduce((sum, { known }) => sum + known, 0),
      direct: counts.flatMap(({ direct }) => direct),
    };
  } catch (error) {
    log(
      'warn',
      'cannot count the open connections of a task; stopping the task without waiting for them to close',
      { task: task.id, error },
    );
    return { active: 0, known: 0, direct: [] };
  }
}
