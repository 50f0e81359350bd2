/**
 * Orders a certificate with DNS-01 by running lego, which knows the DNS providers' APIs. lego never sees the
 * certificate's private key.
 */
import { outsideVariables } from '#libs/http';
import { execFile, type ExecFileException } from 'node:child_process';
import { createPrivateKey } from 'node:crypto';
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { AcmeAccount } from './acme-client.js';
import { AcmeError } from './acme-error.js';

export interface LegoOrder {
  account: AcmeAccount;
  accountUrl: string;
  /** lego's code for the provider, and the environment variables that it reads. */
  dns: { provider: string; credentials: Record<string, string> };
  /** The DNS server that lego queries. Defaults to the machine's resolver. */
  resolver?: string | undefined;
  requestPem: string;
  /**
   * A working directory that is created and removed for each order. It holds the account's key, so it should be on an
   * in-memory file system.
   */
  folder: string;
  signal: AbortSignal;
  timeoutMs?: number;
}

/** Some providers take many minutes to publish a record. */
const orderTimeoutMs = 30 * 60_000;

export const installAdvice =
  "Install a current release from https://github.com/go-acme/lego/releases on every manager (Debian's and Ubuntu's packages lack many providers)";

/** Returns the chain as PEM. Works with lego 4 and 5. Rejects with an `AcmeError` only if the CA was busy. */
export async function orderWithLego(order: LegoOrder): Promise<string> {
  const { account, dns, resolver, requestPem, folder } = order;
  const options = Object.entries({
    path: folder,
    server: account.directory,
    email: account.email,
    csr: 'request.pem',
    dns: dns.provider,
    'accept-tos': true,
    // If the CA has external accounts, lego demands this option even for a registered account. Its value does not matter.
    eab: false,
    ...(resolver && { 'dns.resolvers': resolver }),
  }).map(([name, value]) => `--${name}=${value}`);
  try {
    await mkdir(folder, { recursive: true, mode: 0o700 });
    await writeFile(join(folder, 'request.pem'), requestPem);
    await writeFile(join(folder, 'ca.pem'), account.caPem ?? '');
    // In lego 5, the options come after the command. `--version` cannot tell the versions apart, because Debian's lego
    // reports "dev".
    const isVersion4 = (await runLego(order, ['--help'])).includes('--accept-tos');
    await writeAccount(order, isVersion4);
    await runLego(order, isVersion4 ? [...options, 'run'] : ['run', ...options]);
    const files = await readdir(join(folder, 'certificates'));
    const chain = files.find((name) => name.endsWith('.crt') && !name.endsWith('.issuer.crt')) ?? 'chain.crt';
    return await readFile(join(folder, 'certificates', chain), 'utf8');
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/**
 * Writes the account's key and `account.json` where lego looks for them. Without that file, lego 4 would register
 * again, and lego 5 would replace the key and create an account for every order.
 */
async function writeAccount({ account, accountUrl, folder }: LegoOrder, isVersion4: boolean): Promise<void> {
  const { directory, email, keyPem } = account;
  const home = join(folder, 'accounts', new URL(directory).host.replaceAll(':', '_'), email);
  const keys = isVersion4 ? join(home, 'keys') : home;
  const stored = isVersion4
    ? { email, registration: { body: { status: 'valid' }, uri: accountUrl } }
    : {
        id: email,
        email,
        keyType: 'EC256',
        server: directory,
        registration: { status: 'valid', accountURL: accountUrl },
      };
  await mkdir(keys, { recursive: true });
  await writeFile(join(home, 'account.json'), JSON.stringify(stored));
  const key = createPrivateKey(keyPem).export({ type: isVersion4 ? 'sec1' : 'pkcs8', format: 'pem' });
  await writeFile(join(keys, `${email}.key`), key);
}

async function runLego(
  { account, dns, folder, signal, timeoutMs = orderTimeoutMs }: LegoOrder,
  args: string[],
): Promise<string> {
  const env = {
    PATH: process.env['PATH'],
    ...outsideVariables(),
    ...(account.caPem && { LEGO_CA_CERTIFICATES: 'ca.pem' }),
    ...dns.credentials,
  };
  const { stdout } = await promisify(execFile)('lego', args, {
    cwd: folder,
    env,
    signal,
    timeout: timeoutMs,
  }).catch((error: ExecFileException) => {
    throw errorOf(withoutCredentials(reasonOf(error, timeoutMs), dns.credentials));
  });
  return stdout;
}

/**
 * Returns an `AcmeError` if lego's message shows that the CA was busy. lego has no error codes, but it quotes the
 * status and method of a refused request. The message of a failed challenge has no method, so it does not match.
 */
function errorOf(reason: string): Error {
  const [, status] = /\b(429|5\d\d) :: ?(?:GET|HEAD|POST) :: /.exec(reason) ?? [];
  if (status === undefined) return new Error(reason);
  const [type] = /urn:ietf:params:acme:error:\w+/.exec(reason) ?? [];
  return new AcmeError(
    'the CA is busy',
    { type, detail: reason },
    { status: Number(status), retryAfterMs: undefined },
  );
}

function reasonOf({ code, killed, stdout = '', stderr = '' }: ExecFileException, timeoutMs: number): string {
  if (code === 'ENOENT') return `lego is not installed. ${installAdvice}`;
  if (killed) return `lego did not finish within ${timeoutMs / 1000} s`;
  // lego 4 logs to stderr, and lego 5 to stdout. Every entry starts with the time, and the last one says why lego gave up.
  const entries = `${stdout}\n${stderr}`.split(/^\d{4}[/-]\d\d[/-]\d\d[ T][\d:]{8}\S* /m);
  return entries.at(-1)?.trim() || `lego exited with code ${code}`;
}

/**
 * Redacts credentials. Providers quote URLs and requests in their errors, which users with the viewer role can read.
 * Short values are left alone, because they are settings such as a TTL.
 */
function withoutCredentials(message: string, credentials: Record<string, string>): string {
  return Object.entries(credentials)
    .filter(([, value]) => value.length >= 6)
    .flatMap(([name, value]) => [value, encodeURIComponent(value)].map((form) => [name, form] as const))
    .reduce((text, [name, form]) => text.replaceAll(form, `<${name}>`), message);
}
