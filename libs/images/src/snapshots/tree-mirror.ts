/** Drives the C program that copies directory trees while they change. `native/mirror.h` has the protocol. */
import { CopierProcess } from './copier-process.js';

export interface TreeSize {
  /** Regular files, and the sum of their sizes. Each name of a hard link counts. */
  files: number;
  bytes: number;
  /** The space that a copy needs. */
  diskBytes: number;
}

export interface MirrorPass {
  /** Empty for a view, which reports its sizes only when it is opened. */
  trees: TreeSize[];
  /** Without the time for flushing the sources, which a frozen pass does not do. */
  workMs: number;
}

/** Paths below a source that are left out, such as `cache/pages`. They are compared as text: no patterns, `.` or extra slashes. */
type Exclusions = readonly string[] | undefined;

export interface MirrorOptions {
  /** The start of every error message. */
  what: string;
  /** Each `copy` and `scratch` are empty directories on one file system. */
  trees: readonly { source: string; copy: string; exclude?: Exclusions }[];
  /** Remove this directory before using the copies, because it holds an extra link to each hard-linked file. */
  scratch: string;
  /** A pass fails rather than leave less free space than this. */
  reserveBytes: number;
}

export class TreeMirror {
  readonly #process: CopierProcess;

  static start({ what, trees, scratch, reserveBytes }: MirrorOptions): TreeMirror {
    return new TreeMirror(what, ['mirror', String(reserveBytes), scratch, ...treeArguments(trees)]);
  }

  static async measure(directory: string, signal?: AbortSignal, exclude?: Exclusions): Promise<TreeSize> {
    const program = new TreeMirror(`cannot read ${directory}`, [
      'measure',
      directory,
      '--',
      ...excluded(directory, exclude),
    ]);
    return (await program.pass('live', signal).finally(() => program.close())).trees[0]!;
  }

  private constructor(what: string, argv: string[]) {
    this.#process = new CopierProcess(what, argv);
  }

  /** Brings the copies up to date. A frozen pass is the last, and makes them exact if nothing writes meanwhile. */
  pass(writers: 'live' | 'frozen', signal?: AbortSignal): Promise<MirrorPass> {
    return runPass(this.#process, writers.charAt(0), signal);
  }

  close(): Promise<void> {
    return this.#process.close();
  }
}

const excluded = (source: string, exclude: Exclusions = []): string[] =>
  exclude.map((path) => `${source}/${path}`);

export function treeArguments(trees: MirrorOptions['trees']): string[] {
  const paths = trees.flatMap(({ source, copy }) => [source, copy]);
  return [...paths, '--', ...trees.flatMap(({ source, exclude }) => excluded(source, exclude))];
}

export async function runPass(
  process: CopierProcess,
  command: string,
  signal?: AbortSignal,
): Promise<MirrorPass> {
  const startMs = performance.now();
  const answer = await process.ask(command, signal);
  const trees = Array.from(answer.matchAll(/(\S+) (\S+) (\S+) /g), ([, files, bytes, diskBytes]) => ({
    files: Number(files),
    bytes: Number(bytes),
    diskBytes: Number(diskBytes),
  }));
  return { trees, workMs: Math.max(0, performance.now() - startMs - Number(answer.split(' ').at(-1))) };
}
