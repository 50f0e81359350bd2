/** The operations on one restic repository. Failures are `ResticError`s. */
import type { Readable, Writable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { ResticError, resticFailureOf, wrongContents } from './restic-error.js';
import { runRestic, type RepositoryAccess, type ResticOptions, type RunOptions } from './run-restic.js';
import { abandonedIn } from './volume-snapshots.js';
import { mkdir } from 'node:fs/promises';

export interface Snapshot {
  id: string;
  atMs: number;
  tags: string[];
  files: number;
  bytes: number;
  /** What the snapshot added to the target, after compression. */
  addedBytes: number;
}

export type BackupSource = ({ directory: string } | { stdin: Readable; filename: string }) & {
  /** Tags must not contain commas, because restic splits them there. */
  tags?: readonly string[];
  atMs?: number;
  /** Reads every file, even if an earlier snapshot seems to have it. */
  force?: boolean;
  /** Keeps the snapshot of a backup that failed to read some files, so that the next attempt need not read the others again. */
  keepsPartial?: boolean;
};

interface Summary {
  total_files_processed?: number;
  total_bytes_processed?: number;
  data_added_packed?: number;
}

type BackupMessage = Summary & { snapshot_id?: string };

/**
 * Waits for a lock that another cluster may hold. The wait must be shorter than the silence limit that kills restic.
 */
export const waitForLock = '--retry-lock=20s';

export class Repository {
  readonly #access: RepositoryAccess;
  readonly #options: ResticOptions;

  constructor(access: RepositoryAccess, options: ResticOptions = {}) {
    this.#access = access;
    this.#options = options;
  }

  get location(): string {
    return `${this.#access.target.address}/${this.#access.name}`;
  }

  /** Runs any command of restic, and returns its output. */
  run(args: readonly string[], options: RunOptions = {}): Promise<string> {
    return runRestic(this.#access, args, { ...this.#options, ...options });
  }

  /** Creates the repository only if the target says that there is none. */
  async ensure(): Promise<void> {
    if ((await this.#read(['cat', 'config'])) === undefined) await this.run(['init']);
  }

  /** A directory's contents become the root of the snapshot. */
  async backup(source: BackupSource): Promise<Omit<Snapshot, 'atMs' | 'tags'>> {
    const { tags = [], atMs } = source;
    let summary: BackupMessage = {};
    const onLine = (line: string): void => void (summary = summaryIn<BackupMessage>(line) ?? summary);
    const time =
      atMs === undefined ? [] : ['--time', new Date(atMs).toISOString().slice(0, 19).replace('T', ' ')];
    const args = [
      'backup',
      '--json',
      waitForLock,
      '--host=enxame',
      '--group-by=host',
      ...tagged(tags),
      ...time,
    ];
    if (source.force) args.push('--force');
    try {
      if ('directory' in source) await this.run([...args, '.'], { cwd: source.directory, onLine });
      else
        await this.run([...args, '--stdin', `--stdin-filename=${source.filename}`], {
          stdin: source.stdin,
          onLine,
        });
    } catch (error) {
      // Remove the partial snapshot, which restic stores even if it could not read some files.
      if (summary.snapshot_id !== undefined && !source.keepsPartial)
        await this.forget([summary.snapshot_id]).catch(() => undefined);
      throw error;
    }
    if (summary.snapshot_id === undefined)
      throw new ResticError('failed', this.#access.name, 'it reported no snapshot');
    return { id: summary.snapshot_id, ...sizesOf(summary) };
  }

  /** The snapshots that have all of these tags, oldest first. Empty if there is no repository. */
  async snapshots(tags: readonly string[] = []): Promise<Snapshot[]> {
    const output = (await this.#read(['snapshots', '--json', ...tagged(tags)])) ?? '[]';
    return (JSON.parse(output) as { id: string; time: string; tags?: string[]; summary?: Summary }[])
      .map((each) => ({
        id: each.id,
        atMs: Date.parse(each.time),
        tags: each.tags ?? [],
        ...sizesOf(each.summary ?? {}),
      }))
      .sort((a, b) => a.atMs - b.atMs);
  }

  /**
   * Restores `snapshot`, which is `ID` or `ID:/PATH`. Takes no lock, so that it works on a full target, and after a
   * node has died while holding a lock.
   */
  async restore(snapshot: string, directory: string): Promise<void> {
    // Search all of stderr for signs of damage. restic continues after a damaged file, so its last lines name only the
    // consequences.
    let tail = '';
    let symptom: string | undefined;
    const onStderr = (chunk: string): void => {
      tail = tail.slice(-200) + chunk;
      symptom ??= wrongContents.exec(tail)?.[0];
    };
    const args = ['restore', '--no-lock', '--quiet', '--verify', '--sparse', '--target', directory, snapshot];
    await mkdir(directory, { recursive: true, mode: 0o700 });
    await this.run(args, { onStderr, restoresInto: directory }).catch((error: unknown) => {
      const isUnexplained = resticFailureOf(error) === 'failed';
      throw isUnexplained && symptom ? new ResticError('failed', this.location, symptom) : error;
    });
  }

  /** Ends `destination` only after the whole file was written. On failure, destroys it. */
  async dump(snapshot: string, path: string, destination: Writable): Promise<void> {
    try {
      await this.run(['dump', '--no-lock', snapshot, path], { stdout: destination });
    } catch (error) {
      destination.destroy();
      throw error;
    }
    await finished(destination.end(), { readable: false });
  }

  /**
   * Removes snapshots. `prune` frees their space afterwards. Some versions of restic exit with 0 even if the target refused, so
   * this checks that they are gone.
   */
  async forget(ids: readonly string[]): Promise<void> {
    if (ids.length === 0) return;
    await this.run(['forget', '--quiet', waitForLock, ...ids]);
    const listed = await this.run(['list', 'snapshots', '--no-lock']);
    if (ids.some((id) => listed.includes(id)))
      throw new ResticError('not-removed', this.location, 'the target refused to delete them');
  }

  /**
   * Replaces a snapshot's tags. restic stores it again under a new ID, and deletes the old one. Only a listing shows
   * whether that worked: restic can exit with 0 without changing anything, and can fail when only the deletion was
   * denied.
   */
  async setTags(id: string, tags: readonly string[]): Promise<void> {
    await this.run(['tag', waitForLock, `--set=${tags.join()}`, id]).catch(async (error: unknown) => {
      const isDenied = error instanceof ResticError && (error.kind === 'denied' || error.kind === 'failed');
      if (!isDenied || (await this.snapshots(tags)).length === 0) throw error;
    });
  }

  async prune(): Promise<void> {
    await this.run(['prune', '--quiet', waitForLock]);
  }

  /** Frees what failed uploads have left, without needing space to rewrite data. Fails while another process holds a lock. */
  async makeRoom(writerId: string): Promise<void> {
    await this.removeStaleLocks();
    // The partial snapshots of earlier attempts would keep their data from being pruned.
    await this.forget(abandonedIn(await this.snapshots(), writerId).map(({ id }) => id)).catch(
      () => undefined,
    );
    await this.run(['prune', '--quiet', '--max-repack-size=0']);
  }

  /** Removes all locks. The caller must know that nothing else is using the repository. */
  async unlock(): Promise<void> {
    await this.run(['unlock', '--remove-all']);
  }

  /** Lists the repository's locks, and whether each is exclusive, as a prune's lock is. */
  async locks(): Promise<{ isExclusive: boolean }[]> {
    const list = async (): Promise<string[]> =>
      (await this.run(['list', 'locks', '--no-lock'])).split('\n').filter((id) => id !== '');
    const locks: { isExclusive: boolean }[] = [];
    for (const id of await list()) {
      const isExclusive = await this.run(['cat', 'lock', '--no-lock', id]).then(
        (text) => (JSON.parse(text) as { exclusive: boolean }).exclusive,
        async (error: unknown) => {
          if (resticFailureOf(error) !== 'failed') throw error;
          // The lock could not be read. restic renews a lock by replacing its file, so one that is no longer listed may still
          // be held, and counts as exclusive. One that is still listed is only a corrupt file.
          return !(await list()).includes(id);
        },
      );
      locks.push({ isExclusive });
    }
    return locks;
  }

  /** Removes the locks of processes that have died, and those that were not renewed for 30 minutes. */
  async removeStaleLocks(): Promise<void> {
    await this.run(['unlock']);
  }

  /** Undefined if there is no repository. */
  async #read(args: readonly string[]): Promise<string | undefined> {
    try {
      return await this.run([...args, '--no-lock']);
    } catch (error) {
      if (resticFailureOf(error) === 'no-repository') return undefined;
      throw error;
    }
  }
}

/** Returns the summary that ends restic's JSON output, or undefined for any other line. */
export function summaryIn<T>(line: string): T | undefined {
  const message = line.startsWith('{') && line.endsWith('}') ? JSON.parse(line) : {};
  return message.message_type === 'summary' ? message : undefined;
}

const tagged = (tags: readonly string[]): string[] => (tags.length === 0 ? [] : [`--tag=${tags.join(',')}`]);

function sizesOf(summary: Summary): Pick<Snapshot, 'files' | 'bytes' | 'addedBytes'> {
  return {
    files: summary.total_files_processed ?? 0,
    bytes: summary.total_bytes_processed ?? 0,
    addedBytes: summary.data_added_packed ?? 0,
  };
}
