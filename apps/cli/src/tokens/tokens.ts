/** `enxame token create`, `ls` and `rm`. */
import type { Identity, Token } from '#libs/api-client';
import { aligned, warn } from '../output.js';
import { apiClient } from '../api.js';
import { printJson } from '../print-json.js';
import { UserError } from '../user-error.js';

export interface RightsOptions {
  role?: Token['role'];
  stack?: string[];
  previewsOf?: string[];
}

export function rightsOf({ stack, previewsOf, role = previewsOf && 'deployer' }: RightsOptions) {
  if (role === undefined) throw new UserError('--role is required: viewer, operator, deployer or admin');
  return { role, stacks: stack, previewsOf };
}

interface CreateOptions extends RightsOptions {
  /** In seconds. */
  expires?: number;
  quiet: boolean;
}

export async function createToken(name: string, { expires, quiet, ...rights }: CreateOptions): Promise<void> {
  const body = { name, ...rightsOf(rights), expiresInSeconds: expires };
  const created = await apiClient().call('createToken', { body });
  for (const warning of created.warnings) warn(warning);
  if (quiet) return console.log(created.token);
  const expiry =
    created.expiresAt === undefined ? 'does not expire' : `expires ${shownTime(created.expiresAt)} UTC`;
  console.log(
    [
      `Created token ${name} (${describeRights(created)}; ${expiry}). It is shown only once:`,
      '',
      `  ${created.token}`,
      '',
      `CA fingerprint: ${created.caFingerprint}`,
      "To log in, run this command with any manager's address. Paste the token when asked, or set ENXAME_TOKEN first:",
      '',
      `  enxame login ${created.url ?? 'https://MANAGER:7443'}`,
    ].join('\n'),
  );
}

export async function listTokens({ json }: { json: boolean }): Promise<void> {
  const { items } = await apiClient().call('listTokens');
  if (json) return printJson(items);
  const rows = items.map(({ name, role, stacks, createdAt, expiresAt }) => [
    name,
    role,
    stacks?.join(',') ?? 'all',
    shownTime(createdAt),
    expiresAt === undefined
      ? 'never'
      : shownTime(expiresAt) + (Date.parse(expiresAt) <= Date.now() ? ' (expired)' : ''),
  ]);
  console.log(aligned([['NAME', 'ROLE', 'STACKS', 'CREATED (UTC)', 'EXPIRES (UTC)'], ...rows]).join('\n'));
}

export async function removeTokens(names: string[]): Promise<void> {
  for (const name of names) {
    await apiClient().call('removeToken', { params: { name } });
    console.log(name);
  }
}

export function describeRights({ role, stacks }: Identity): string {
  return stacks === undefined ? role : `${role} of ${stacks.join(', ')}`;
}

export function shownTime(rfc3339: string): string {
  return rfc3339.slice(0, 19).replace('T', ' ');
}
