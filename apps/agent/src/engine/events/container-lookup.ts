/** Finds a container by full ID, name or unique ID prefix, in that order. */
import { EnxameError, invalidArgument, type ContainerId } from '#libs/model';
import type { ContainerRuntime, ContainerState } from '#libs/runtime';

const prefixPattern = /^[0-9a-f]{1,64}$/;

export function findContainer(
  runtime: Pick<ContainerRuntime, 'get' | 'list'>,
  reference: string,
): ContainerState | undefined {
  // Fast path: most clients send the full ID, and there may be thousands of containers.
  const known = runtime.get(reference as ContainerId);
  if (known !== undefined) return known;
  const name = reference.startsWith('/') ? reference.slice(1) : reference;
  const all = runtime.list();
  const exact = all.find(({ config }) => config.name === name);
  if (exact !== undefined || !prefixPattern.test(reference)) return exact;
  const matches = all.filter(({ config }) => config.id.startsWith(reference));
  if (matches.length > 1) {
    throw invalidArgument(`multiple IDs found with provided prefix: ${reference}`);
  }
  return matches[0];
}

/** Resolves `web/db` to the container that `web` links to with the alias `db`. Throws `not-found`. */
export function linkedContainer(
  runtime: Pick<ContainerRuntime, 'get' | 'list'>,
  owner: string,
  alias: string,
): ContainerState {
  const links = findContainer(runtime, owner)?.config.network.links ?? [];
  return existingContainer(
    runtime,
    links.find((link) => link.alias === alias)?.container ?? `${owner}/${alias}`,
  );
}

/** Throws `not-found` with Docker's message. */
export function existingContainer(
  runtime: Pick<ContainerRuntime, 'get' | 'list'>,
  reference: string | undefined,
): ContainerState {
  const found = findContainer(runtime, reference ?? '');
  if (found === undefined) throw new EnxameError('not-found', `No such container: ${reference ?? ''}`);
  return found;
}

/** Also true while the container waits to be restarted by its restart policy. */
export function isUp({ phase, restarting }: Pick<ContainerState, 'phase' | 'restarting'>): boolean {
  return phase === 'running' || restarting === true;
}
