/** Events are not stored in the Raft log. */
import type { NodeId } from './ids.js';

/** One line of `docker events`. `timeNano` is in nanoseconds since the epoch. */
export interface ClusterEvent {
  /**
   * Docker's type, such as `service`, `secret`, `container` or `daemon`, or the type that a feature's table declares.
   */
  Type: string;
  Action: string;
  Actor: { ID: string; Attributes: Record<string, string> };
  scope: 'swarm' | 'local';
  time: number;
  timeNano: number;
  /** The node it happened on, for events with the scope `local`. Absent if that node is not in a cluster. */
  nodeId?: NodeId;
}

/** In a manager's state directory: its copy of the cluster's history. */
export const eventsDirectory = 'events';
