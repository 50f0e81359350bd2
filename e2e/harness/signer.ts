/** Debian's `cfssl serve` as an external CA: it has the key of a cluster's root, and signs over mutual TLS. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually, run } from './cluster.js';

const usages = ['digital signature', 'server auth', 'client auth'];

export class CfsslSigner {
  readonly #folder = mkdtempSync(join(tmpdir(), 'enxame-cfssl-'));
  #child: ChildProcess | undefined;

  readonly #host: string;
  readonly #port: number;

  constructor(host: string, port: number) {
    this.#host = host;
    this.#port = port;
  }

  get url(): string {
    return `https://${this.#host}:${this.#port}/api/v1/cfssl/sign`;
  }

  /** `clientRoots` is the PEM of the roots whose client certificates the signer accepts. */
  async start(certificateFile: string, keyFile: string, clientRoots: string): Promise<void> {
    await this.#stop();
    const write = (name: string, content: object | string): string => {
      const file = join(this.#folder, name);
      writeFileSync(file, typeof content === 'string' ? content : JSON.stringify(content), { mode: 0o600 });
      return file;
    };
    const config = write('config.json', { signing: { default: { expiry: '2160h', usages } } });
    const authority = ['-ca', certificateFile, '-ca-key', keyFile, '-config', config];
    const request = write('request.json', { hosts: [this.#host], key: { algo: 'ecdsa', size: 256 } });
    const made = await run('cfssl', ['gencert', ...authority, request]);
    if (made.code !== 0) throw new Error(`cfssl gencert: ${made.stderr}`);
    const { cert, key } = JSON.parse(made.stdout) as { cert: string; key: string };
    const tls = ['-tls-cert', write('tls.pem', cert), '-tls-key', write('tls.key', key)];
    tls.push('-mutual-tls-ca', write('clients.pem', clientRoots));
    const address = ['-address', this.#host, '-port', String(this.#port)];
    this.#child = spawn('cfssl', ['serve', ...address, ...authority, ...tls], { stdio: 'ignore' });
    await eventually('the external CA', 15_000, () => answers(this.#host, this.#port));
  }

  async end(): Promise<void> {
    await this.#stop();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #stop(): Promise<void> {
    if (this.#child?.kill('SIGKILL')) await once(this.#child, 'exit');
  }
}

function answers(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, host, () => {
      socket.destroy();
      resolve(true);
    });
    socket.on('error', () => resolve(false));
  });
}
