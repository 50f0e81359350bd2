/** Finds damage in a repository, and lets the next upload replace what is missing. No snapshot is changed or removed here. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Writable } from 'node:stream';
import { summaryIn, waitForLock, type Repository } from './repository.js';
import { ResticError, resticFailureOf, wrongContents } from './restic-error.js';
import type { ResticOptions } from './run-restic.js';
import { incompleteTag } from './volume-snapshots.js';

export interface Damage {
  description: string;
  /** Data files whose contents are wrong. Files that are missing are not listed. */
  brokenPacks: string[];
  /** The index lists data files that the target lacks. `prepareReupload` removes them from the index. */
  hasMissingPacks: boolean;
  /** A snapshot's own file is corrupt. restic then neither lists nor removes it. */
  hasCorruptSnapshot?: true;
}

/** Options that bypass restic's cache, which may have a good copy of a file that is corrupt at the target. */
const uncached = { cacheDirectory: undefined };

interface CheckSummary {
  num_errors?: number;
  broken_packs?: string[] | null;
}

/**
 * Checks that the target has every file that a snapshot needs, and verifies a random part of their contents, up to
 * `readBytesMax`. It takes no lock, so that it works with read-only credentials. Returns undefined if the repository is
 * intact.
 */
export async function findDamage(repository: Repository, readBytesMax = 0): Promise<Damage | undefined> {
  const damage = await check(repository, readBytesMax);
  if (damage === undefined || damage.brokenPacks.length > 0) return damage;
  // Check again, because files can seem to be missing while another cluster prunes the repository. Real damage
  // persists.
  const lasting = await check(repository, 0, readBytesMax === 0 ? {} : uncached);
  if (lasting !== undefined || readBytesMax === 0) return lasting;
  // No file is missing, so the first check failed on a download. Read everything, because another sample could miss
  // that file.
  const unread = await check(repository, Infinity);
  if (unread === undefined || unread.brokenPacks.length > 0) return unread;
  throw new ResticError(
    'failed',
    repository.location,
    'some files are listed, but cannot be downloaded. Check the disk, or that no lifecycle rule moves them to an archive',
  );
}

async function check(
  repository: Repository,
  readBytesMax: number,
  options: ResticOptions = {},
): Promise<Damage | undefined> {
  let summary: CheckSummary = {};
  const onLine = (line: string): void => void (summary = summaryIn<CheckSummary>(line) ?? summary);
  let [tail, hasMissingPacks] = ['', false];
  let corrupt: string | undefined;
  const onStderr = (chunk: string): void => {
    tail = tail.slice(-200) + chunk;
    hasMissingPacks ||= /pack [0-9a-f]+: does not exist/.test(tail);
    corrupt ??= /failed to load snapshot ([0-9a-f]{8}): .*(invalid data|ciphertext)/.exec(tail)?.[1];
  };
  const reading = Number.isFinite(readBytesMax)
    ? `--read-data-subset=${Math.ceil(readBytesMax / 1024)}K`
    : '--read-data';
  try {
    await repository.run(['check', '--json', '--no-lock', readBytesMax === 0 ? '--with-cache' : reading], {
      ...options,
      onLine,
      onStderr,
    });
    return undefined;
  } catch (error) {
    const { num_errors: errors = 0, broken_packs: broken } = summary;
    // restic's error count includes downloads that failed because the target went away, which are not damage.
    if (errors === 0 || resticFailureOf(error) !== 'failed') throw error;
    const brokenPacks = broken ?? [];
    if (corrupt !== undefined) {
      const description = `the file of backup ${corrupt} in ${repository.location}/snapshots is corrupt. Put a good copy back, or delete it there`;
      return { description, brokenPacks, hasMissingPacks, hasCorruptSnapshot: true };
    }
    const description =
      brokenPacks.length > 0 ? 'some files have the wrong contents' : 'some files are missing';
    return { description, brokenPacks, hasMissingPacks };
  }
}

