/** A node's effective role during a promotion or demotion. Pure. */
import type { ClusterView, Node } from '#libs/model';
import type { ManagerRoster } from '#libs/pki';

/**
 * A demoted manager stays a manager until it has left the Raft group. A promoted node counts as a manager at once,
 * because it needs a manager certificate to join the group.
 */
export function roleOf(node: Readonly<Pick<Node, 'spec' | 'manager'>>): 'manager' | 'worker' {
  return node.manager === undefined ? node.spec.Role : 'manager';
}

/** Scans all nodes, because a node that is being promoted is not in the index of managers yet. */
export function rosterOf(view: Pick<ClusterView, 'nodes' | 'cluster'>): ManagerRoster {
  const managerIds: string[] = [];
  for (const node of view.nodes.all()) if (roleOf(node) === 'manager') managerIds.push(node.id);
  return { managerIds, demotedAtMs: view.cluster?.demotedAtMs ?? {} };
}

export interface ManagerPeer {
  nodeId: string;
  address: string;
  /** The engine port of the manager's node, or 0 if it is not known yet. */
  enginePort: number;
}

/** Returns all managers of the cluster, ordered by node ID. */
export function managersOf(view: Pick<ClusterView, 'managers'>): ManagerPeer[] {
  const managers: ManagerPeer[] = [];
  for (const node of view.managers()) {
    if (node.manager !== undefined) {
      const { address } = node.manager;
      managers.push({ nodeId: node.id, address, enginePort: node.status.enginePort ?? 0 });
    }
  }
  return managers;
}
