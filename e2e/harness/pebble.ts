/** Pebble, Let's Encrypt's test CA, with relays that forward its validation requests to the cluster. */
import { createRootCa, issueApiCertificate } from '#libs/pki';
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect, createServer, type AddressInfo, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BusyFront } from './busy-front.js';
import { eventually, run } from './cluster.js';

export class Pebble {
  /**
   * Returns the address to which a validation on port 80 or 443 is forwarded, or undefined to simulate a closed port.
   */
  route: (port: number) => Promise<string | undefined> = async () => undefined;
  log = '';
  directory = '';
  /** HMAC keys by key ID. If set before the start, every account must be bound to one of them. */
  externalAccounts: Record<string, string> | undefined;
  /** The proxy through which all requests to Pebble pass. */
  front: BusyFront | undefined;
  readonly #folder = mkdtempSync(join(tmpdir(), 'enxame-pebble-'));
  /** The root of Pebble's own HTTPS, for `--ca`. */
  readonly caFile = join(this.#folder, 'ca.pem');
  /** The root of the certificates that it issues. */
  readonly issuerFile = join(this.#folder, 'issuer.pem');
  readonly #relays: Server[] = [];
  #process: ChildProcess | undefined;

  /** `dnsServer` must resolve names to 127.0.0.1. */
  async start(address: string, dnsServer: string, lifeSeconds = 90 * 86_400): Promise<void> {
    const file = (name: string, content: string): string => {
      writeFileSync(join(this.#folder, name), content);
      return join(this.#folder, name);
    };
    const ca = await createRootCa({ nowMs: Date.now() });
    const { keyPem, certificatePem } = await issueApiCertificate({ ca, names: [address], nowMs: Date.now() });
    file('ca.pem', ca.certificatePem);
    const port = await freePort(address);
    const pebble = {
      listenAddress: `${address}:${port}`,
      externalAccountBindingRequired: this.externalAccounts !== undefined,
      externalAccountMACKeys: this.externalAccounts,
      managementListenAddress: `${address}:${await freePort(address)}`,
      certificate: file('certificate.pem', certificatePem),
      privateKey: file('key.pem', keyPem),
      httpPort: await this.#relay(80),
      tlsPort: await this.#relay(443),
      certificateValidityPeriod: lifeSeconds,
      domainBlocklist: ['blocked.test'],
      retryAfter: { authz: 0, order: 0 },
    };
    const args = ['-config', file('config.json', JSON.stringify({ pebble })), '-dnsserver', dnsServer];
    this.#process = spawn('pebble', args, {
      env: { ...process.env, PEBBLE_VA_NOSLEEP: '1', PEBBLE_AUTHZREUSE: '0' },
    });
    for (const stream of [this.#process.stdout, this.#process.stderr])
      stream?.on('data', (text: Buffer) => (this.log += text));
    this.front = new BusyFront(
      { host: address, port, ca: ca.certificatePem },
      { key: keyPem, cert: certificatePem },
    );
    this.directory = `${await this.front.listen()}/dir`;
    const root = ['-o', this.issuerFile, `https://${pebble.managementListenAddress}/roots/0`];
    const fetches = async (...more: string[]): Promise<boolean> =>
      (await run('curl', ['-sf', '--noproxy', '*', '--cacert', this.caFile, ...more])).code === 0;
    await eventually('Pebble', 60_000, async () => (await fetches(...root)) && fetches(this.directory));
  }

  /** How many lines of the log match. */
  count(pattern: RegExp): number {
    return this.log.split('\n').filter((line) => pattern.test(line)).length;
  }

  stop(): void {
    this.#process?.kill('SIGKILL');
    this.front?.close();
    for (const relay of this.#relays) relay.close();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #relay(port: number): Promise<number> {
    const relay = createServer(async (client) => {
      client.on('error', () => undefined);
      const host = await this.route(port);
      if (host === undefined) client.destroy();
      else client.pipe(connect(port, host).on('error', () => client.destroy())).pipe(client);
    });
    this.#relays.push(relay);
    await once(relay.listen(0, '127.0.0.1'), 'listening');
    return (relay.address() as AddressInfo).port;
  }
}

async function freePort(address: string): Promise<number> {
  const server = createServer();
  await once(server.listen(0, address), 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}
