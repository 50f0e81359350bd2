/** Tracks what each image tag resolves to on each node, from the lists that agents send. Kept only in memory. */
import type { NodeId } from '#libs/model';
import type { session } from '#libs/rpc';
import { comparableReference } from './image-locations.js';

/** A node uses only one result. Sending a few more lets it prefer its own architecture and a better source. */
export const workerMeaningsMax = 16;

/** Nodes that agree on a tag, with the newest of their claims. */
interface Meaning {
  tag: session.ImageTag;
  nodes: Set<NodeId>;
}

const keyOf = ({ digest, source, architecture }: session.ImageTag): string =>
  `${digest} ${source} ${architecture}`;

export class ImageTags {
  /** Outlives a node's session, so that a manager's tags stay authoritative while its agent restarts. */
  readonly #byNode = new Map<NodeId, ReadonlyMap<string, session.ImageTag>>();
  /** Covers only connected nodes. Equal claims are grouped, so that a query's cost does not grow with the cluster. */
  readonly #byName = new Map<string, Map<string, Meaning>>();

  set(nodeId: NodeId, tags: readonly session.ImageTag[]): void {
    this.disconnect(nodeId);
    const byName = new Map(tags.map((tag) => [comparableReference(tag.reference), tag]));
    this.#byNode.set(nodeId, byName);
    for (const [name, tag] of byName) {
      const meanings = this.#byName.get(name) ?? new Map<string, Meaning>();
      const meaning = meanings.get(keyOf(tag)) ?? { tag, nodes: new Set() };
      if (tag.namedAtMs > meaning.tag.namedAtMs) meaning.tag = tag;
      meaning.nodes.add(nodeId);
      this.#byName.set(name, meanings.set(keyOf(tag), meaning));
    }
  }

  disconnect(nodeId: NodeId): void {
    for (const [name, tag] of this.#byNode.get(nodeId) ?? []) {
      const meanings = this.#byName.get(name);
      const nodes = meanings?.get(keyOf(tag))?.nodes;
      nodes?.delete(nodeId);
      if (nodes?.size === 0) meanings?.delete(keyOf(tag));
      if (meanings?.size === 0) this.#byName.delete(name);
    }
  }

  delete(nodeId: NodeId): void {
    this.disconnect(nodeId);
    this.#byNode.delete(nodeId);
  }

  has(nodeId: NodeId): boolean {
    return this.#byNode.has(nodeId);
  }

  /**
   * Returns the claims of nodes other than `asker`. Only the store's list of `managers` determines which claims are a
   * manager's.
   */
  claims(reference: string, asker: NodeId, managers: readonly NodeId[]): session.ImageTag[] {
    const name = comparableReference(reference);
    const ofManagers = managers.flatMap((id) =>
      id === asker ? [] : (this.#byNode.get(id)?.get(name) ?? []),
    );
    const ofAnyNode = [...(this.#byName.get(name)?.values() ?? [])]
      .filter(({ nodes }) => nodes.size > 1 || !nodes.has(asker))
      .map(({ tag }) => tag)
      .sort((a, b) => b.namedAtMs - a.namedAtMs)
      .slice(0, workerMeaningsMax);
    return [
      ...ofManagers.map((tag) => ({ ...tag, isManager: true })),
      ...ofAnyNode.map((tag) => ({ ...tag, isManager: false })),
    ];
  }
}
