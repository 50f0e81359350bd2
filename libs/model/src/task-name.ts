import type { NodeId, TaskId } from './ids.js';

/**
 * Returns SwarmKit's task name, `web.3.<task id>`. A global service's tasks have no slot, so the node's ID takes its
 * place.
 */
export function taskNameOf(serviceName: string, task: { id: TaskId; slot: number; nodeId?: NodeId }): string {
  return `${serviceName}.${task.slot === 0 ? (task.nodeId ?? '') : task.slot}.${task.id}`;
}
