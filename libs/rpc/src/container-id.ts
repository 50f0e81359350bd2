import type { ContainerId, TaskId } from '#libs/model';
import { createHash } from 'node:crypto';

/**
 * Both ends of a session derive the container id from the task id. So a restarted agent can find a task's container,
 * and the leader does not have to trust a node's report.
 */
export function containerIdOf(taskId: TaskId): ContainerId {
  return createHash('sha256').update(`task ${taskId}`).digest('hex') as ContainerId;
}
