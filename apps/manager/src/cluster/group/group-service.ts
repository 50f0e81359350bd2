/** The gRPC service through which another manager asks to join the Raft group, or announces its new address. */
import {
  EnxameError,
  invalidArgument,
  isEnxameError,
  isHostPort,
  managerRefusal,
  type Change,
  type Cluster,
  type ClusterStore,
  type Node,
} from '#libs/model';
import type { CertifiedIdentity } from '#libs/pki';
import { group, type RpcService } from '#libs/rpc';
import { answerCall, certifiedCaller } from '../membership/certificate-service.js';
import type { Membership } from '../membership/membership.js';

export interface GroupServiceOptions {
  store: ClusterStore;
  membership: Pick<Membership, 'requireMember'>;
  /** Resolves once the store contains every write acknowledged before the call. */
  current(): Promise<unknown>;
}

const raftIdPattern = /^[0-9a-f]{16}$/;
const attemptsMax = 5;

export function groupService(options: GroupServiceOptions): RpcService {
  const implementation: group.ManagerGroupServer = {
    join: (call, done) => answerCall(() => takeIn(options, certifiedCaller(call), call.request), done),
  };
  return { definition: group.ManagerGroupService, implementation };
}

/** Records the caller as a manager; the leader's `GroupReconciler` then makes it a member. */
export async function takeIn(
  options: GroupServiceOptions,
  caller: CertifiedIdentity | undefined,
  request: group.JoinRequest,
): Promise<group.JoinReply> {
  if (caller?.role !== 'manager') {
    throw new EnxameError('forbidden', 'a manager certificate is required to join as a manager');
  }
  const { raftId, address } = request;
  if (!raftIdPattern.test(raftId)) {
    throw invalidArgument('raft_id: must be 16 hexadecimal digits');
  }
  if (!isHostPort(address)) {
    throw invalidArgument('address: must be host:port');
  }
  for (let attempt = 1; ; attempt++) {
    await options.current();
    const node = options.membership.requireMember(caller);
    const view = options.store.view();
    const refusal = managerRefusal(view, { hostname: node.description.hostname, features: request.features });
    if (refusal !== undefined) throw new EnxameError('failed-precondition', refusal);
    const change = joinChange(options.store, node, { raftId, address });
    if (change === undefined) return { peers: peersOf(options.store) };
    try {
      await options.store.propose([change, ...unchanged(view.cluster)]);
    } catch (error) {
      const stale = isEnxameError(error) && error.code === 'version-mismatch';
      if (!stale || attempt === attemptsMax) throw error;
    }
  }
}

/** Fails the transaction if the cluster has started to use another feature since it was read. */
function unchanged(cluster: Readonly<Cluster> | undefined): Change[] {
  return cluster
    ? [{ op: 'patch', table: 'clusters', id: cluster.id, fields: {}, ifVersion: cluster.version }]
    : [];
}

function joinChange(
  store: ClusterStore,
  node: Readonly<Node>,
  wanted: { raftId: string; address: string },
): Change | undefined {
  if (node.spec.Role !== 'manager') {
    throw new EnxameError('failed-precondition', `node ${node.id} does not have the manager role`);
  }
  for (const other of store.view().managers()) {
    if (other.id === node.id || other.manager === undefined) continue;
    if (other.manager.address === wanted.address) {
      throw new EnxameError(
        'conflict',
        `address ${wanted.address} is already used by the manager on node ${other.id}`,
      );
    }
    if (other.manager.raftId === wanted.raftId) {
      throw new EnxameError(
        'conflict',
        `Raft id ${wanted.raftId} is already used by the manager on node ${other.id}`,
      );
    }
  }
  const { manager } = node;
  if (manager?.raftId === wanted.raftId && manager.address === wanted.address) return undefined;
  return { op: 'patch', table: 'nodes', id: node.id, fields: { manager: wanted }, ifVersion: node.version };
}

function peersOf(store: ClusterStore): group.GroupPeer[] {
  const peers: group.GroupPeer[] = [];
  for (const { id, manager } of store.view().managers()) {
    if (manager !== undefined) peers.push({ raftId: manager.raftId, address: manager.address, nodeId: id });
  }
  return peers;
}
