/** Parses the address of a backup target and its credentials file. Messages never repeat a secret. Pure. */
import { invalidArgument } from '#libs/model';

export interface Target {
  /** In restic's syntax, without a slash at the end. Repositories are its subdirectories. */
  address: string;
  variables: Record<string, string>;
  /** Without `privateKey`, ssh uses root's own keys and configuration on each node. */
  ssh?: { privateKey?: string; knownHosts?: string };
}

const requiredVariables = ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'];
/**
 * The only variables allowed. Others, such as RESTIC_PASSWORD_COMMAND or LD_PRELOAD, could run programs as root on
 * every node.
 */
const storageVariables = [...requiredVariables, 'AWS_SESSION_TOKEN', 'AWS_DEFAULT_REGION'];

const login = String.raw`(?:(?<user>\w[\w.-]*)@)?`;
const hostName = String.raw`\w[\w.-]*`;
const hostAndPort = String.raw`(?<host>${hostName}|\[[\da-fA-F:]+\])(?::(?<port>\d{1,5}))?`;
const sftpForms = [
  `^sftp://${login}${hostAndPort}/[^?#%]+$`,
  `^sftp:${login}(?<host>${hostName}):(?!\\d+:)[^~@][^@]*$`,
].map((form) => new RegExp(form));
const s3Form = new RegExp(`^s3:(?:https?://)?${hostAndPort}/[^/?#%][^?#%]*$`);

export const isDirectory = ({ address }: Pick<Target, 'address'>): boolean => address.startsWith('/');

export function sftpServerOf(address: string): { user?: string; host?: string; port?: string } | undefined {
  return sftpForms.map((form) => form.exec(address)?.groups).find(Boolean);
}

/** Returns the name or IP address of the target's server. Undefined for a directory. */
export function serverOf(address: string): string | undefined {
  return (s3Form.exec(address)?.groups ?? sftpServerOf(address))?.host?.replace(/^\[|\]$/g, '');
}

export function parseTarget(typed: string, credentials?: string): Target {
  const address = typed
    .trim()
    .replace(/^(s3|sftp):/i, (scheme) => scheme.toLowerCase())
    .replace(/(?<!\/)\/+$/, '');
  const lines = credentials?.split(/\r\n?|\n/).map((line) => line.trim());
  if (/\p{Cc}/u.test(address))
    throw invalidArgument('invalid backup target: it contains a control character');
  if (address.startsWith('s3:')) {
    if (!s3Form.test(address))
      throw invalidArgument('invalid S3 target: expected s3:https://HOST[:PORT]/BUCKET[/PATH]');
    const target = { address, variables: parseVariables(lines ?? []) };
    return { address, variables: variablesOf(target) };
  }
  if (address.startsWith('sftp:')) {
    if (sftpServerOf(address) === undefined)
      throw invalidArgument(
        'invalid SFTP target: expected sftp:USER@HOST:/PATH, or sftp://USER@HOST:PORT//PATH',
      );
    return { address, variables: {}, ssh: lines === undefined ? {} : parseSshKey(lines) };
  }
  if (!isDirectory({ address }))
    throw invalidArgument(
      'invalid backup target: expected s3:https://HOST/BUCKET, sftp:USER@HOST:/PATH, or the absolute path of a directory that all nodes share',
    );
  if (lines?.some(Boolean))
    throw invalidArgument('a directory needs no credentials: leave out --credentials');
  return { address, variables: {} };
}

/**
 * Returns restic's environment variables. Throws if S3 keys are missing, because restic would then ask the cloud's
 * metadata service for the machine's own credentials.
 */
export function variablesOf({ address, variables }: Target): Record<string, string> {
  const missing = address.startsWith('s3:') ? requiredVariables.filter((name) => !variables[name]) : [];
  if (missing.length > 0)
    throw invalidArgument(
      `an S3 target needs credentials: pass --credentials FILE, with ${missing.join(' and ')} in the file`,
    );
  return Object.fromEntries(Object.entries(variables).filter(([name]) => storageVariables.includes(name)));
}

/** Reads an environment file, or one profile in the format of ~/.aws/credentials. */
function parseVariables(lines: readonly string[]): Record<string, string> {
  const variables: Record<string, string> = {};
  for (const [index, line] of lines.entries()) {
    if (/^(#|$|\[.*\]$)/.test(line)) continue;
    const refuse = (reason: string): Error =>
      invalidArgument(`line ${index + 1} of the credentials file ${reason}`);
    const [, typed, rest = ''] = /^(?:export\s+)?(\w+)\s*=\s*([^\0]*)$/.exec(line) ?? [];
    if (typed === undefined)
      throw refuse(`is not NAME=VALUE. The file must set ${requiredVariables.join(' and ')}`);
    const name = typed.toUpperCase().replace(/^(AWS_)?REGION$/, 'AWS_DEFAULT_REGION');
    if (!storageVariables.includes(name)) throw refuse(`may set only one of ${storageVariables.join(', ')}`);
    const value = /^(["'])(.*?)\1(?:\s+#.*)?$/.exec(rest)?.[2] ?? rest.replace(/\s+#.*/, '');
    if ((variables[name] ?? value) !== value) throw refuse(`sets ${name} a second time`);
    variables[name] = value;
  }
  return variables;
}

/** A private key, optionally with the server's lines from a known_hosts file. */
function parseSshKey(lines: readonly string[]): NonNullable<Target['ssh']> {
  const text = lines.join('\n');
  const [key, body = ''] =
    /-----BEGIN [A-Z ]*PRIVATE KEY-----\n([^]+?)-----END [A-Z ]*PRIVATE KEY-----/.exec(text) ?? [];
  if (key === undefined)
    throw invalidArgument(
      'the credentials of an SFTP target must be a private SSH key, such as the file from: ssh-keygen -N "" -f backup-key',
    );
  if (key.includes('ENCRYPTED') || Buffer.from(body, 'base64').subarray(0, 64).includes('bcrypt'))
    throw invalidArgument(
      'the SSH key has a passphrase, so the nodes cannot use it. Create one without: ssh-keygen -N "" -f backup-key',
    );
  const hosts = text
    .replace(key, '')
    .split('\n')
    .filter((line) => !/^(#|$)/.test(line));
  if (hosts.some((line) => !/^\S.* \S+ AAAA/.test(line)))
    throw invalidArgument(
      'besides the private key, the credentials file may contain only lines from a known_hosts file',
    );
  return { privateKey: `${key}\n`, ...(hosts.length > 0 && { knownHosts: `${hosts.join('\n')}\n` }) };
}
