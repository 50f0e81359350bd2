/**
 * The layout of a node's log history. Each service has a directory, named by its ID:
 *
 *   service.json              its name and stack, which the cluster forgets with the service
 *   TASK_SLOT_INODE.log       a hard link to a log file that is complete
 *   TASK_SLOT_FIRST_LAST.gz   that file after compression, with the times of its first and last lines
 */
import { isMissing, readIfPresent } from '#libs/files';
import type { LoggedService } from '#libs/model';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';

export const serviceFile = 'service.json';

export interface LoggedTask {
  taskId: string;
  slot: number;
}

/** The log of a task that still has its container. */
export interface LiveLog extends LoggedTask {
  service: LoggedService;
  path: string;
}

export interface TimeRange {
  first: string;
  last: string;
}

export interface HistoryFile extends LoggedTask {
  path: string;
  /** Set if the file is compressed. */
  range?: TimeRange;
}

export const linkName = ({ taskId, slot }: LoggedTask, inode: bigint): string =>
  `${taskId}_${slot}_${inode}.log`;

export const compressedName = ({ taskId, slot }: LoggedTask, { first, last }: TimeRange): string =>
  `${taskId}_${slot}_${first}_${last}.gz`;

export function unlessMissing<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch (error) {
    if (isMissing(error)) return undefined;
    throw error;
  }
}

export function serviceFolders(root: string): string[] {
  const entries = unlessMissing(() => readdirSync(root, { withFileTypes: true })) ?? [];
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => join(root, name));
}

export function serviceIn(folder: string): LoggedService | undefined {
  const text = readIfPresent(join(folder, serviceFile));
  try {
    return JSON.parse(text ?? '') as LoggedService;
  } catch {
    // A missing or damaged file is written again when the service's next task ends.
    return undefined;
  }
}

export function filesIn(folder: string): HistoryFile[] {
  return (unlessMissing(() => readdirSync(folder)) ?? []).flatMap((name) => {
    const [, taskId, slot, first, last] = /^([^_]+)_(\d+)_(?:\d+\.log|(.+)_(.+)\.gz)$/.exec(name) ?? [];
    if (taskId === undefined) return [];
    const range = first && last ? { first, last } : undefined;
    return [{ taskId, slot: Number(slot), path: join(folder, name), range }];
  });
}

/** Calls `use` for a container's log files from number `from` on, newest first. During a rotation, one number is missing. */
export function forEachRotated(path: string, from: number, use: (file: string) => void): void {
  for (let number = from, missing = 0; missing < 2; number++) {
    try {
      use(number === 0 ? path : `${path}.${number}`);
      missing = 0;
    } catch (error) {
      if (!isMissing(error)) throw error;
      missing++;
    }
  }
}
