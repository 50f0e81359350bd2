/**
 * Tracks which nodes hold which images, from the lists that their agents send. Kept only in memory, because every
 * session starts with a full list.
 */
import type { NodeId } from '#libs/model';

export interface HeldImage {
  id: string;
  references: readonly string[];
}

/**
 * Normalizes an image reference for comparison: strips Docker Hub's prefixes, defaults the tag to `latest`, and reduces
 * a reference with a digest to the digest.
 */
export function comparableReference(reference: string): string {
  const digestAt = reference.indexOf('@');
  if (digestAt >= 0) return reference.slice(digestAt + 1);
  if (/^sha256:[0-9a-f]{64}$/.test(reference)) return reference;
  const familiar = reference.replace(/^(index\.)?docker\.io\//, '').replace(/^library\//, '');
  const lastPart = familiar.slice(familiar.lastIndexOf('/') + 1);
  return lastPart.includes(':') ? familiar : `${familiar}:latest`;
}

/** The number of holders in one answer. A node tries them in order, and the first nearly always responds. */
export const holdersToldMax = 16;

export class ImageLocations {
  readonly #byNode = new Map<NodeId, ReadonlySet<string>>();
  /** The holder whose turn is next comes first. */
  readonly #byName = new Map<string, Set<NodeId>>();

  set(nodeId: NodeId, images: readonly HeldImage[]): void {
    this.delete(nodeId);
    const names = new Set(
      images.flatMap(({ id, references }) => [id, ...references.map(comparableReference)]),
    );
    this.#byNode.set(nodeId, names);
    for (const name of names)
      this.#byName.set(name, (this.#byName.get(name) ?? new Set<NodeId>()).add(nodeId));
  }

  delete(nodeId: NodeId): void {
    for (const name of this.#byNode.get(nodeId) ?? []) {
      const holders = this.#byName.get(name);
      holders?.delete(nodeId);
      if (holders?.size === 0) this.#byName.delete(name);
    }
    this.#byNode.delete(nodeId);
  }

  allHolders(reference: string): Iterable<NodeId> {
    return this.#byName.get(comparableReference(reference)) ?? [];
  }

  /**
   * Returns nodes that hold the image, in ascending order of ID. If there are many, successive calls rotate through
   * them, so that one node does not serve the whole cluster.
   */
  holders(reference: string): NodeId[] {
    const holders = this.#byName.get(comparableReference(reference)) ?? new Set<NodeId>();
    const told: NodeId[] = [];
    for (const nodeId of holders) if (told.push(nodeId) === holdersToldMax) break;
    for (const nodeId of told) {
      holders.delete(nodeId);
      holders.add(nodeId);
    }
    return told.sort();
  }
}
