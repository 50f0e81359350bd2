/**
 * Replaces files durably. A power cut at any moment leaves either the old or the new content, and always the new
 * content once the write has returned. The data is written to a temporary file, synced and renamed. Then the directory
 * is synced, because otherwise the rename could be lost.
 */
import { close, closeSync, fsync, fsyncSync, mkdirSync, open, openSync, renameSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { diskError } from './disk-error.js';
import { writeNew } from './whole.js';

export interface ReplaceOptions {
  mode?: number;
  /** The path of the temporary file, which must be on the same file system. By default it is next to the target. */
  temporary?: string;
}

/** Blocks the thread until the disk has synced, typically for a few milliseconds. Use it only for rare writes. */
export function replaceDurablySync(
  path: string,
  data: string | Uint8Array,
  options: ReplaceOptions = {},
): void {
  const { mode = 0o600, temporary = `${path}.new` } = options;
  try {
    writeNew(temporary, data, mode, fsyncSync);
    renameSync(temporary, path);
    syncFolderSync(dirname(path));
  } catch (error) {
    rmSync(temporary, { force: true });
    throw diskError(error, path);
  }
}

/** Serializes the writes to each path, so that the last call wins. */
const writing = new Map<string, Promise<void>>();

export function replaceDurably(
  path: string,
  data: string | Uint8Array,
  options: ReplaceOptions = {},
): Promise<void> {
  const before = writing.get(path) ?? Promise.resolve();
  const done = before.catch(() => undefined).then(() => replace(path, data, options));
  writing.set(path, done);
  const forget = (): void => {
    if (writing.get(path) === done) writing.delete(path);
  };
  done.then(forget, forget);
  return done;
}

async function replace(path: string, data: string | Uint8Array, options: ReplaceOptions): Promise<void> {
  const { mode = 0o600, temporary = `${path}.new` } = options;
  try {
    // A synchronous write only reaches the page cache, which is faster than a round trip to the thread pool.
    writeNew(temporary, data, mode);
    await syncPath(temporary);
    renameSync(temporary, path);
    await syncFolder(dirname(path));
  } catch (error) {
    rmSync(temporary, { force: true });
    throw diskError(error, path);
  }
}

/**
 * Creates a directory durably, if it is missing. The parents are synced, because a power cut could otherwise lose the
 * new directory, and with it even synced files. Waits for the disk only if a directory was created.
 */
export function makeFolderSync(path: string, mode = 0o700): void {
  const first = mkdirSync(path, { recursive: true, mode });
  if (first === undefined) return;
  for (let folder = path; folder.length >= first.length; ) {
    folder = dirname(folder);
    syncFolderSync(folder);
  }
}

/** Makes the creation, renaming and removal of files in a directory survive a power cut. */
export function syncFolder(path: string): Promise<void> {
  return syncPath(path);
}

export function syncFolderSync(path: string): void {
  const descriptor = openSync(path, 'r');
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

/** Syncs a file or directory by path. On Linux, fsync on a new descriptor also flushes writes made through others. */
export function syncPath(path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    open(path, 'r', (openError, descriptor) => {
      if (openError) return reject(openError);
      fsync(descriptor, (error) => close(descriptor, () => (error ? reject(error) : resolve())));
    });
  });
}
