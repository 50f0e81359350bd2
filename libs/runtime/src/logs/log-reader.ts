/** Reads a container's log across rotations, and optionally follows it. */
import { watch } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { RuntimeClock } from '../options.js';
import type { LogLine, LogQuery } from '../contract.js';
import { findTail, LineReader, openLogFiles, openNextFile, openOldestFile } from './log-files.js';
import { readLogRecord, timeOfNano } from './log-record.js';

export interface LogSource {
  path: string;
  clock: RuntimeClock;
  /** True while the shim may still write. The last lines are on disk before this turns false. */
  isWritten(): boolean;
  /** Calls back when `isWritten` turns false. */
  onEnd(listener: () => void): () => void;
}

/** Polling interval, for file systems without inotify. */
const lookAgainMs = 1_000;

/**
 * Yields non-empty batches of lines, one per read. The files are opened immediately, because clients request the log,
 * remove the container, and only then read.
 */
export function readLog(
  source: LogSource,
  query: LogQuery,
): AsyncGenerator<readonly LogLine[], void, undefined> {
  const opening = openLogFiles(source.path);
  // Avoid an unhandled rejection. The caller gets the error when it starts reading.
  opening.catch(() => undefined);
  return readFiles(opening, source, query);
}

async function* readFiles(
  opening: ReturnType<typeof openLogFiles>,
  source: LogSource,
  query: LogQuery,
): AsyncGenerator<readonly LogLine[], void, undefined> {
  const handles = await opening;
  const change = query.follow ? watchFolder(source) : undefined;
  const judge = new Judge(query);
  try {
    const sizes = await Promise.all(handles.map(async (handle) => (await handle.stat()).size));
    const starts = await tailStarts(handles, sizes, query.tail);
    let reader: LineReader | undefined;
    for (const [index, handle] of handles.entries()) {
      const position = starts[index];
      if (position === undefined) continue;
      // Without `follow` the log ends at its present size: a container may write faster than its client reads.
      reader = new LineReader(handle, position, query.follow ? undefined : sizes[index]);
      yield* drain(reader, judge);
      if (judge.isOver) return;
    }
    if (change === undefined) return;
    while (!judge.isOver) {
      // Check before reading, so that the read includes everything that was written before the end.
      const isWritten = source.isWritten();
      if (reader !== undefined) yield* drain(reader, judge);
      const newer = await openNewer(source.path, handles.at(-1));
      if (newer !== undefined) {
        // The writer has closed the old file, so it is complete. Read the rest of it first.
        if (reader !== undefined) yield* drain(reader, judge);
        for (const handle of handles.splice(0)) await handle.close();
        handles.push(newer);
        reader = new LineReader(newer);
        continue;
      }
      if (!isWritten || isUntilPast(source, query)) return;
      await change.next(query.signal);
    }
  } finally {
    change?.stop();
    for (const handle of handles) await handle.close();
  }
}

/** Decides which lines match the query, and whether later ones still can. */
class Judge {
  readonly #query: LogQuery;
  readonly #since: string | undefined;
  readonly #until: string | undefined;
  #isPastEnd = false;

  constructor(query: LogQuery) {
    this.#query = query;
    this.#since = query.sinceNano === undefined ? undefined : timeOfNano(query.sinceNano);
    this.#until = query.untilNano === undefined ? undefined : timeOfNano(query.untilNano);
  }

  get isOver(): boolean {
    return this.#isPastEnd || this.#query.signal?.aborted === true;
  }

  wanted(lines: readonly Buffer[]): LogLine[] {
    const wanted: LogLine[] = [];
    for (const line of lines) {
      const record = readLogRecord(line);
      if (record === undefined) continue;
      if (this.#until !== undefined && record.time > this.#until) {
        this.#isPastEnd = true;
        break;
      }
      if (this.#since !== undefined && record.time < this.#since) continue;
      if (this.#query[record.stream]) wanted.push(record);
    }
    return wanted;
  }
}

async function openNewer(path: string, current: FileHandle | undefined): Promise<FileHandle | undefined> {
  return current === undefined ? openOldestFile(path) : openNextFile(path, (await current.stat()).ino);
}

async function* drain(reader: LineReader, judge: Judge): AsyncGenerator<readonly LogLine[], void, undefined> {
  for (let lines = await reader.next(); lines.length > 0; lines = await reader.next()) {
    if (judge.isOver) return;
    const wanted = judge.wanted(lines);
    if (wanted.length > 0) yield wanted;
    if (judge.isOver) return;
  }
}

function isUntilPast(source: LogSource, query: LogQuery): boolean {
  return query.untilNano !== undefined && BigInt(source.clock.nowMs()) * 1_000_000n > query.untilNano;
}

/** Returns the position in each file from which to read the log's last `tail` lines. Undefined skips the file. */
async function tailStarts(
  handles: readonly FileHandle[],
  sizes: readonly number[],
  tail: number | undefined,
): Promise<(number | undefined)[]> {
  if (tail === undefined) return handles.map(() => 0);
  const starts: (number | undefined)[] = handles.map(() => undefined);
  let missing = tail;
  for (let index = handles.length - 1; index >= 0; index--) {
    const handle = handles[index];
    const isNewest = index === handles.length - 1;
    if (handle === undefined || (missing === 0 && !isNewest)) break;
    const { position, found } = await findTail(handle, sizes[index] ?? 0, missing);
    starts[index] = position;
    missing -= found;
  }
  return starts;
}

interface FolderWatch {
  /** Resolves once the directory has changed or the log has ended since the last call, or after `lookAgainMs`. */
  next(signal: AbortSignal | undefined): Promise<void>;
  stop(): void;
}

function watchFolder(source: LogSource): FolderWatch {
  let changed = false;
  let wake: (() => void) | undefined;
  const notice = (): void => {
    changed = true;
    wake?.();
  };
  const stopWatching = tryWatch(dirname(source.path), notice);
  const stopEnd = source.onEnd(notice);
  return {
    async next(signal) {
      if (!changed) {
        await new Promise<void>((resolve) => {
          const cancel = source.clock.setTimeout(resolve, lookAgainMs);
          wake = () => {
            cancel();
            resolve();
          };
          signal?.addEventListener('abort', wake, { once: true });
        });
        if (wake !== undefined) signal?.removeEventListener('abort', wake);
        wake = undefined;
      }
      changed = false;
    },
    stop() {
      stopWatching();
      stopEnd();
    },
  };
}

/** If no inotify instances or watches are left, the log is polled instead. */
function tryWatch(folder: string, notice: () => void): () => void {
  try {
    const watcher = watch(folder, { persistent: false }, notice);
    watcher.on('error', () => watcher.close());
    return () => watcher.close();
  } catch (error) {
    if (error instanceof Error && 'code' in error) return () => undefined;
    throw error;
  }
}
