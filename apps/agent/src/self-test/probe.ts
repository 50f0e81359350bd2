/** The program `enxame-probe`, and a simulated neighbour of this machine that runs it. */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { getSystemErrorMap, promisify } from 'node:util';

export const probePort = 8080;
/** The probe exits by itself after this time, whatever happens to the agent. */
export const probeLifeSeconds = 1800;

const outcomes: Readonly<Record<number, string>> = {
  10: 'timed out',
  11: 'connection refused',
  12: 'no route to host',
  13: 'unexpected response',
  14: 'it had no effect',
};
/** The probe exits with this plus the errno of a system call that failed. */
const firstErrno = 32;
/** Exit codes from here on mean a signal. */
const firstSignal = 128;

/** Throws unless the probe's exit code means success. */
export function checkProbeExit(code: number | null): void {
  if (code === 0) return;
  const isErrno = code !== null && code > firstErrno && code < firstSignal;
  const words = isErrno ? getSystemErrorMap().get(firstErrno - code)?.[1] : outcomes[code ?? -1];
  throw new Error(words ?? `the self-test program exited with code ${code}`);
}

export async function runProbe(command: string, args: readonly string[]): Promise<void> {
  const [code] = (await once(spawn(command, args, { stdio: 'ignore' }), 'exit')) as [number | null];
  checkProbeExit(code);
}

export async function run(command: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(command, args, { maxBuffer: 64 * 1024 * 1024 })).stdout;
}

/**
 * A network namespace behind a veth pair. To the kernel it is another machine: its packets pass the same forwarding rules,
 * NAT and reverse path filter as those from outside, yet nothing leaves this machine. The namespace and the pair disappear
 * with the process, which dies with the agent.
 */
export class Neighbour {
  /** One half of a /31 from 198.18.0.0/15, which RFC 2544 reserves for tests. */
  readonly machineAddress: string;
  readonly address: string;
  /** Does not start with "e", which network managers match as Ethernet. */
  readonly #device = `selftest${randomBytes(3).toString('hex')}`;
  readonly #probePath: string;
  #process: ChildProcess | undefined;

  constructor(probePath: string) {
    const [network, host] = [`198.19.${randomInt(256)}`, 2 * randomInt(1, 127)];
    this.machineAddress = `${network}.${host}`;
    this.address = `${network}.${host + 1}`;
    this.#probePath = probePath;
  }

  /** Starts the neighbour, which answers with `token` on `probePort`. */
  async start(token: string): Promise<void> {
    const probe = spawn(this.#probePath, ['outside', `${probePort}`, token, `${probeLifeSeconds}`]);
    this.#process = probe;
    const exited = Promise.all([text(probe.stderr), once(probe, 'exit')]).then(([error]) => {
      throw new Error(`cannot create a network namespace: ${error.trim()}`);
    });
    await Promise.race([once(probe.stdout, 'data'), exited]);
    // udev would replace a MAC address that the kernel chose, possibly after the neighbour has cached it.
    const mac = ['02', ...randomBytes(5).toString('hex').match(/../g)!].join(':');
    const peer = ['peer', 'name', 'eth0', 'netns', `${probe.pid}`];
    await run('ip', 'link', 'add', this.#device, 'address', mac, 'up', 'type', 'veth', ...peer);
    await run('ip', 'address', 'add', `${this.machineAddress}/31`, 'dev', this.#device);
    await run('nsenter', ...this.#inside('ip', 'address', 'add', `${this.address}/31`, 'dev', 'eth0'));
    await run('nsenter', ...this.#inside('ip', 'link', 'set', 'eth0', 'up'));
  }

  /** Connects to a port of this machine and expects `token`. */
  connect(port: number, token: string, timeoutSeconds: number): Promise<void> {
    const probe = [this.#probePath, 'connect', this.machineAddress, `${port}`, token, `${timeoutSeconds}`];
    return runProbe('nsenter', this.#inside(...probe));
  }

  /** Fails if the kernel lacks the module that overlay networks need. The device stays down, so it opens no port. */
  async createVxlanDevice(): Promise<void> {
    const device = ['test', 'type', 'vxlan', 'id', '1', 'dstport', '4789'];
    await run('nsenter', ...this.#inside('ip', 'link', 'add', ...device)).catch(
      (error: Error & { stderr?: string }) => {
        throw new Error(error.stderr?.trim().replace(/^Error: |\.$/g, '') || error.message);
      },
    );
  }

  async stop(): Promise<void> {
    // Delete the veth pair now, because the kernel would remove it only some time after the process exits.
    await run('ip', 'link', 'delete', this.#device).catch(() => undefined);
    this.#process?.kill('SIGKILL');
  }

  #inside(...command: string[]): string[] {
    return [`--net=/proc/${this.#process?.pid}/ns/net`, ...command];
  }
}
