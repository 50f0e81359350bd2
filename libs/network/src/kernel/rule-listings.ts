/**
 * Lists nftables rules, and keeps each listing until the kernel reports a change. The node checks the rules every few seconds,
 * and starting a program for each check would be much of an idle agent's CPU time.
 */
import { Turns } from '#libs/concurrency';
import { spawn, type ChildProcess } from 'node:child_process';
import type { Socket } from 'node:net';
import { runCommand, type CommandResult } from './command.js';

const answerMsMax = 2_000;

export class RuleListings {
  readonly #binaryPath: string | undefined;
  readonly #turns = new Turns();
  #reader: ChildProcess | undefined;
  #answer: ((generation?: string) => void) | undefined;
  #kept = { generation: '', listings: new Map<string, CommandResult>() };

  /** Without the path of `enxame-ports`, every call runs its command. */
  constructor(binaryPath: string | undefined) {
    this.#binaryPath = binaryPath;
  }

  /** Only for output that packets do not change: counters and dynamic sets would be out of date. */
  async list(program: string, args: readonly string[]): Promise<CommandResult> {
    const generation = await this.#turns.take(() => this.#readGeneration());
    if (generation === undefined) return runCommand(program, args);
    if (generation !== this.#kept.generation) this.#kept = { generation, listings: new Map() };
    const { listings } = this.#kept;
    const key = JSON.stringify([program, args]);
    const result = listings.get(key) ?? (await runCommand(program, args));
    if (result.code === 0) listings.set(key, result);
    return result;
  }

  /** The next `list` starts the reader again. */
  close(): void {
    this.#reader?.kill('SIGKILL');
    this.#reader = undefined;
    this.#answer?.();
  }

  async #readGeneration(): Promise<string | undefined> {
    if (this.#binaryPath === undefined) return undefined;
    this.#reader ??= this.#startReader(this.#binaryPath);
    this.#reader.stdin?.write('\n');
    const timer = setTimeout(() => this.close(), answerMsMax);
    const generation = await new Promise<string | undefined>((resolve) => (this.#answer = resolve));
    clearTimeout(timer);
    return generation;
  }

  #startReader(binaryPath: string): ChildProcess {
    const reader: ChildProcess = spawn(binaryPath, ['generation'], { stdio: ['pipe', 'pipe', 'ignore'] });
    const ended = (): void => {
      if (this.#reader === reader) this.close();
    };
    reader.on('error', ended).on('exit', ended).unref();
    // The pipes are missing if this process has run out of file descriptors.
    for (const pipe of [reader.stdin, reader.stdout]) (pipe as Socket | null)?.on('error', ended).unref();
    reader.stdout?.on('data', (line: Buffer) => {
      if (this.#reader === reader) this.#answer?.(line.toString());
    });
    return reader;
  }
}
