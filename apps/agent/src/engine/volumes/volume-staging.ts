/** New data for a volume is assembled next to it, and replaces it only when it is complete and on disk. */
import { Turns } from '#libs/concurrency';
import { EnxameError } from '#libs/model';
import type { VolumeStore } from '#libs/runtime';
import { randomUUID } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { syncTree } from './tree-archive.js';
import { removeVolumeTree } from './volume-tree.js';

export class VolumeStaging {
  readonly #volumes: Pick<VolumeStore, 'stagingOf' | 'adoptStaged'>;
  readonly #turns = new Map<string, Turns>();
  /** By volume: the receipts of the complete directories. */
  readonly #receipts = new Map<string, string>();

  constructor(volumes: Pick<VolumeStore, 'stagingOf' | 'adoptStaged'>) {
    this.#volumes = volumes;
  }

  /**
   * Calls `write` to fill an empty directory, which is deleted if `write` fails. Returns the receipt that `adopt`
   * needs.
   */
  fill(name: string, write: (directory: string) => Promise<unknown>): Promise<string> {
    return this.fillDurably(name, async (directory) => {
      await write(directory);
      await syncTree(directory);
      return randomUUID();
    });
  }

  /** Like `fill`, for a `write` that syncs its own files and returns the receipt. */
  fillDurably(name: string, write: (directory: string) => Promise<string>): Promise<string> {
    const directory = this.#volumes.stagingOf(name);
    return this.#inTurn(name, async () => {
      await this.#discard(name);
      try {
        await mkdir(directory, { recursive: true, mode: 0o755 });
        const receipt = await write(directory);
        this.#receipts.set(name, receipt);
        return receipt;
      } catch (error) {
        await this.#discard(name);
        throw error;
      }
    });
  }

  /**
   * Replaces the volume with the staged data. If the previous volume had files, it is kept under a new name, which is
   * returned.
   */
  adopt(volume: Parameters<VolumeStore['adoptStaged']>[0], receipt: string): Promise<string | undefined> {
    const { name } = volume;
    if (this.#receipts.get(name) !== receipt)
      throw new EnxameError('conflict', `the new data for volume ${name} is no longer on the node`, {
        fault: { kind: 'staging-lost' },
      });
    return this.#inTurn(name, () => this.#volumes.adoptStaged(volume));
  }

  discard(name: string): Promise<void> {
    return this.#inTurn(name, () => this.#discard(name));
  }

  #discard(name: string): Promise<void> {
    this.#receipts.delete(name);
    return removeVolumeTree(dirname(this.#volumes.stagingOf(name)));
  }

  #inTurn<T>(name: string, work: () => Promise<T>): Promise<T> {
    this.#receipts.delete(name);
    if (!this.#turns.has(name)) this.#turns.set(name, new Turns());
    return this.#turns.get(name)!.take(work);
  }
}
