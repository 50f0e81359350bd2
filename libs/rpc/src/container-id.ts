import type { ContainerId, TaskId } from '#libs/model';
import { createHash } from 'node:crypto';

/**
 * Derives a task's container id from its task id. The agent and the leader both use this, so a restarted agent can find
 * a task's container, and the leader does not have to trust a node's report.
 */
export function containerIdOf(taskId: TaskId): ContainerId {
  return createHash('sha256').update(`task ${taskId}`).digest('hex') as ContainerId;
}
