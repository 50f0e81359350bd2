/** `enxame dashboard`. */
import { ApiError, type ApiClient, type LoginLink, type Token } from '#libs/api-client';
import { apiClient } from '../api.js';
import { UserError } from '../user-error.js';

export function createLoginLink(client: ApiClient, role: Token['role']): Promise<LoginLink> {
  return client.call('createLoginLink', { body: { role } }).catch((error: unknown) => {
    if (!(error instanceof ApiError && error.status === 403)) throw error;
    throw new UserError(
      'only admins can create login links. In a browser, open the address that you used for "enxame login", and paste your token',
    );
  });
}

export async function printDashboardLink({
  role,
  quiet,
}: {
  role: Token['role'];
  quiet: boolean;
}): Promise<void> {
  const { url } = await createLoginLink(apiClient(), role);
  if (quiet) return console.log(url);
  console.log(`Open this link within 10 minutes. It logs you in once, as ${role}:\n\n  ${url}`);
  if (url.startsWith('https:'))
    console.log(
      '\nIf the browser warns about the certificate, import the CA that "docker swarm ca" prints, or configure your own certificate with the "api-tlscert" setting.',
    );
}
