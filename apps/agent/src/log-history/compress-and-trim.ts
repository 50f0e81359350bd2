/** Compresses the files that were linked into the history, and removes old ones. Runs on the history's thread. */
import { syncFolderSync } from '#libs/files';
import {
  closeSync,
  createWriteStream,
  existsSync,
  fstatSync,
  openSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import {
  compressedName,
  filesIn,
  serviceFile,
  serviceFolders,
  unlessMissing,
  type HistoryFile,
} from './history-folder.js';
import { plainChunks, timeRangeOf } from './log-file.js';
import { filesToRemove, serviceBytesMax, totalBytes } from './retention.js';

export interface UpkeepResult {
  bytes: number;
  /** The main thread removes them, because it may be linking a file into one right now. */
  emptyFolders: string[];
}

export async function compressAndTrim(
  root: string,
  nowMs: number,
  bytesToFree: number,
): Promise<UpkeepResult> {
  // If the disk is nearly full, remove old files first, because compression needs room.
  if (bytesToFree > 0) trim(root, nowMs, bytesToFree);
  const links = serviceFolders(root)
    .flatMap(filesIn)
    .filter(({ range }) => range === undefined);
  const failures: unknown[] = [];
  for (const link of links)
    await compress(link, join(root, 'partial')).catch((error: unknown) => failures.push(error));
  const bytes = trim(root, nowMs, 0);
  if (failures.length > 0) throw failures[0];
  return { bytes, emptyFolders: serviceFolders(root).filter((folder) => filesIn(folder).length === 0) };
}

async function compress(link: HistoryFile, partial: string): Promise<void> {
  const descriptor = openSync(link.path, 'r');
  try {
    const { size, mtimeMs } = fstatSync(descriptor);
    const range = timeRangeOf(descriptor, size);
    const target = range && join(dirname(link.path), compressedName(link, range));
    if (target !== undefined && !existsSync(target)) {
      await pipeline(
        // Keep only the end of a log that exceeds the service's limit because it never rotates.
        plainChunks(descriptor, Math.max(0, size - serviceBytesMax), size),
        createGzip({ chunkSize: 128 * 1024 }),
        createWriteStream(partial, { mode: 0o600, flush: true }),
      );
      utimesSync(partial, mtimeMs / 1_000, mtimeMs / 1_000);
      renameSync(partial, target);
    }
    const folder = dirname(link.path);
    for (const path of [join(folder, serviceFile), folder, dirname(folder)])
      unlessMissing(() => syncFolderSync(path));
    rmSync(link.path);
  } finally {
    closeSync(descriptor);
    rmSync(partial, { force: true });
  }
}

/** Returns the total size of the remaining files. */
function trim(root: string, nowMs: number, bytesToFree: number): number {
  const files = serviceFolders(root).flatMap((folder) =>
    filesIn(folder).map(({ path }) => {
      const { blocks, size, mtimeMs } = statSync(path);
      return { folder, path, bytes: Math.max(size, blocks * 512), keptAtMs: mtimeMs };
    }),
  );
  const removed = filesToRemove(files, { nowMs, bytesToFree });
  for (const { path } of removed) rmSync(path);
  return totalBytes(files) - totalBytes(removed);
}
