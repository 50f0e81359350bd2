/** Drives the C program that copies directory trees while they change. `native/mirror.h` has the protocol. */
import { EnxameError } from '#libs/model';
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { defaultUnpackProgram, failure } from './unpack-program.js';

export interface TreeSize {
  /** Regular files, and the sum of their sizes. Each name of a hard link counts. */
  files: number;
  bytes: number;
  /** The space that a copy needs. */
  diskBytes: number;
}

export interface MirrorPass {
  trees: TreeSize[];
  /** Without the time for flushing the sources, which a frozen pass does not do. */
  workMs: number;
}

export interface MirrorOptions {
  /** The start of every error message. */
  what: string;
  /** Each `copy` and `scratch` are empty directories on one file system. */
  trees: readonly { source: string; copy: string }[];
  /** Remove it before using the copies: it has one more name of each hard link. */
  scratch: string;
  /** A pass fails rather than leave less free space than this. */
  reserveBytes: number;
}

export class TreeMirror {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #ended: Promise<EnxameError>;
  #answer: ((line: string) => void) | undefined;

  static start({ what, trees, scratch, reserveBytes }: MirrorOptions): TreeMirror {
    const paths = trees.flatMap(({ source, copy }) => [source, copy]);
    return new TreeMirror(what, ['mirror', String(reserveBytes), scratch, ...paths]);
  }

  static async measure(directory: string, signal?: AbortSignal): Promise<TreeSize> {
    const program = new TreeMirror(`cannot read ${directory}`, ['measure', directory]);
    return (await program.pass('live', signal).finally(() => program.close())).trees[0]!;
  }

  private constructor(what: string, argv: string[]) {
    const child = spawn(defaultUnpackProgram(), argv, { env: {} });
    this.#child = child;
    let [output, errors] = ['', ''];
    // If the program exits early, its own message says why.
    child.stdin.on('error', () => undefined);
    child.stderr.setEncoding('utf8').on('data', (text: string) => (errors += text));
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      output += text;
      if (!output.endsWith('\n')) return;
      this.#answer?.(output);
      output = '';
    });
    this.#ended = new Promise((resolve) => {
      child.once('error', (cause) => resolve(new EnxameError('internal', what, { cause })));
      child.once('close', (exitCode, signal) =>
        resolve(failure(what, { exitCode, signal, output, message: errors.split('\n')[0]! })),
      );
    });
  }

  /** Brings the copies up to date. A frozen pass is the last, and makes them exact if nothing writes meanwhile. */
  async pass(writers: 'live' | 'frozen', signal?: AbortSignal): Promise<MirrorPass> {
    signal?.throwIfAborted();
    const kill = (): void => void this.#child.kill('SIGKILL');
    signal?.addEventListener('abort', kill);
    const startMs = performance.now();
    this.#child.stdin.write(writers.charAt(0));
    const answer = await Promise.race([
      new Promise<string>((resolve) => (this.#answer = resolve)),
      this.#ended,
    ]);
    signal?.removeEventListener('abort', kill);
    signal?.throwIfAborted();
    if (typeof answer !== 'string') throw answer;
    const trees = Array.from(answer.matchAll(/(\S+) (\S+) (\S+) /g), ([, files, bytes, diskBytes]) => ({
      files: Number(files),
      bytes: Number(bytes),
      diskBytes: Number(diskBytes),
    }));
    return { trees, workMs: Math.max(0, performance.now() - startMs - Number(answer.split(' ').at(-1))) };
  }

  /** Resolves when the program writes nothing any more. */
  async close(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#ended;
  }
}
