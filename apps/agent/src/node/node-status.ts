/** Status of this node in its cluster, as the API shows it. */
export interface NodeStatus {
  /**
   * `pending` means joining or waiting for the cluster. `locked` means that the manager is waiting for `docker swarm
   * unlock`.
   */
  state: 'inactive' | 'pending' | 'active' | 'error' | 'locked';
  /** The reason for the state `error`. In other states, the reason why the node is not connected to its cluster. */
  error?: string;
  nodeId?: string;
  /** The address at which the cluster reaches this node. */
  address?: string;
  role?: 'manager' | 'worker';
  managers: { nodeId: string; address: string; enginePort?: number }[];
}

export interface NodeCounts {
  containers: number;
  running: number;
  paused: number;
  stopped: number;
  images: number;
}

/** The value of the `Swarm` header: `active/manager`, `pending`, ... */
export function swarmHeader(status: NodeStatus): string {
  return status.state === 'active' ? `active/${status.role ?? 'worker'}` : status.state;
}
