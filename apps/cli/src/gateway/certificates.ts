/** `enxame gateway acme` and `enxame gateway ca`. */
import type { Acme } from '#libs/api-client';
import { parseEnv } from 'node:util';
import { apiClient } from '../api.js';
import { readFileOf, UserError } from '../user-error.js';

interface AcmeOptions {
  email?: string;
  directory?: string;
  ca?: string;
  resolver?: string;
  dns?: string;
  dnsCredentials?: string;
  off?: true;
}

export async function configureAcme({ off, ...options }: AcmeOptions): Promise<void> {
  const { email, directory, ca, resolver, dns, dnsCredentials } = options;
  const hasSettings = Object.keys(options).length > 0;
  if (off) {
    if (hasSettings) throw new UserError('--off cannot be combined with other options');
    await apiClient().call('removeAcme');
    return console.log(
      "ACME is off. Existing ACME certificates are served until they expire. The cluster's CA then issues their replacements.",
    );
  }
  if (!hasSettings) return console.log(describe(await apiClient().call('getAcme')));
  if (email === undefined)
    throw new UserError('--email is required, because this command replaces all ACME settings');
  const body = {
    email,
    directory,
    resolver,
    ca: ca === undefined ? undefined : readFileOf(ca).toString(),
    dnsProvider: dns,
    dnsCredentials: dnsCredentials === undefined ? undefined : readCredentials(dnsCredentials),
  };
  const updated = await apiClient().call('setAcme', { body });
  console.log(describe(updated));
  if (updated.termsOfService !== undefined)
    console.log(`Accepted terms of service: ${updated.termsOfService}`);
  console.log('Run "enxame routes" to see the certificates.');
  for (const warning of updated.warnings) console.error(`Warning: ${warning}`);
}

function describe({ enabled, email, directory, resolver, dnsProvider }: Acme): string {
  if (!enabled)
    return 'ACME is off, so certificates come from the cluster\'s CA. Turn ACME on with "enxame gateway acme --email ADDRESS".';
  return [
    'ACME is on.',
    `Directory: ${directory}`,
    `Email: ${email}`,
    ...(resolver === undefined ? [] : [`Resolver: ${resolver}`]),
    ...(dnsProvider === undefined ? [] : [`DNS provider: ${dnsProvider}`]),
  ].join('\n');
}

function readCredentials(file: string): Record<string, string> {
  const variables = parseEnv(new TextDecoder().decode(readFileOf(file))) as Record<string, string>;
  if (Object.keys(variables).length === 0)
    throw new UserError(
      `${file} contains no NAME=VALUE lines. To list the variables that your DNS provider needs, run "lego dnshelp -c PROVIDER"`,
    );
  return variables;
}

export async function printGatewayCa(): Promise<void> {
  process.stdout.write((await apiClient().call('getGatewayCa')).certificate);
}
