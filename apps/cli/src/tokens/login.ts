/** `enxame login`: stores a token and the cluster's CA in a Docker context. */
import { describeError, publicApiPort } from '#libs/model';
import { createTokenCertificate, parseApiToken } from '#libs/pki';
import {
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { warn } from '../output.js';
import { apiClient } from '../api.js';
import {
  checkContextName,
  dockerConfigDirectory,
  readContext,
  writeContext,
} from '../endpoint/docker-contexts.js';
import { UserError } from '../user-error.js';
import { trustedCa, type TrustOptions } from './server-trust.js';
import { describeRights } from './tokens.js';
import { tokenFromProvider } from './provider-login.js';

interface LoginOptions extends TrustOptions {
  name?: string;
  use: boolean;
  sso?: true;
  oidc?: true;
}

/** Marks the contexts that a later login may replace. */
const descriptionStart = 'Enxame API token';

export async function login(address: string, options: LoginOptions): Promise<void> {
  const { hostname, port } = parseUrl(address);
  const host = `tcp://${hostname}:${port}`;
  const name = options.name ?? `enxame-${hostname.replace(/[^\w.-]/g, '')}`;
  checkContextName(name);
  if (readContext(name)?.description.startsWith(descriptionStart) === false)
    throw new UserError(
      `Docker context "${name}" exists and was not created by enxame login. Choose another name with --name`,
    );

  const token =
    options.sso || options.oidc
      ? await tokenFromProvider(host, options)
      : (process.env.ENXAME_TOKEN || (await readToken())).trim();
  const parsed = parseApiToken(token);
  if (parsed === undefined)
    throw new UserError(
      'expected an API token (ENXTKN-1-...) in ENXAME_TOKEN or on stdin. Create one with "enxame token create"',
    );
  const ca = await trustedCa(host, options, parsed.caFingerprint);
  const { certificatePem, keyPem } = await createTokenCertificate(token, Date.now());
  const files = { ca, cert: Buffer.from(certificatePem), key: Buffer.from(keyPem) };
  const identity = await apiClient({ host, tls: { ...files, rejectUnauthorized: true } }).call('whoami');

  writeContext({
    name,
    host,
    description: `${descriptionStart} ${identity.name} (${describeRights(identity)})`,
  });
  try {
    writeTlsFiles(readContext(name)!.tlsDirectory, files);
    if (options.use) useContext(name);
  } catch (cause) {
    throw new UserError(`cannot save Docker context "${name}": ${describeError(cause)}`, { cause });
  }
  console.log(`Logged in to https://${hostname}:${port} as ${identity.name} (${describeRights(identity)}).`);
  console.log(
    options.use
      ? `The current Docker context is now "${name}".`
      : `To switch to the new context: docker context use ${name}`,
  );
  const overriding = ['DOCKER_HOST', 'DOCKER_CONTEXT'].find(
    (variable) => (process.env[variable] || name) !== name,
  );
  if (overriding !== undefined)
    warn(
      `${overriding} is set and overrides the new Docker context. To use the context, unset the variable.`,
    );
}

function parseUrl(address: string): { hostname: string; port: string } {
  // Parse with another scheme, because with https:// the URL parser would drop an explicit port 443.
  const text = `tcp://${address.replace(/^https:\/\//i, '')}`;
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (!url?.hostname || url.username !== '' || !['', '/'].includes(url.pathname))
    throw new UserError(`invalid manager address: expected https://HOST:${publicApiPort}`);
  return { hostname: url.hostname, port: url.port || String(publicApiPort) };
}

/** Reads the first line of stdin, without echo on a terminal. */
async function readToken(): Promise<string> {
  const terminal = process.stdin.isTTY;
  if (terminal) process.stderr.write('Token: ');
  const lines = createInterface({ input: process.stdin, terminal });
  const { value } = await lines[Symbol.asyncIterator]().next();
  lines.close();
  if (terminal) process.stderr.write('\n');
  return (value as string | undefined) ?? '';
}

function writeTlsFiles(directory: string, files: Record<string, Buffer | undefined>): void {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  for (const [name, content] of Object.entries(files)) {
    const file = join(directory, `${name}.pem`);
    if (content === undefined) rmSync(file, { force: true });
    else replacePrivateFile(file, content);
  }
}

/** Does the same as `docker context use`. */
function useContext(name: string): void {
  const path = join(dockerConfigDirectory(), 'config.json');
  const file = existsSync(path) ? realpathSync(path) : path;
  const config = JSON.parse((existsSync(file) && readFileSync(file, 'utf8').trim()) || '{}') as object;
  replacePrivateFile(file, `${JSON.stringify({ ...config, currentContext: name }, undefined, '\t')}\n`);
}

function replacePrivateFile(file: string, content: Buffer | string): void {
  writeFileSync(`${file}.${process.pid}`, content, { mode: 0o600, flush: true });
  renameSync(`${file}.${process.pid}`, file);
}
