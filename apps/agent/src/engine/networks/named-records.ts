/** Records with unique names, all stored in one file. */
import { makeFolderSync, readIfPresent, replaceDurablySync } from '#libs/files';
import type { Log } from '#libs/log';
import { EnxameError, invalidArgument } from '#libs/model';
import { renameSync } from 'node:fs';
import { join } from 'node:path';

const networksMax = 1_000;

export class NamedRecords<T extends { id: string; name: string }> {
  readonly #folder: string;
  readonly #fileName: string;
  #records: T[] = [];

  constructor(folder: string, fileName: string) {
    this.#folder = folder;
    this.#fileName = fileName;
  }

  /**
   * A file that cannot be parsed is moved aside for manual repair. The node then runs without these networks, and
   * containers on them report the missing network. Any other failure stops the agent's start.
   */
  load(log: Log): void {
    const file = join(this.#folder, this.#fileName);
    const text = readIfPresent(file);
    if (text === undefined) return;
    try {
      this.#records = JSON.parse(text) as T[];
    } catch (error) {
      const kept = `${file}.damaged`;
      renameSync(file, kept);
      log('error', "the list of this node's local networks is damaged; create the networks again", {
        kept,
        error,
      });
    }
  }

  list(): readonly T[] {
    return this.#records;
  }

  /** Finds a record by name, ID or unique ID prefix. */
  find(reference: string): T | undefined {
    const exact = this.#records.find(({ id, name }) => name === reference || id === reference);
    if (exact !== undefined || reference === '') return exact;
    const found = this.#records.filter(({ id }) => id.startsWith(reference));
    if (found.length > 1) {
      throw invalidArgument(`network ${reference} is ambiguous (${found.length} matches found on name)`);
    }
    return found[0];
  }

  add(record: T): void {
    const { name } = record;
    if (this.#records.some((present) => present.name === name)) {
      throw new EnxameError('conflict', `network with name ${name} already exists`);
    }
    if (this.#records.length >= networksMax) {
      throw new EnxameError(
        'resource-exhausted',
        `cannot create the network: a node can have at most ${networksMax} networks`,
      );
    }
    this.#save([...this.#records, record]);
  }

  remove(id: string): void {
    this.#save(this.#records.filter((record) => record.id !== id));
  }

  #save(records: T[]): void {
    makeFolderSync(this.#folder, 0o755);
    replaceDurablySync(join(this.#folder, this.#fileName), JSON.stringify(records));
    this.#records = records;
  }
}
