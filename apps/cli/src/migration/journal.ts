/**
 * Records a migration's progress on disk, before each step that could not be inferred later from the engines' state.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { makeFolderSync, replaceDurablySync, takeLock } from '#libs/files';
import { UserError } from '../user-error.js';
import { kinds, type Kind } from './facts.js';
import type { Workload } from './switch-over.js';

export interface Journal {
  /**
   * preparing: dockerd's containers are still running. stopping: they are being stopped, and the volumes are copied for
   * the last time. moved: Enxame's volumes are authoritative and are never overwritten again. returning: the migration
   * is being undone, from any phase.
   */
  phase: 'none' | 'preparing' | 'stopping' | 'moved' | 'done' | 'returning';
  /** The names of the objects that migrations have created in Enxame, or were about to create. */
  made: Record<Kind, string[]>;
  /** The stopped services and containers, as dockerd had them while they ran. */
  stopped: Workload;
}

export const nothing: Workload = { services: [], containers: [] };

/** Throws if another migration is running on this machine. Otherwise holds a lock until this process exits. */
export async function beTheOnlyOne(): Promise<void> {
  if (!(await takeLock('enxame-migrate')))
    throw new UserError('another "enxame migrate" is running on this machine');
}

export class JournalFile {
  readonly folder: string;
  readonly #file: string;

  /** `stateDir` is the state directory of the Enxame node. */
  constructor(stateDir: string) {
    this.folder = join(stateDir, 'migration');
    this.#file = join(this.folder, 'journal.json');
  }

  read(): Journal {
    if (existsSync(this.#file)) return JSON.parse(readFileSync(this.#file, 'utf8')) as Journal;
    const made = Object.fromEntries(kinds.map((kind) => [kind, []])) as unknown as Journal['made'];
    return { phase: 'none', made, stopped: nothing };
  }

  write(journal: Journal): void {
    // Keep the directory private, because the journal has the services' variables, which often include passwords.
    makeFolderSync(this.folder, 0o700);
    replaceDurablySync(this.#file, JSON.stringify(journal));
  }
}
