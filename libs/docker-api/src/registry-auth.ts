/** `X-Registry-Auth`: base64url of JSON; some clients use plain base64. */
import type { RegistryAuth } from '#libs/model';

const fields = ['username', 'password', 'identitytoken', 'registrytoken'] as const;

/**
 * Returns undefined if the header is absent, has no credentials (`e30=` is `{}`) or is malformed. As in Docker, the
 * request is then anonymous, and the registry rejects it if it requires credentials.
 */
export function parseRegistryAuth(header: string | undefined): RegistryAuth | undefined {
  if (header === undefined || header === '') return undefined;
  let document: unknown;
  try {
    // Node's base64 decoder accepts both alphabets.
    document = JSON.parse(Buffer.from(header, 'base64').toString('utf8'));
  } catch {
    return undefined;
  }
  if (typeof document !== 'object' || document === null) return undefined;
  const given = document as Record<string, unknown>;
  const auth: RegistryAuth = {};
  for (const name of fields) {
    const value = given[name];
    if (value === undefined || value === '') continue;
    if (typeof value !== 'string') return undefined;
    auth[name] = value;
  }
  return Object.keys(auth).length === 0 ? undefined : auth;
}
