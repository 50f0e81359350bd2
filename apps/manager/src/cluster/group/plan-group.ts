/**
 * Plans the next single step that brings the Raft group's membership in line with the nodes' roles. Pure.
 *
 * A new manager first receives the log as a learner, and becomes a voter when it has nearly caught up. A voter without
 * the log would count towards a quorum that it cannot help to reach.
 */
import type { Change, Cluster, Node, NodeId } from '#libs/model';
import { withDemotions } from '#libs/pki';
import type { MembershipChange, PeerStatus, RaftMember } from '#libs/raft';

export interface GroupView {
  /** The Raft ID of this manager, which is the leader. */
  self: string;
  members: readonly RaftMember[];
  peers: readonly PeerStatus[];
  lastIndex: number;
  nodes: Iterable<Readonly<Node>>;
}

export type GroupStep =
  | { kind: 'change'; change: MembershipChange }
  /** The leader itself must leave, so it first transfers leadership to another manager. */
  | { kind: 'hand-over' }
  /** The node has left the Raft group, and is no longer a manager. */
  | { kind: 'release'; nodeId: NodeId };

/** A learner that is at most this many entries behind catches up in one round. */
const catchUpEntriesMax = 500;

/** Returns undefined if the group matches the nodes' roles, or only waits for a learner to catch up. */
export function nextGroupStep(view: GroupView): GroupStep | undefined {
  const kinds = new Map(view.members.map(({ id, kind }) => [id, kind]));
  const known = new Set<string>();
  let removal: GroupStep | undefined;
  for (const { id: nodeId, manager, spec } of view.nodes) {
    if (manager === undefined) continue;
    const { raftId } = manager;
    known.add(raftId);
    const kind = kinds.get(raftId);
    if (spec.Role === 'manager') {
      if (kind === undefined) return { kind: 'change', change: { kind: 'add-learner', id: raftId } };
      if (kind === 'learner' && isNearlyWhole(view, raftId)) {
        return { kind: 'change', change: { kind: 'add-voter', id: raftId } };
      }
      continue;
    }
    if (kind === undefined) return { kind: 'release', nodeId };
    removal ??=
      raftId === view.self
        ? { kind: 'hand-over' }
        : { kind: 'change', change: { kind: 'remove', id: raftId } };
  }
  if (removal !== undefined) return removal;
  // Remove a member that belongs to no node. Its node was removed, or came back with an empty state directory.
  const stray = view.members.find(({ id }) => id !== view.self && !known.has(id));
  return stray && { kind: 'change', change: { kind: 'remove', id: stray.id } };
}

/**
 * Returns a new leader's corrections to the list of managers. They must be applied before the list is sent out, because
 * agents rely on it, and a stale address would cut them off permanently. With `alone`, the other managers are
 * permanently lost and must rejoin. Clients can detect that from the swarm's version.
 */
export function takeOver(
  { nodes, cluster }: { nodes: Iterable<Readonly<Node>>; cluster: Readonly<Cluster> | undefined },
  self: { raftId: string; address: string; alone: boolean },
  nowMs: number,
): Change[] {
  const changes: Change[] = [];
  const demoted: NodeId[] = [];
  for (const { id, manager, spec } of nodes) {
    if (manager?.raftId === self.raftId) {
      if (manager.address === self.address) continue;
      const fields = { manager: { ...manager, address: self.address } };
      changes.push({ op: 'patch', table: 'nodes', id, fields });
    } else if (self.alone && (manager !== undefined || spec.Role === 'manager')) {
      const fields = { manager: undefined, spec: { ...spec, Role: 'worker' } };
      changes.push({ op: 'patch', table: 'nodes', id, fields } as unknown as Change);
      demoted.push(id);
    }
  }
  if (!self.alone || cluster === undefined) return changes;
  const fields = {
    timesForced: (cluster.timesForced ?? 0) + 1,
    demotedAtMs: withDemotions(cluster.demotedAtMs, demoted, nowMs),
  };
  return [{ op: 'patch', table: 'clusters', id: cluster.id, fields }, ...changes];
}

/** Ends a demotion: the node is a worker from now on, and its manager certificates are revoked. */
export function release(cluster: Readonly<Cluster> | undefined, nodeId: NodeId, nowMs: number): Change[] {
  const node = {
    op: 'patch',
    table: 'nodes',
    id: nodeId,
    fields: { manager: undefined },
  } as unknown as Change;
  if (cluster === undefined) return [node];
  const fields = { demotedAtMs: withDemotions(cluster.demotedAtMs, [nodeId], nowMs) };
  return [node, { op: 'patch', table: 'clusters', id: cluster.id, fields }];
}

function isNearlyWhole(view: GroupView, id: string): boolean {
  const progress = view.peers.find((peer) => peer.id === id)?.progress;
  return progress?.state === 'replicate' && progress.match + catchUpEntriesMax >= view.lastIndex;
}

/** Returns why this manager cannot be removed from the Raft group now, or undefined if it can. */
export function removalRefusal(managers: Iterable<Readonly<Node>>, leaving: NodeId): string | undefined {
  let others = 0;
  let reachable = 0;
  for (const { id, manager } of managers) {
    if (manager === undefined || id === leaving) continue;
    // Learners do not count towards the quorum.
    if (manager.reachability !== 'reachable' && manager.reachability !== 'unreachable') continue;
    others += 1;
    if (manager.reachability === 'reachable') reachable += 1;
  }
  if (others === 0) return 'attempting to demote the last manager of the swarm';
  if (reachable < Math.floor(others / 2) + 1) {
    return "can't remove member from the raft: this would result in a loss of quorum";
  }
  return undefined;
}
