/** Orders a certificate with DNS-01 by running lego, which knows the DNS providers' APIs. It never sees the certificate's key. */
import { execFile, type ExecFileException } from 'node:child_process';
import { createPrivateKey } from 'node:crypto';
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { AcmeAccount } from './acme-client.js';

export interface LegoOrder {
  account: AcmeAccount;
  /** lego's code for the provider, and the environment variables that it reads. */
  dns: { provider: string; credentials: Record<string, string> };
  /** The DNS server that lego asks. Absent: the machine's. */
  resolver: string | undefined;
  requestPem: string;
  /** Created and removed here. It holds the account's key, so it belongs on a file system in memory. */
  folder: string;
  signal: AbortSignal;
}

/** Some providers take many minutes to publish a record. */
const timeoutMs = 30 * 60_000;

/** Returns the chain as PEM. */
export async function orderWithLego({
  account,
  dns,
  resolver,
  requestPem,
  folder,
  signal,
}: LegoOrder): Promise<string> {
  const { directory, email, keyPem, caPem } = account;
  // lego finds the cluster's account by a key in this place.
  const keys = join(folder, 'accounts', new URL(directory).host.replaceAll(':', '_'), email, 'keys');
  const options = { path: folder, server: directory, email, csr: 'request.pem', dns: dns.provider };
  const args = Object.entries({ ...options, ...(resolver && { 'dns.resolvers': resolver }) });
  const env = {
    PATH: process.env['PATH'],
    ...(caPem && { LEGO_CA_CERTIFICATES: 'ca.pem' }),
    ...dns.credentials,
  };
  try {
    await mkdir(keys, { recursive: true, mode: 0o700 });
    await writeFile(
      join(keys, `${email}.key`),
      createPrivateKey(keyPem).export({ type: 'sec1', format: 'pem' }),
    );
    await writeFile(join(folder, 'request.pem'), requestPem);
    await writeFile(join(folder, 'ca.pem'), caPem ?? '');
    await promisify(execFile)(
      'lego',
      [...args.map(([name, value]) => `--${name}=${value}`), '--accept-tos', 'run'],
      {
        cwd: folder,
        env,
        signal,
        timeout: timeoutMs,
      },
    ).catch((error: ExecFileException) => {
      throw new Error(`DNS-01 failed: ${withoutCredentials(reasonOf(error), dns.credentials)}`);
    });
    const files = await readdir(join(folder, 'certificates'));
    const chain = files.find((name) => name.endsWith('.crt') && !name.endsWith('.issuer.crt')) ?? 'chain.crt';
    return await readFile(join(folder, 'certificates', chain), 'utf8');
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

function reasonOf({ code, killed, stderr = '' }: ExecFileException): string {
  if (code === 'ENOENT') return 'lego is not installed. Install it on every manager: apt install lego';
  if (killed) return `lego did not finish within ${timeoutMs / 60_000} minutes`;
  // Every entry of lego's log starts with the time, and the last one says why it gave up.
  return (
    stderr
      .split(/^\d{4}\/\d\d\/\d\d [\d:]{8} /m)
      .at(-1)
      ?.trim() || `lego exited with code ${code}`
  );
}

/** Providers quote URLs and requests in their errors, and viewers can read those. Short values are settings such as a TTL. */
function withoutCredentials(message: string, credentials: Record<string, string>): string {
  return Object.entries(credentials)
    .filter(([, value]) => value.length >= 6)
    .flatMap(([name, value]) => [value, encodeURIComponent(value)].map((form) => [name, form] as const))
    .reduce((text, [name, form]) => text.replaceAll(form, `<${name}>`), message);
}
