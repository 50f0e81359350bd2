/** Validates the arguments of `enxame gateway acme`. */
import type { ExternalAccount } from '#libs/acme';
import { invalidArgument, type Draft, type NodeConfig } from '#libs/model';
import { certificatesIn } from '#libs/pki';
import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { dirname, join } from 'node:path';
import type { AcmeSettings } from './certificate-tables.js';
import type { SetAcmeDto } from './certificates.dto.js';

const letsEncrypt = 'https://acme-v02.api.letsencrypt.org/directory';
const credentialBytesMax = 64 * 1024;

export function acmeSettingsFrom(given: SetAcmeDto): Omit<Draft<AcmeSettings>, 'id' | 'keyPem'> {
  const { email, directory, ca, resolver, dnsProvider, dnsCredentials } = given;
  if (dnsCredentials && !dnsProvider) throw invalidArgument('DNS credentials need a DNS provider (--dns)');
  return {
    email,
    directory: checkDirectory(directory ?? letsEncrypt),
    ...(typeof ca === 'string' && { caPem: checkCa(ca) }),
    ...(resolver && { resolver: checkResolver(resolver) }),
    ...(dnsProvider && {
      dns: { provider: dnsProvider, credentials: checkCredentials(dnsCredentials ?? {}) },
    }),
  };
}

/** Lego's directory is next to the manager's socket, which is on an in-memory file system. */
export const legoFolderOf = ({ managerSocket }: NodeConfig): string => join(dirname(managerSocket), 'lego');

export function externalAccountFrom({ eabKeyId, eabHmacKey }: SetAcmeDto): ExternalAccount | undefined {
  const [keyId, key] = [eabKeyId?.trim(), eabHmacKey?.trim()];
  if (keyId === undefined && key === undefined) return undefined;
  if (!keyId || !key) throw invalidArgument('an external account needs both --eab-kid and --eab-hmac-key');
  if (!/^[\w+/-]+={0,2}$/.test(key))
    throw invalidArgument('invalid --eab-hmac-key: must be base64, as the CA shows it');
  return { keyId, hmacKey: Buffer.from(key, 'base64url') };
}

function checkDirectory(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url?.protocol !== 'https:' || url.username !== '' || url.password !== '')
    throw invalidArgument(
      `invalid ACME directory: must be an https:// URL without a password, such as ${letsEncrypt}`,
    );
  return url.href;
}

function checkCa(text: string): string {
  const pems = certificatesIn(text);
  if (pems.length === 0)
    throw invalidArgument('invalid CA file (--ca): it contains no PEM certificate (BEGIN CERTIFICATE)');
  try {
    return pems.map((pem) => new X509Certificate(pem).toString()).join('');
  } catch {
    throw invalidArgument('invalid CA file (--ca): one of its certificates is damaged');
  }
}

/** Returns `IP:PORT`, which both Node and lego read. */
function checkResolver(text: string): string {
  const [, inBrackets, plain, port = '53'] = isIP(text)
    ? [text, text]
    : (/^(?:\[(.+)\]|([^:]+))(?::(\d{1,5}))?$/.exec(text) ?? []);
  const address = inBrackets ?? plain ?? '';
  if (!isIP(address) || Number(port) < 1 || Number(port) > 65_535)
    throw invalidArgument(
      'invalid resolver: must be an IP address with an optional port, such as 9.9.9.9 or 10.0.0.2:5353',
    );
  return `${isIP(address) === 6 ? `[${address}]` : address}:${Number(port)}`;
}

function checkCredentials(credentials: Record<string, string>): Record<string, string> {
  if (JSON.stringify(credentials).length > credentialBytesMax)
    throw invalidArgument(`invalid DNS credentials: they are larger than ${credentialBytesMax} bytes`);
  if (
    Object.entries(credentials).some(([name, value]) => !/^[A-Za-z_]\w*$/.test(name) || value.includes('\0'))
  )
    throw invalidArgument(
      'invalid DNS credentials: each name must be a valid environment variable name, such as CF_DNS_API_TOKEN, and values must not contain NUL characters',
    );
  return credentials;
}
