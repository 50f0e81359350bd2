/** The availability of a task's node, in the categories that the planners distinguish. */
import type { ClusterView, NodeId } from '#libs/model';

export type NodeAvailability = 'gone' | 'down' | 'drained' | 'usable';

export function nodeAvailability(view: ClusterView, nodeId: NodeId): NodeAvailability {
  const node = view.nodes.get(nodeId);
  if (node === undefined) return 'gone';
  if (node.status.state === 'down') return 'down';
  return node.spec.Availability === 'drain' || node.status.stopping !== undefined ? 'drained' : 'usable';
}
