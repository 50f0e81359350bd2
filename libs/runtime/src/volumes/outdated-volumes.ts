/**
 * A node that starts without its volumes' disk can get a newer copy of a volume, or hear that a standby has taken over.
 * When the disk returns, it has the old data under the live name. These records are in the state directory, and so
 * recognize that data whichever disk is mounted.
 */
import { makeFolderSync, replaceDurably } from '#libs/files';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';

export interface Outdated {
  /** A volume of this name that was created earlier is out of date. */
  beforeMs: number;
  /** The name that the user was told it would get. */
  keptAs?: string;
}

export class OutdatedVolumes {
  readonly #folder: string;

  constructor(stateDir: string) {
    this.#folder = join(stateDir, 'outdated-volumes');
  }

  async get(name: string): Promise<Outdated | undefined> {
    const text = await readFile(join(this.#folder, name), 'utf8').catch(() => undefined);
    try {
      return text === undefined ? undefined : (JSON.parse(text) as Outdated);
    } catch {
      // Ignore a damaged record, so that it does not hide the volume.
      return undefined;
    }
  }

  async set(name: string, record: Outdated): Promise<void> {
    const known = await this.get(name);
    if (known?.beforeMs === record.beforeMs && known.keptAs === record.keptAs) return;
    makeFolderSync(this.#folder);
    // The dot keeps the temporary file apart from the records, because no volume's name begins with one.
    const temporary = join(this.#folder, `.${name}`);
    await replaceDurably(join(this.#folder, name), JSON.stringify(record), { temporary });
  }

  delete(name: string): Promise<void> {
    return rm(join(this.#folder, name), { force: true });
  }
}
