/** Named groups of nodes, with reference counting. A node is a member until it has left as many times as it entered. */
import type { NodeId } from '#libs/model';

export class NodeGroups {
  readonly #members = new Map<string, Map<NodeId, number>>();
  readonly #groups = new Map<NodeId, Set<string>>();

  has(group: string, nodeId: NodeId): boolean {
    return this.#members.get(group)?.has(nodeId) === true;
  }

  of(group: string): Iterable<NodeId> {
    return this.#members.get(group)?.keys() ?? [];
  }

  ofNode(nodeId: NodeId): Iterable<string> {
    return this.#groups.get(nodeId) ?? [];
  }

  /** Returns true if the node was not in the group before. */
  enter(group: string, nodeId: NodeId): boolean {
    let members = this.#members.get(group);
    if (members === undefined) this.#members.set(group, (members = new Map()));
    const count = members.get(nodeId) ?? 0;
    members.set(nodeId, count + 1);
    if (count > 0) return false;
    let groups = this.#groups.get(nodeId);
    if (groups === undefined) this.#groups.set(nodeId, (groups = new Set()));
    groups.add(group);
    return true;
  }

  /** Returns true if the node is no longer in the group. */
  leave(group: string, nodeId: NodeId): boolean {
    const members = this.#members.get(group);
    const count = members?.get(nodeId);
    if (members === undefined || count === undefined) return false;
    if (count > 1) {
      members.set(nodeId, count - 1);
      return false;
    }
    members.delete(nodeId);
    if (members.size === 0) this.#members.delete(group);
    const groups = this.#groups.get(nodeId);
    groups?.delete(group);
    if (groups?.size === 0) this.#groups.delete(nodeId);
    return true;
  }
}
