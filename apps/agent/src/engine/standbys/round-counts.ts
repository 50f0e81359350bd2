/**
 * Counts each standby's rounds in the state directory. A node that starts without its volumes' disk gets its copies
 * again, and that disk later brings back older ones under the same IDs. Only their lower count gives them away.
 */
import { makeFolderSync, replaceDurably } from '#libs/files';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';

export class RoundCounts {
  readonly #folder: string;

  constructor(stateDir: string) {
    this.#folder = join(stateDir, 'standby-rounds');
  }

  async of(id: string): Promise<number> {
    return Number(await readFile(join(this.#folder, id), 'utf8').catch(() => 0)) || 0;
  }

  /** Call it once the copy has that count. A full state disk must not fail the round: a count that is too low refuses nothing. */
  async set(id: string, count: number): Promise<void> {
    try {
      makeFolderSync(this.#folder);
      await replaceDurably(join(this.#folder, id), String(count));
    } catch {
      return;
    }
  }

  delete(id: string): Promise<void> {
    return rm(join(this.#folder, id), { force: true });
  }
}
