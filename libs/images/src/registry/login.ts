/** `docker login`: checks whether a registry accepts a user name and password. */
import { EnxameError, isEnxameError } from '#libs/model';
import { STATUS_CODES } from 'node:http';
import type { RegistryAuth } from '../contract.js';
import { defaultDomain } from '../reference/reference.js';
import type { RegistryClient } from './client.js';
import { registryEndpoint } from './endpoint.js';
import { clientFor, type RegistryContext } from './context.js';

/** No retries, because a user is waiting. */
const attemptsMax = 1;

export interface LoginRequest {
  /** For example `https://index.docker.io/v1/` or `localhost:5000`. Empty for Docker Hub. */
  server: string;
  auth: RegistryAuth;
  signal?: AbortSignal;
}

/**
 * Throws `unauthorized` if the registry rejects the credentials, and `unavailable` if it cannot be reached. Returns the
 * identity token that replaces the password from then on, or an empty string if the registry issues none.
 */
export async function checkLogin(context: RegistryContext, request: LoginRequest): Promise<string> {
  const host = hostOf(request.server);
  const reference = { domain: host, path: 'login' };
  const endpoint = await registryEndpoint(context, reference, request.signal);
  const { auth, signal } = request;
  // Ask for no scopes, because the token service only has to know the user.
  const asked = { reference, auth, signal, attemptsMax, scopes: [], offline: true };
  const client = clientFor(context, endpoint, asked);
  const url = `${endpoint.baseUrl}/v2/`;
  const answer = await ask(client, url);
  await answer.body.dump();
  const { statusCode: status } = answer;
  if (status === 200) return client.identityToken ?? '';
  throw new EnxameError(
    status === 401 || status === 403 ? 'unauthorized' : 'unavailable',
    `login attempt to ${url} failed with status: ${status} ${STATUS_CODES[status] ?? ''}`.trimEnd(),
  );
}

async function ask(client: RegistryClient, url: string): ReturnType<RegistryClient['send']> {
  try {
    return await client.send('GET', url, {});
  } catch (error) {
    const isRefusal = isEnxameError(error) && ['not-found', 'forbidden', 'unauthorized'].includes(error.code);
    if (!isRefusal) throw error;
    const message = `Get "${url}": unauthorized: incorrect username or password`;
    throw new EnxameError('unauthorized', message, { cause: error });
  }
}

function hostOf(server: string): string {
  const bare = server.replace(/^https?:\/\//, '').split('/')[0] ?? '';
  return bare === '' || bare === 'index.docker.io' ? defaultDomain : bare;
}
