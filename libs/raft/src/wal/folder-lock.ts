/**
 * Locks a data directory, because two processes that write to one log would destroy it. The lock is named after the
 * directory's inode.
 */
import { mkdirSync, statSync } from 'node:fs';
import { takeLock, type ProcessLock } from '#libs/files';
import { EnxameError } from '#libs/model';

export type FolderLock = ProcessLock;

export async function lockFolder(dir: string): Promise<FolderLock> {
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  const { dev, ino } = statSync(dir);
  const lock = await takeLock(`enxame-raft-${dev}-${ino}`).catch((cause: unknown) => {
    throw new EnxameError('internal', `cannot lock the raft data directory ${dir}`, { cause });
  });
  if (lock === undefined)
    throw new EnxameError('conflict', `the raft data directory ${dir} is in use by another process`);
  return lock;
}
