/**
 * Plans a root CA rotation: which nodes renew their certificates next, and whether the rotation is complete. All of its
 * state is in the store, so a new leader continues it. Pure.
 *
 * During the rotation, nodes trust the old root, and new certificates chain to it through a cross-signed certificate of
 * the new root. So all nodes can verify each other, in whatever order they renew. A node that is down blocks completion
 * until it returns or is removed, because its old certificate would no longer be trusted afterwards.
 */
import type { Cluster, HeldTls, Node, NodeId } from '#libs/model';
import { hasIssuer, wantedTls } from '#libs/pki';

export interface RotationView {
  cluster: Pick<Cluster, 'rootCa' | 'rootRotation'>;
  nodes: Iterable<Pick<Node, 'id' | 'manager' | 'tls' | 'managerTls'>>;
}

/** The same limit as SwarmKit's. It lets a large cluster's certificates be signed without stalling its managers. */
export const renewalsAtOnceMax = 30;
/** After this time, a node that has not renewed no longer counts against `renewalsAtOnceMax`. */
export const renewalTurnMsMax = 15_000;

/** True once no certificate in the cluster is issued by the old root. */
export function isRotationComplete({ cluster, nodes }: RotationView): boolean {
  if (cluster.rootRotation === undefined) return false;
  const wanted = wantedTls(cluster);
  for (const node of nodes) if (!holds(node, wanted)) return false;
  return true;
}

/**
 * Returns the connected nodes that should renew their certificates now. `connected` maps each node to the milliseconds
 * since it was asked to renew, or to undefined if it has not been asked.
 */
export function nextRenewals(
  view: RotationView,
  connected: ReadonlyMap<NodeId, number | undefined>,
): ReadonlySet<NodeId> {
  const wanted = wantedTls(view.cluster);
  const turn = new Set<NodeId>();
  const waiting: NodeId[] = [];
  let atWork = 0;
  for (const { id, tls } of view.nodes) {
    if (!connected.has(id) || hasIssuer(tls, wanted)) continue;
    const toldMs = connected.get(id);
    if (toldMs === undefined) {
      waiting.push(id);
      continue;
    }
    turn.add(id);
    if (toldMs < renewalTurnMsMax) atWork += 1;
  }
  for (const id of waiting.slice(0, Math.max(0, renewalsAtOnceMax - atWork))) turn.add(id);
  return turn;
}

/**
 * Returns the TLS state to show for a node. On a manager node, the agent and the manager each have a certificate, and
 * the one that is behind in the rotation is shown.
 */
export function shownTls(node: RotationNode, wanted: HeldTls): HeldTls | undefined {
  if (node.manager === undefined || node.managerTls === undefined) return node.tls;
  const isBehind =
    !hasIssuer(node.managerTls, wanted) || node.managerTls.trustRootPem !== wanted.trustRootPem;
  return isBehind && hasIssuer(node.tls, wanted) ? node.managerTls : node.tls;
}

type RotationNode = Pick<Node, 'manager' | 'tls' | 'managerTls'>;

function holds(node: RotationNode, wanted: HeldTls): boolean {
  return hasIssuer(node.tls, wanted) && (node.manager === undefined || hasIssuer(node.managerTls, wanted));
}
