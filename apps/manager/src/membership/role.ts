/** Actual role of a node while it is promoted or demoted. Pure. */
import type { ClusterView, Node } from '#libs/model';
import type { ManagerRoster } from '#libs/pki';

/** A manager stays one until it has left the Raft group; one that is to be joins the group as a certified manager. */
export function roleOf(node: Readonly<Pick<Node, 'spec' | 'manager'>>): 'manager' | 'worker' {
  return node.manager === undefined ? node.spec.Role : 'manager';
}

/** Reads every node: one that is being promoted is in no index yet. */
export function rosterOf(view: Pick<ClusterView, 'nodes' | 'cluster'>): ManagerRoster {
  const managerIds: string[] = [];
  for (const node of view.nodes.all()) if (roleOf(node) === 'manager') managerIds.push(node.id);
  return { managerIds, demotedAtMs: view.cluster?.demotedAtMs ?? {} };
}

export interface ManagerPeer {
  nodeId: string;
  address: string;
  /** Of its node; 0 while it is not known. */
  enginePort: number;
}

/** Every manager of the cluster, by node id. */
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
