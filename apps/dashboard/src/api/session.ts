/** Logging in and out, and the API client for single requests. */
import { ApiClient, ApiError, sessionKeyHeader, sessionPath, type Identity } from '#libs/api-client';
import { signal } from '@preact/signals';

export type Role = Identity['role'];

/**
 * The localStorage entry for the session key. A request needs both this key and the cookie (see the manager's
 * session-cookie.ts).
 */
const keyItem = 'enxame-session-key';
export const sessionKey = (): string | null => localStorage.getItem(keyItem);

// All tabs share one session, so they follow when another tab logs in or out.
addEventListener('storage', ({ key }) => key === keyItem && location.reload());

export const session = signal<{ state: 'starting' | 'in' } | { state: 'out'; reason?: string }>({
  state: 'starting',
});
/** Absent until the manager has answered once. */
export const identity = signal<Identity | undefined>(undefined);

export const api = new ApiClient(async ({ method, path, headers, body, signal }) => {
  const response = await fetch(path, {
    method,
    headers: { ...headers, [sessionKeyHeader]: sessionKey() ?? '' },
    ...(typeof body === 'string' && { body }),
    signal,
  }).catch((cause: unknown) => {
    throw new Error(`cannot reach the manager at ${location.host}`, { cause });
  });
  async function* whole(): AsyncGenerator<Uint8Array> {
    yield new Uint8Array(await response.arrayBuffer());
  }
  return {
    status: response.status,
    errorCode: response.headers.get('enxame-error-code') ?? undefined,
    body: whole(),
  };
});

export async function logIn(body: { code: string } | { token: string }): Promise<void> {
  const { key } = await api.json<{ key: string }>('POST', sessionPath, { body });
  localStorage.setItem(keyItem, key);
  session.value = { state: 'in' };
}

export async function logOut(): Promise<void> {
  await api.json('DELETE', sessionPath).catch((error: unknown) => {
    if (!(error instanceof ApiError && error.status === 401)) throw error;
  });
  localStorage.removeItem(keyItem);
  // Reloading also discards all data that the session has loaded.
  location.reload();
}

/** Called when the manager no longer accepts the session. */
export function endSession(): void {
  localStorage.removeItem(keyItem);
  identity.value = undefined;
  session.value = { state: 'out', reason: 'your session has ended: it expired, or its token was removed' };
}

export async function startSession(): Promise<void> {
  const code = /^#login=(\w+)/.exec(location.hash)?.[1];
  let reason: string | undefined;
  if (code !== undefined) {
    history.replaceState(null, '', location.pathname);
    reason = await logIn({ code }).then(
      () => undefined,
      (error: Error) => error.message,
    );
  }
  // A login link works only once. If it is opened again, keep the session that already exists.
  session.value = sessionKey() === null ? { state: 'out', reason } : { state: 'in' };
}

const roles: readonly Role[] = ['viewer', 'operator', 'deployer', 'admin'];

/** Returns a message if the user lacks the role, and otherwise undefined. The manager enforces the role too. */
export function refusalFor(needed: Role): string | undefined {
  const role = identity.value?.role ?? 'viewer';
  return roles.indexOf(role) >= roles.indexOf(needed)
    ? undefined
    : `This needs the ${needed} role, and you are logged in as ${role}.`;
}
