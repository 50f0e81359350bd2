import type { ContainerId, TaskId } from '#libs/model';
import { createHash } from 'node:crypto';

/** Both ends of a session derive it: a restarted agent finds a task's container by it, and the leader need not trust a node's report. */
export function containerIdOf(taskId: TaskId): ContainerId {
  return createHash('sha256').update(`task ${taskId}`).digest('hex') as ContainerId;
}
