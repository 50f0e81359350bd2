/** Mirrors of Docker Hub, which are tried before it. */
import { EnxameError } from '#libs/model';
import { familiarString, type Reference } from '../reference/reference.js';
import type { RegistryContext } from './context.js';
import { mirrorEndpoints, registryEndpoint, type Endpoint } from './endpoint.js';

/** Rejects with the registry's error. Errors from mirrors are logged, except `not-found`. */
export async function fromMirrorsFirst<T>(
  context: RegistryContext,
  reference: Reference,
  ask: (endpoint: Endpoint) => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  for (const endpoint of await mirrorEndpoints(context, reference)) {
    try {
      return await ask(endpoint);
    } catch (error) {
      // The next mirror cannot help if the disk is full or the caller has aborted.
      if (signal?.aborted === true || isFullDisk(error)) throw error;
      if (error instanceof EnxameError && error.code === 'not-found') continue;
      context.log(`cannot fetch ${familiarString(reference)} from ${endpoint.baseUrl}`, error);
    }
  }
  return ask(await registryEndpoint(context, reference, signal));
}

export function isFullDisk(error: unknown): boolean {
  return error instanceof EnxameError && error.code === 'resource-exhausted';
}
