/** Events are not stored in the Raft log. */
import type { NodeId } from './ids.js';

/** One line of `docker events`. `timeNano` is in nanoseconds since the epoch. */
export interface ClusterEvent {
  /** `service`, `node`, `task`, `container`, `image`, `network`, `volume`, `daemon`. */
  Type: string;
  Action: string;
  Actor: { ID: string; Attributes: Record<string, string> };
  scope: 'swarm' | 'local';
  time: number;
  timeNano: number;
  /** The node it happened on, for events of containers and images. */
  nodeId?: NodeId;
}

/** In a manager's state directory: its copy of the cluster's history. */
export const eventsDirectory = 'events';