/**
 * Removes missing and broken data from the index, so that restic uploads it again. If some damage can only be repaired
 * by the user, returns a description of it. A new backup must then pass `requireWhole`.
 */
export async function prepareReupload(repository: Repository, damage: Damage): Promise<string | undefined> {
  try {
    await repair(repository, damage);
    return damage.hasCorruptSnapshot && damage.description;
  } catch (error) {
    const kind = resticFailureOf(error);
    const isRefused =
      kind === 'denied' || (kind === 'failed' && /Remove\(|failed to remove/.test((error as Error).message));
    if (!isRefused) throw error;
    return `${damage.description}, and the target refused the repair. Allow deleting in the directories named "index", which hold no data, or set a new, empty target`;
  }
}

/**
 * Throws unless the snapshot can be read completely. Used for a new backup in a repository that could not be repaired.
 */
export async function requireWhole(
  repository: Repository,
  snapshot: string,
  unrepaired: string,
): Promise<void> {
  await readAll(repository, snapshot).catch((error: unknown) => {
    if (resticFailureOf(error) !== 'damaged') throw error;
    throw new ResticError(
      'damaged',
      repository.location,
      `even the new backup cannot be restored: ${unrepaired}`,
    );
  });
}

async function repair(repository: Repository, { brokenPacks }: Damage): Promise<void> {
  await repository.run(['repair', 'index', '--quiet', waitForLock], uncached);
  if (brokenPacks.length === 0) return;
  // Run in a temporary directory, because restic saves a copy of each broken file in its working directory.
  const cwd = await mkdtemp(join(tmpdir(), 'enxame-repair-'));
  await repository
    .run(['repair', 'packs', '--quiet', waitForLock, ...brokenPacks], { cwd })
    .finally(() => rm(cwd, { recursive: true, force: true }));
}

/** The first eight characters of the IDs of the snapshots that cannot be restored. Only valid after `prepareReupload`. */
export async function damagedSnapshots(repository: Repository): Promise<string[]> {
  const report = await repository.run(['repair', 'snapshots', '--dry-run', '--no-lock']);
  return report
    .split(/^snapshot /m)
    .filter((part) => /^would (save new|delete empty) snapshot/m.test(part))
    .map((part) => part.slice(0, 8));
}

/** Whether there is more damage than the `lost` snapshots that an earlier repair has left. */
export async function isNewDamage(
  repository: Repository,
  damage: Damage,
  lost: readonly string[],
): Promise<boolean> {
  if (damage.hasCorruptSnapshot || damage.hasMissingPacks || damage.brokenPacks.length > 0) return true;
  const incomplete = (await repository.snapshots([incompleteTag])).map(({ id }) => id.slice(0, 8));
  return (await damagedSnapshots(repository)).some((id) => !lost.includes(id) && !incomplete.includes(id));
}

/** Downloads a file or directory of a snapshot without storing it. restic verifies the checksum of everything that it reads. */
export async function readAll(repository: Repository, snapshot: string, path = '/'): Promise<void> {
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() });
  await repository.dump(snapshot, path, nowhere).catch(async (error: unknown) => {
    throw await explainFailedRead(repository, error);
  });
}

/** Replaces restic's message about a failed download, such as "lchown: no such file", if the cause is damage. */
export async function explainFailedRead(repository: Repository, error: unknown): Promise<unknown> {
  if (!(error instanceof ResticError && error.kind === 'failed')) return error;
  const isDamaged =
    wrongContents.test(error.message) || (await findDamage(repository).catch(() => undefined)) !== undefined;
  // Tell the user to run a check. This read may have run outside the cluster, which then does not know of the damage.
  const volume = /\/volumes\/([^/]+)$/.exec(repository.location)?.[1];
  const advice = `An older backup may be whole. To upload the damaged data again, run "enxame backup check --all${volume ? ` ${volume}` : ''}" in the cluster that makes the backups, and then back up`;
  return isDamaged
    ? new ResticError('damaged', repository.location, `this backup cannot be read. ${advice}`)
    : error;
}
