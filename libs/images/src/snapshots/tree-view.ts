/** Drives the C program that shows trees as they were at one instant, without copying all files. See `native/view.h`. */
import { randomBytes } from 'node:crypto';
import { unmountView } from '../layers/unpack-program.js';
import { CopierProcess } from './copier-process.js';
import { runPass, treeArguments, type MirrorOptions, type MirrorPass, type TreeSize } from './tree-mirror.js';

/** Each `copy` is where the view is mounted. `scratch` is needed until `close`. */
export interface ViewOptions extends MirrorOptions {
  /** Files that have changed since this time are copied, so that a later change cannot make their reads fail. */
  copySinceMs: number;
  /** The space for those copies. Reflinks, and files that are changing right now, do not count. */
  budgetBytes: number;
}

export class TreeView {
  readonly #process: CopierProcess;
  readonly #mounts: string[];

  constructor({ what, trees, scratch, reserveBytes, budgetBytes, copySinceMs }: ViewOptions) {
    const limits = [reserveBytes, budgetBytes, copySinceMs / 1000].map((each) => String(Math.floor(each)));
    this.#mounts = trees.map(({ copy }) => copy);
    this.#process = new CopierProcess(what, ['view', ...limits, scratch, ...treeArguments(trees)]);
  }

  /** The frozen pass is the last, and records the instant. Any pass may throw `ViewUnavailable`. */
  pass(writers: 'live' | 'frozen', signal?: AbortSignal): Promise<MirrorPass> {
    return runPass(this.#process, writers.charAt(0), signal);
  }

  /** Makes the views readable. `epoch` must have been taken from `ClockEpochs` after the frozen pass. */
  async open(epoch: string, signal?: AbortSignal): Promise<TreeSize[]> {
    return (await runPass(this.#process, `s${epoch} ${randomBytes(8).toString('hex')}\n`, signal)).trees;
  }

  /** Whether an open or a read was refused because a file or the clock had changed. If so, retry with a new view. */
  async isOutdated(): Promise<boolean> {
    return (await this.#process.ask('?')) === '1';
  }

  async close(): Promise<void> {
    await this.#process.close();
    for (const mount of this.#mounts) await unmountView(mount);
  }
}
