/** Runs nft scripts, each as one kernel transaction. */
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { mustRun } from './command.js';
import { NftShell } from './nft-shell.js';

export class NftScripts {
  readonly #shell = new NftShell();
  readonly #stateDir: string;
  readonly #file: string;

  constructor(stateDir: string) {
    this.#stateDir = stateDir;
    this.#file = join(stateDir, 'balancer.nft');
  }

  /**
   * nft reads scripts from a file. If the disk is full, falls back to a pipe, because a full disk must not keep dead
   * endpoints in the balancer. `cat` supplies the pipe, because nft cannot open the socket pair that Node gives a child
   * as stdin.
   */
  async run(script: string): Promise<void> {
    try {
      await mkdir(this.#stateDir, { recursive: true });
      await writeFile(this.#file, script);
    } catch {
      return this.pipe(script);
    }
    await this.#shell.run(this.#file);
  }

  /** Runs a script without writing a file. */
  async pipe(script: string): Promise<void> {
    await mustRun('sh', ['-c', 'cat | nft -f -'], script);
  }

  close(): void {
    this.#shell.close();
  }

  async remove(): Promise<void> {
    await rm(this.#file, { force: true });
  }
}
