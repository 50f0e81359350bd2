/** How far a migration has come, on disk before each step that cannot be told from what the engines have. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { makeFolderSync, replaceDurablySync, takeLock } from '#libs/files';
import { UserError } from '../user-error.js';
import { kinds, type Kind } from './facts.js';
import type { Workload } from './switch-over.js';

export interface Journal {
  /**
   * preparing: dockerd's run. stopping: they end, and the volumes are copied for the last time. moved: Enxame's volumes are
   * the true ones, and nothing is copied over them any more. returning: the way back, from wherever it was taken.
   */
  phase: 'none' | 'preparing' | 'stopping' | 'moved' | 'done' | 'returning';
  /** Names and ids of objects that migrations have created in Enxame. */
  made: Record<Kind, string[]>;
  /** As dockerd had it while it ran. */
  stopped: Workload;
}

export const nothing: Workload = { services: [], containers: [] };

/** The lock is held until this process exits. */
export async function beTheOnlyOne(): Promise<void> {
  if (!(await takeLock('enxame-migrate')))
    throw new UserError('another "enxame migrate" is running on this machine');
}

export class JournalFile {
  readonly folder: string;
  readonly #file: string;

  /** `stateDir`: of the node that things come to. */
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
    // Environments of services are in it, and often passwords in those.
    makeFolderSync(this.folder, 0o700);
    replaceDurablySync(this.#file, JSON.stringify(journal));
  }
}
