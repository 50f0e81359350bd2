/** `enxame dashboard`. */
import { ApiError, type ApiClient, type LoginLink, type Token } from '#libs/api-client';
import { apiClient } from '../api.js';
import { UserError } from '../user-error.js';

const refusals: Readonly<Record<number, string>> = {
  403: 'only admins can create login links. In a browser, open the address that you used for "enxame login", and paste your token',
  404: 'this manager has no dashboard: it needs Enxame 0.4.0 or newer. See "enxame upgrade"',
};

export function createLoginLink(client: ApiClient, role: Token['role']): Promise<LoginLink> {
  return client.call('createLoginLink', { body: { role } }).catch((error: unknown) => {
    const refusal = error instanceof ApiError ? refusals[error.status] : undefined;
    throw refusal === undefined ? error : new UserError(refusal);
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
