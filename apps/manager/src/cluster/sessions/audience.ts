/** The nodes that receive the items of one feature's kind, updated incrementally with each change. */
import type { Node, NodeId } from '#libs/model';
import type { ItemKind } from './item-kinds.js';

export class Audience {
  readonly #kind: ItemKind;
  readonly #eligible = new Set<NodeId>();
  readonly #preferred = new Set<NodeId>();

  constructor(kind: ItemKind) {
    this.#kind = kind;
  }

  has(id: NodeId): boolean {
    return this.#eligible.has(id) && (this.#preferred.size === 0 || this.#preferred.has(id));
  }

  /** `node` is undefined if the node was removed. Returns the nodes that may have entered or left the audience. */
  update(id: NodeId, node: Readonly<Node> | undefined): NodeId[] {
    const wasOpen = this.#preferred.size === 0;
    if (node && (this.#kind.audience?.(node) ?? true)) this.#eligible.add(id);
    else this.#eligible.delete(id);
    if (node && this.#kind.prefers?.(node)) this.#preferred.add(id);
    else this.#preferred.delete(id);
    return wasOpen === (this.#preferred.size === 0) ? [id] : [...new Set([id, ...this.#eligible])];
  }
}
