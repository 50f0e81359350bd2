/**
 * User-defined node resources, such as GPUs, licences or radios. A kind is either a count or a set of named units, each
 * of which is assigned to one task. Source: SwarmKit `api/genericresource`.
 */
import type { GenericResource } from './docker-spec.js';

/** Maps each kind to its count or to the names of its units. */
export type GenericResources = Record<string, number | string[]>;

/**
 * Parses the setting `node-generic-resources`: `ssd=3` is a count, and `gpu=UUID1` and `gpu=UUID2` are named units.
 * Returns undefined if an entry is malformed, or if a kind has both a count and other entries.
 */
export function parseGenericResources(texts: readonly string[]): GenericResources | undefined {
  const values = new Map<string, Set<string>>();
  for (const text of texts) {
    const [kind = '', value = '', ...rest] = text.split('=').map((part) => part.trim());
    if (kind === '' || value === '' || rest.length > 0) return undefined;
    values.set(kind, (values.get(kind) ?? new Set()).add(value));
  }
  const resources: GenericResources = {};
  for (const [kind, given] of [...values].sort(([a], [b]) => (a < b ? -1 : 1))) {
    const pieces = [...given];
    const isCount = (piece: string): boolean => /^\d+$/.test(piece);
    if (pieces.length === 1 && isCount(pieces[0]!)) resources[kind] = Number(pieces[0]);
    else if (pieces.some(isCount)) return undefined;
    else resources[kind] = pieces;
  }
  return resources;
}

/** Converts the resources to the format of Docker's API. */
export function shownGenericResources(resources: GenericResources): GenericResource[] {
  return Object.entries(resources).flatMap(([Kind, has]): GenericResource[] =>
    typeof has === 'number'
      ? [{ DiscreteResourceSpec: { Kind, Value: has } }]
      : has.map((Value) => ({ NamedResourceSpec: { Kind, Value } })),
  );
}

/** Returns the environment variables that tell a task its resources: `DOCKER_RESOURCE_GPU=UUID1,UUID2`. */
export function genericResourceVariables(resources: GenericResources): string[] {
  return Object.entries(resources).map(
    ([kind, has]) => `DOCKER_RESOURCE_${kind.toUpperCase()}=${[has].flat().join(',')}`,
  );
}
