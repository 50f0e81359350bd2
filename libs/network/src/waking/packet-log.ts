/** Runs `enxame-ports hold`, which passes on the packets that the balancer logs, and sends them again later. */
import { describeError } from '#libs/model';
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { NodeNetworkOptions } from '../contract.js';
import { mustRun } from '../kernel/command.js';

const retryMs = 5_000;

export class PacketLog {
  readonly #node: NodeNetworkOptions;
  readonly #receive: (packet: Buffer) => void;
  /** The netfilter log group, taken from the bits of `markBase` that differ between clusters in one namespace. */
  readonly #group: number;
  #child: ChildProcessWithoutNullStreams | undefined;
  #opening: Promise<number | undefined> | undefined;
  #failure: { atMs: number; reason: string } | undefined;

  constructor(node: NodeNetworkOptions, receive: (packet: Buffer) => void) {
    this.#node = node;
    this.#receive = receive;
    this.#group = (node.markBase >>> 12) & 0xffff;
  }

  /** Starts the program unless it runs. Returns the log group, or undefined if this node cannot hold connections. */
  async open(): Promise<number | undefined> {
    if (this.#failure !== undefined && performance.now() - this.#failure.atMs < retryMs) return undefined;
    this.#opening ??= this.#start().catch((error: unknown) => {
      const reason = `connections from this node cannot wake a sleeping service, only name lookups can: ${describeError(error)}`;
      if (reason !== this.#failure?.reason) this.#node.warn?.(reason);
      this.#failure = { atMs: performance.now(), reason };
      this.#opening = undefined;
      return undefined;
    });
    return this.#opening;
  }

  send(packet: Buffer): void {
    this.#child?.stdin.write(`${packet.toString('hex')}\n`);
  }

  async close(): Promise<void> {
    await this.#opening;
    const child = this.#child;
    if (child !== undefined) await new Promise((resolve) => child.once('close', resolve).kill('SIGKILL'));
  }

  async #start(): Promise<number | undefined> {
    const { ports, markBase } = this.#node;
    if (ports === undefined) return undefined;
    // Check that the kernel supports the log rule. A missing module would fail the balancer's whole transaction.
    await mustRun('nft', [
      '--check',
      `table ip enxame_check { chain check { limit rate 1/second log group ${this.#group}; }; }`,
    ]);
    const child = spawn(ports.binaryPath, ['hold', String(this.#group), String(markBase)]);
    this.#child = child;
    return new Promise((resolve, reject) => {
      let errors = '';
      child.on('error', reject);
      child.on('close', () => {
        this.#child = undefined;
        this.#opening = undefined;
        reject(new Error(errors.trim()));
      });
      child.stdin.on('error', reject);
      child.stderr.on('data', (text: Buffer) => (errors += text.toString()));
      createInterface({ input: child.stdout }).on('line', (line) =>
        line === 'ready' ? resolve(this.#group) : this.#receive(Buffer.from(line, 'hex')),
      );
    });
  }
}
