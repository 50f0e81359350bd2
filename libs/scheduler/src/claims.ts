/** Tracks which of a node's generic resources are free, and assigns them to tasks. */
import type { GenericResources } from '#libs/model';
import { add, type NodeLoad } from './node-load.js';

type Wanted = ReadonlyMap<string, number>;

const nameKey = (kind: string, name: string): string => `${kind}=${name}`;

export function hasFree(load: NodeLoad, wanted: Wanted): boolean {
  for (const [kind, count] of wanted) {
    const has = load.node.description.resources.generic?.[kind];
    if (has === undefined) return false;
    const free =
      typeof has === 'number' ? has - (load.claimed.get(kind) ?? 0) : freeNames(load, kind, has).length;
    if (free < count) return false;
  }
  return true;
}

/** Picks the first free resources of each kind. The node must have enough. */
export function claimFrom(load: NodeLoad, wanted: Wanted): GenericResources {
  const has = load.node.description.resources.generic ?? {};
  return Object.fromEntries(
    [...wanted]
      .filter(([, count]) => count > 0)
      .map(([kind, count]) => {
        const pieces = has[kind];
        return [kind, Array.isArray(pieces) ? freeNames(load, kind, pieces).slice(0, count) : count];
      }),
  );
}

/** Adds a claim to the node's load, or removes it if `count` is -1. */
export function countClaim(load: NodeLoad, claim: GenericResources, count: 1 | -1): void {
  for (const [kind, given] of Object.entries(claim)) {
    if (typeof given === 'number') add(load.claimed, kind, count * given);
    else for (const name of given) add(load.claimed, nameKey(kind, name), count);
  }
}

function freeNames(load: NodeLoad, kind: string, names: readonly string[]): string[] {
  return names.filter((name) => !load.claimed.has(nameKey(kind, name)));
}
