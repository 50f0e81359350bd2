/**
 * Counts each standby's rounds in the state directory, to detect outdated copies. A node that starts without its
 * volumes' disk receives new copies. If that disk returns, it has older copies with the same IDs and a lower count.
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

  /**
   * Call it once the copy has that count. Errors are ignored, so that a full state disk does not fail the round. A
   * count that is too low never causes a copy to be refused.
   */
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
