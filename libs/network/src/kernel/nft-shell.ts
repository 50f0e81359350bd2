/**
 * A long-lived `nft` process that applies scripts. A process per change takes several times as long, because it must
 * start, link and, on exit, wait for the kernel to free what the change removed.
 *
 * `nft -i` reads one line at a time and prints nothing on success. Each script is one `include` of its file, and so one
 * transaction. It is followed by the name of a nonexistent file as a marker. The marker's error arrives on the same
 * pipe after all earlier output, and signals that the script has finished.
 */
import { Turns } from '#libs/concurrency';
import { spawn, type ChildProcessByStdio } from 'node:child_process';
import type { Readable, Writable } from 'node:stream';
import { EnxameError } from '#libs/model';
import { mustRun } from './command.js';

type Shell = ChildProcessByStdio<Writable, Readable, null>;

const answerMsMax = 20_000;
const outputLengthMax = 64 * 1024;
const errorTextLengthMax = 600;
/** `include` interprets patterns, so paths with other characters are run by a separate `nft` process. */
const plainPath = /^[\w./-]+$/;

interface Waiter {
  mark: string;
  resolve(output: string): void;
  reject(error: Error): void;
}

export class NftShell {
  #shell: Shell | undefined;
  #output = '';
  #waiter: Waiter | undefined;
  #sequence = 0;
  readonly #turns = new Turns();

  /** Applies the script in this file as one transaction. */
  run(file: string): Promise<void> {
    return this.#turns.take(() => this.#run(file));
  }

  close(): void {
    this.#end(new EnxameError('unavailable', 'nft was stopped'));
  }

  async #run(file: string): Promise<void> {
    if (!plainPath.test(file)) {
      await mustRun('nft', ['-f', file]);
      return;
    }
    // Discard the first output of `nft -i`, which is about its missing terminal and is not a script error.
    if (this.#shell === undefined) await this.#include('/dev/null');
    const output = await this.#include(file);
    if (output === '') return;
    throw new EnxameError('internal', `nft refused ${file}: ${output.slice(0, errorTextLengthMax)}`);
  }

  #include(file: string): Promise<string> {
    const shell = (this.#shell ??= this.#start());
    const mark = `/enxame-script-${++this.#sequence}-ends`;
    const timer = setTimeout(() => {
      this.#end(new EnxameError('deadline-exceeded', `the nft command timed out while loading ${file}`));
    }, answerMsMax);
    return new Promise<string>((resolve, reject) => {
      this.#output = '';
      this.#waiter = { mark, resolve, reject };
      shell.stdin.write(`include "${file}"\ninclude "${mark}"\n`);
    }).finally(() => clearTimeout(timer));
  }

  #start(): Shell {
    // One pipe for both outputs keeps their order.
    const shell = spawn('sh', ['-c', 'exec nft -i 2>&1'], { stdio: ['pipe', 'pipe', 'ignore'] });
    const ended = (): void => {
      if (this.#shell === shell)
        this.#end(new EnxameError('unavailable', `nft exited: ${this.#output.trim()}`));
    };
    shell.stdout.on('data', (chunk: Buffer) => {
      if (this.#shell === shell) this.#take(chunk.toString());
    });
    shell.stdin.on('error', () => undefined);
    shell.once('error', ended);
    shell.once('close', ended);
    // The shell must not keep a process alive that has nothing else to do.
    shell.unref();
    return shell;
  }

  #take(text: string): void {
    this.#output = (this.#output + text).slice(-outputLengthMax);
    if (this.#waiter === undefined || !this.#output.includes(this.#waiter.mark)) return;
    // Remove the markers' errors. Each has several lines, and the last lines of the previous one may have arrived late.
    const output = this.#output
      .split('\n')
      .filter((line) => !line.includes('/enxame-script-') && !/^\^*$/.test(line))
      .join('\n')
      .trim();
    this.#waiter.resolve(output);
    this.#waiter = undefined;
  }

  #end(error: Error): void {
    this.#shell?.stdin.end();
    this.#shell?.kill('SIGKILL');
    this.#waiter?.reject(error);
    this.#shell = this.#waiter = undefined;
  }
}
