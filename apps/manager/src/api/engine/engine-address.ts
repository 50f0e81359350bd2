/** Looks up a node's engine port in the store, so the node's session need not be with this manager. */
import type { ClusterStore, NodeId } from '#libs/model';

export interface EngineAddress {
  host: string;
  port: number;
}

/** Undefined while the node is down. */
export function engineAddress(store: Pick<ClusterStore, 'view'>, nodeId: NodeId): EngineAddress | undefined {
  const isDown = store.view().nodes.get(nodeId)?.status.state === 'down';
  return isDown ? undefined : lastEngineAddress(store, nodeId);
}

/** Returns the last known address, even if the node is down. */
export function lastEngineAddress(
  store: Pick<ClusterStore, 'view'>,
  nodeId: NodeId,
): EngineAddress | undefined {
  const status = store.view().nodes.get(nodeId)?.status;
  return status?.enginePort === undefined ? undefined : { host: status.address, port: status.enginePort };
}
