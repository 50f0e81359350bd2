/** The node's plugins by id and by name. */
import { familiarString, parseReference, withDefaultTag } from '#libs/images';
import { EnxameError, invalidArgument } from '#libs/model';
import type { PluginRecord } from './plugin-disk.js';

export class PluginTable {
  readonly #records = new Map<string, PluginRecord>();

  /** Adds the record, or replaces the one with the same ID. */
  put(record: PluginRecord): void {
    this.#records.set(record.id, record);
  }

  drop({ id }: PluginRecord): void {
    this.#records.delete(id);
  }

  list(): PluginRecord[] {
    return [...this.#records.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** By id or name. */
  named(reference: string): PluginRecord | undefined {
    const byId = this.#records.get(reference);
    if (byId !== undefined || this.#records.size === 0) return byId;
    const name = nameIn(reference);
    return name === undefined ? undefined : this.list().find((record) => record.name === name);
  }

  /** Finds a plugin by ID, name or ID prefix. Throws `not-found`, or `invalid-argument` if the prefix is ambiguous. */
  find(reference: string): PluginRecord {
    const exact = this.named(reference);
    if (exact !== undefined) return exact;
    const found = reference === '' ? [] : this.list().filter(({ id }) => id.startsWith(reference));
    if (found.length > 1) throw invalidArgument(`multiple plugins found for "${reference}"`);
    if (found[0] === undefined) throw new EnxameError('not-found', `plugin "${reference}" not found`);
    return found[0];
  }
}

/** Expands `vieux/sshfs` to `vieux/sshfs:latest`. Undefined for an invalid name or a digest reference. */
function nameIn(text: string): string | undefined {
  try {
    const reference = withDefaultTag(parseReference(text));
    return reference.digest === undefined ? familiarString(reference) : undefined;
  } catch {
    return undefined;
  }
}
