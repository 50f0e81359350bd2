/** One search through the history and the live logs, on the history's thread. */
import { byTime, mergeByTime } from '#libs/concurrency';
import { isMissing } from '#libs/files';
import {
  describeError,
  isSearched,
  type FoundLine,
  type LogBatch,
  type LoggedService,
  type LogSearch,
} from '#libs/model';
import { closeSync, fstatSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import {
  filesIn,
  forEachRotated,
  serviceFolders,
  serviceIn,
  type LiveLog,
  type LoggedTask,
  type TimeRange,
} from './history-folder.js';
import { lineFilter } from './line-filter.js';
import { compressedChunks, plainChunks, timeRangeOf, wholeRecords } from './log-file.js';

/** The contents of one log file. Its task and first time identify it through rotation, linking and compression. */
interface Segment extends LoggedTask, TimeRange {
  serviceId: string;
  /** Unknown for a compressed file. */
  size?: number;
  chunks(from: number): Iterable<Buffer> | AsyncIterable<Buffer>;
}

/** Limits the size of a batch, because a manager parses each one in one go. */
const batchLinesMax = 500;

const keyOf = ({ taskId, first }: Segment): string => `${taskId} ${first}`;

export class Scan {
  readonly #root: string;
  readonly #search: LogSearch;
  /** By segment, because a filter remembers the lines around a match. */
  readonly #filters = new Map<string, ReturnType<typeof lineFilter>>();
  /** How far earlier passes got in each segment. */
  readonly #positions = new Map<string, { last: string; bytes: number }>();
  readonly #announced = new Set<string>();
  readonly #descriptors: number[] = [];
  #fault: string | undefined;
  #isFirstPass = true;
  #isCancelled = false;

  constructor(root: string, search: LogSearch) {
    this.#root = root;
    this.#search = search;
  }

  cancel(): void {
    this.#isCancelled = true;
  }

  /** Yields the lines that no earlier pass has seen, oldest first. */
  async *pass(live: readonly LiveLog[]): AsyncGenerator<LogBatch, void> {
    const { after = '', before: until, tail } = this.#search;
    try {
      const { services, segments } = this.#open(live);
      const fresh = services.filter(({ id }) => !this.#announced.has(id));
      for (const { id } of fresh) this.#announced.add(id);
      if (this.#isFirstPass || fresh.length > 0) yield { services: fresh };
      const unread = segments.flatMap((segment) => {
        const before = this.#positions.get(keyOf(segment));
        if (before?.last === segment.last && (segment.size ?? 0) <= before.bytes) return [];
        // Set now, so that a segment that is too old to be read also has a position.
        this.#positions.set(keyOf(segment), { last: segment.last, bytes: segment.size ?? 0 });
        if (segment.last <= after || (until !== undefined && segment.first >= until)) return [];
        return [
          { from: segment.first, time: segment.last, batches: this.#read(segment, before?.bytes ?? 0) },
        ];
      });
      const found =
        this.#isFirstPass && tail !== undefined ? [await lastLines(unread, tail)] : mergeByTime(unread);
      for await (const lines of found)
        while (lines.length > 0) yield { lines: lines.splice(0, batchLinesMax) };
      if (this.#fault !== undefined) yield { fault: this.#fault };
      if (this.#isFirstPass) yield { caughtUp: true };
    } finally {
      this.#fault = undefined;
      this.#isFirstPass = false;
      for (const descriptor of this.#descriptors.splice(0)) closeSync(descriptor);
    }
  }

  /**
   * No file is missed while it moves through the history. Live logs are opened first, and are linked before they are
   * removed. Compression runs on this thread, so it cannot finish in between.
   */
  #open(live: readonly LiveLog[]): { services: LoggedService[]; segments: Segment[] } {
    const segments = new Map<string, Segment>();
    const add = (segment: Segment): void => {
      if (segment.last > (segments.get(keyOf(segment))?.last ?? '')) segments.set(keyOf(segment), segment);
    };
    const addPlain = (serviceId: string, task: LoggedTask, path: string): void => {
      const descriptor = openSync(path, 'r');
      this.#descriptors.push(descriptor);
      const { size } = fstatSync(descriptor);
      const range = timeRangeOf(descriptor, size);
      if (range)
        add({ ...task, ...range, serviceId, size, chunks: (from) => plainChunks(descriptor, from, size) });
    };
    for (const { service, path, ...task } of live)
      forEachRotated(path, 0, (file) => addPlain(service.id, task, file));
    const stored = serviceFolders(this.#root).flatMap((folder) => serviceIn(folder) ?? []);
    const services = new Map(
      [
        ...stored.filter((service) => isSearched(this.#search, service)),
        ...live.map(({ service }) => service),
      ].map((service) => [service.id, service]),
    );
    for (const serviceId of services.keys()) {
      for (const { path, range, ...task } of filesIn(join(this.#root, serviceId))) {
        if (range) add({ ...task, ...range, serviceId, chunks: (from) => compressedChunks(path, from) });
        else addPlain(serviceId, task, path);
      }
    }
    return { services: [...services.values()], segments: [...segments.values()] };
  }

  async *#read(segment: Segment, from: number): AsyncGenerator<FoundLine[], void> {
    if (this.#isCancelled) return;
    const { serviceId, taskId, slot, last } = segment;
    const position = { last, bytes: from };
    this.#positions.set(keyOf(segment), position);
    const filter = this.#filters.get(keyOf(segment)) ?? lineFilter(this.#search);
    this.#filters.set(keyOf(segment), filter);
    try {
      for await (const records of wholeRecords(segment.chunks(from))) {
        position.bytes += records.length;
        yield filter(records).map(({ time, stream, text }) => ({
          time,
          serviceId,
          taskId,
          slot,
          stream,
          text,
        }));
        // Yield, because other searches share this thread.
        await turn();
        if (this.#isCancelled) return;
      }
    } catch (error) {
      // Ignore a missing file, which has just expired.
      if (!isMissing(error))
        this.#fault = `cannot read a log file of task ${taskId}: ${describeError(error)}`;
    }
  }
}

/**
 * Returns the last `count` lines. `time` is the time of a source's last line. Sources that end before all the lines
 * found so far are not read.
 */
async function lastLines(
  sources: { time: string; batches: AsyncIterable<FoundLine[]> }[],
  count: number,
): Promise<FoundLine[]> {
  let kept: FoundLine[] = [];
  for (const { time, batches } of sources.sort(byTime).reverse()) {
    if (count === 0 || (kept.length === count && time < kept[0]!.time)) break;
    for await (const lines of batches)
      if (lines.length > 0) kept = kept.concat(lines).sort(byTime).slice(-count);
  }
  return kept;
}
