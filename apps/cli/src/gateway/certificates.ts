/** `enxame gateway acme`, `retry`, `import-certificates` and `ca`. */
import { ApiError, type Acme } from '#libs/api-client';
import { decodeText } from '#libs/model';
import { buffer } from 'node:stream/consumers';
import { parseEnv } from 'node:util';
import { warn } from '../output.js';
import { apiClient } from '../api.js';
import { askWhetherToGoOn } from '../machines/prompts.js';
import { readFileOf, UserError } from '../user-error.js';
import { readAcmeJson } from './acme-json.js';

interface AcmeOptions {
  email?: string;
  directory?: string;
  ca?: string;
  resolver?: string;
  dns?: string;
  dnsCredentials?: string;
  eabKid?: string;
  eabHmacKey?: string;
  yes?: true;
  off?: true;
}

export async function configureAcme({ off, yes, ...options }: AcmeOptions): Promise<void> {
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
    ca: ca === undefined ? undefined : decodeText(readFileOf(ca)),
    eabKeyId: options.eabKid,
    eabHmacKey: options.eabHmacKey,
    dnsProvider: dns,
    dnsCredentials: dnsCredentials === undefined ? undefined : readCredentials(dnsCredentials),
  };
  const save = (replaceCertificates?: true) =>
    apiClient().call('setAcme', { body: { ...body, replaceCertificates } });
  const updated = await save().catch(async (error: unknown) => {
    if (!(error instanceof ApiError) || error.status !== 409) throw error;
    if (!yes) warn(error.message);
    await askWhetherToGoOn({ yes: yes === true }, 'Replace them?');
    return save(true);
  });
  console.log(describe(updated));
  if (updated.termsOfService !== undefined)
    console.log(`Accepted terms of service: ${updated.termsOfService}`);
  console.log('Run "enxame routes" to see the certificates.');
  for (const warning of updated.warnings) warn(warning);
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
  const variables = parseEnv(decodeText(readFileOf(file))) as Record<string, string>;
  if (Object.keys(variables).length === 0)
    throw new UserError(
      `${file} contains no NAME=VALUE lines. To list the variables that your DNS provider needs, run "lego dnshelp -c PROVIDER"`,
    );
  return variables;
}

export async function printGatewayCa(domain: string[]): Promise<void> {
  process.stdout.write((await apiClient().call('getGatewayCa', { query: { domain } })).certificate);
}

export async function retryOrders(host: string | undefined): Promise<void> {
  const { hosts } = await apiClient().call('retryOrders', { body: { host } });
  if (hosts.length === 0) return console.log(`There is no failed order${host ? ` for ${host}` : ''}.`);
  console.log(`Ordering again: ${hosts.join(', ')}\nRun "enxame routes" to see the result.`);
}

export async function importCertificates(file: string): Promise<void> {
  const certificates =
    file === '-'
      ? readAcmeJson(await buffer(process.stdin), 'the input')
      : readAcmeJson(readFileOf(file), file);
  const warnings = new Set<string>();
  const failures: string[] = [];
  let hasUsable = false;
  for (const { name, pem } of certificates) {
    try {
      const result = await apiClient().call('importCertificate', { body: { pem } });
      console.log(
        result.outcome === 'imported'
          ? `Imported ${result.names.join(', ')}`
          : `Skipped ${name}: ${result.reason}`,
      );
      hasUsable ||= result.outcome !== 'skipped';
      for (const warning of result.warnings) warnings.add(warning);
    } catch (error) {
      // One damaged entry must not prevent the others from being imported.
      if (!(error instanceof ApiError) || error.status !== 400) throw error;
      failures.push(`cannot import ${name}: ${error.message}`);
    }
  }
  for (const warning of warnings) warn(warning);
  if (failures.length > 0) throw new UserError(failures.join('\n'));
  if (!hasUsable) throw new UserError('none of the certificates can be used');
}
