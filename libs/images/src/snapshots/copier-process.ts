/** A running `enxame-unpack` that answers each command on stdin with one line. */
import { EnxameError } from '#libs/model';
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { defaultUnpackProgram, failure } from '../layers/unpack-program.js';

const exitNoView = 5;

/** Only a `TreeMirror` can copy these trees. The message says why. */
export class ViewUnavailable extends EnxameError {}

export class CopierProcess {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #ended: Promise<EnxameError>;
  readonly #waiting: ((line: string) => void)[] = [];

  /** `what` is the start of every error message. */
  constructor(what: string, argv: string[]) {
    const child = spawn(defaultUnpackProgram(), argv, { env: {} });
    this.#child = child;
    let [output, errors] = ['', ''];
    // Ignore a broken pipe. If the program exits early, its own message says why.
    child.stdin.on('error', () => undefined);
    child.stderr.setEncoding('utf8').on('data', (text: string) => (errors += text));
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      const lines = (output + text).split('\n');
      output = lines.pop()!;
      for (const line of lines) this.#waiting.shift()?.(line);
    });
    this.#ended = new Promise((resolve) => {
      child.once('error', (cause) => resolve(new EnxameError('internal', what, { cause })));
      child.once('close', (exitCode, signal) => {
        const message = errors.split('\n')[0]!;
        resolve(
          exitCode === exitNoView
            ? new ViewUnavailable('failed-precondition', message)
            : failure(what, { exitCode, signal, message }),
        );
      });
    });
  }

  /** An abort kills the program. */
  async ask(command: string, signal?: AbortSignal): Promise<string> {
    signal?.throwIfAborted();
    const kill = (): void => void this.#child.kill('SIGKILL');
    signal?.addEventListener('abort', kill);
    this.#child.stdin.write(command);
    const answer = await Promise.race([
      new Promise<string>((resolve) => this.#waiting.push(resolve)),
      this.#ended,
    ]);
    signal?.removeEventListener('abort', kill);
    signal?.throwIfAborted();
    if (typeof answer !== 'string') throw answer;
    return answer;
  }

  /** Kills the program, and resolves once it can no longer write anything. */
  async close(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#ended;
  }
}
