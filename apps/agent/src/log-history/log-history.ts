/**
 * Keeps the logs of tasks after their containers are gone. The agent's main thread only links files, and a worker
 * thread reads them.
 */
import { Limiter } from '#libs/concurrency';
import { replaceWhole } from '#libs/files';
import type { Log } from '#libs/log';
import { isSearched, serviceStackLabel, stackLabel, type LoggedService, type LogSearch } from '#libs/model';
import type { ContainerRuntime, ContainerState } from '#libs/runtime';
import { existsSync, linkSync, mkdirSync, rmSync, statSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { keepsLog } from '../engine/containers/request/log-attributes.js';
import {
  filesIn,
  forEachRotated,
  linkName,
  serviceFile,
  serviceFolders,
  serviceIn,
  type LiveLog,
} from './history-folder.js';
import { HistoryThread } from './history-thread.js';
import { reservedBytes } from './retention.js';

export interface LogHistoryOptions {
  root: string;
  runtime: Pick<ContainerRuntime, 'list' | 'get' | 'watch'>;
  /** 0 unless the disk is nearly full. */
  bytesToFree(): Promise<number>;
  nowMs(): number;
  log: Log;
}

const upkeepIntervalMs = 60_000;
const expiryIntervalMs = 3_600_000;
const followIntervalMs = 500;

export class LogHistory {
  readonly #options: LogHistoryOptions;
  readonly #thread: HistoryThread;
  readonly #upkeep = new Limiter(1);
  /** By container: the modification time of the newest rotated file that has been linked. */
  readonly #rotatedAtMs = new Map<string, number>();
  /** An upper bound on the history's size. Infinite until the files have been counted. */
  #bytes = Infinity;
  #dueAtMs = 0;
  #searches = 0;
  #timer: NodeJS.Timeout | undefined;
  #unwatch: (() => void) | undefined;

  constructor(options: LogHistoryOptions) {
    this.#options = options;
    this.#thread = new HistoryThread(options.root);
  }

  /** Must be called before any container is removed. */
  start(): void {
    const { runtime } = this.#options;
    this.#unwatch = runtime.watch(({ type, id }) => {
      if (type !== 'die') return;
      this.#rotatedAtMs.delete(id);
      const state = runtime.get(id);
      if (state !== undefined) this.#keep(state, 'ended');
    });
    // Keep the logs of containers that ended while the agent or the machine was down.
    for (const state of runtime.list()) if (state.phase !== 'running') this.#keep(state, 'ended');
    this.#timer = setInterval(() => void this.compressAndTrim(), upkeepIntervalMs).unref();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#unwatch?.();
    this.#thread.stop();
  }

  /** Saves rotated files, compresses new ones and applies the limits. Never rejects. */
  compressAndTrim(): Promise<void> {
    const { root, runtime, nowMs, log } = this.#options;
    for (const state of runtime.list()) if (state.phase === 'running') this.#keep(state, 'rotated');
    const work = async (): Promise<void> => {
      if (serviceFolders(root).length === 0) return;
      const bytesToFree = this.#bytes > reservedBytes ? await this.#options.bytesToFree() : 0;
      if (bytesToFree === 0 && nowMs() < this.#dueAtMs) return;
      this.#dueAtMs = nowMs() + expiryIntervalMs;
      const { bytes, emptyFolders } = await this.#thread.use((call) =>
        call('compressAndTrim', nowMs(), bytesToFree),
      );
      this.#bytes = bytes;
      for (const folder of emptyFolders)
        if (filesIn(folder).length === 0) rmSync(folder, { recursive: true });
      if (bytesToFree > 0) log('info', 'limited the log history because the disk is nearly full', { bytes });
    };
    return this.#upkeep
      .run(work)
      .catch((error: unknown) => log('warn', 'cannot compress or trim the log history', { error }));
  }

  /** Deletes the kept logs of these services. */
  forget(matches: (service: LoggedService) => boolean): Promise<void> {
    return this.#upkeep.run(async () => {
      for (const folder of serviceFolders(this.#options.root)) {
        const service = serviceIn(folder);
        if (service && matches(service)) rmSync(folder, { recursive: true });
      }
    });
  }

  /** Calls `write` with each `LogBatch` as a line of JSON, and waits for it. */
  search(search: LogSearch, write: (line: string) => Promise<void>, signal: AbortSignal): Promise<void> {
    const id = ++this.#searches;
    return this.#thread.use(async (call) => {
      const end = (): void => void call('end', id).catch(() => undefined);
      signal.addEventListener('abort', end);
      try {
        while (!signal.aborted) {
          const live = this.#options.runtime.list().flatMap((state) => liveLogOf(state) ?? []);
          await call(
            'beginPass',
            id,
            search,
            live.filter(({ service }) => isSearched(search, service)),
          );
          for (let line = await call('next', id); line !== undefined; line = await call('next', id))
            await write(line);
          if (!search.follow) return;
          await sleep(followIntervalMs);
        }
      } finally {
        signal.removeEventListener('abort', end);
        end();
      }
    });
  }

  /** Hard-links a container's log files into the history, which costs no time or space and outlives the container. */
  #keep(state: ContainerState, which: 'ended' | 'rotated'): void {
    const { root, nowMs, log } = this.#options;
    const live = liveLogOf(state);
    if (live === undefined) return;
    const folder = join(root, live.service.id);
    try {
      if (which === 'rotated' && !this.#hasRotated(state.config.id, live.path)) return;
      forEachRotated(live.path, which === 'ended' ? 0 : 1, (file) => {
        const { ino, size } = statSync(file, { bigint: true });
        const link = join(folder, linkName(live, ino));
        if (size === 0n || existsSync(link)) return;
        const service = JSON.stringify(live.service);
        if (JSON.stringify(serviceIn(folder)) !== service) {
          mkdirSync(folder, { recursive: true, mode: 0o700 });
          // Not synced here. This file and the log are both synced when the log is compressed.
          replaceWhole(join(folder, serviceFile), service);
        }
        linkSync(file, link);
        this.#dueAtMs = 0;
        this.#bytes = Infinity;
        // The last file's age counts from the task's end, however long the task was silent.
        const endedAt = new Date(state.exit?.finishedAtMs || nowMs());
        if (file === live.path) utimesSync(link, endedAt, endedAt);
      });
    } catch (error) {
      log('warn', "cannot keep a task's log", { task: live.taskId, error });
    }
  }

  #hasRotated(containerId: string, path: string): boolean {
    const atMs = statSync(`${path}.1`, { throwIfNoEntry: false })?.mtimeMs;
    if (atMs === undefined || atMs === this.#rotatedAtMs.get(containerId)) return false;
    this.#rotatedAtMs.set(containerId, atMs);
    return true;
  }
}

function liveLogOf({ config, files }: ContainerState): LiveLog | undefined {
  const label = (name: string): string => config.labels[`com.docker.swarm.${name}`] ?? '';
  const [id, taskId] = [label('service.id'), label('task.id')];
  // Validate the IDs, because they become file names and a standalone container can set these labels to anything.
  if (![id, taskId].every((each) => /^[a-z\d]+$/.test(each)) || files === undefined || !keepsLog(config))
    return undefined;
  const stack = (config.labels[serviceStackLabel] ?? config.labels[stackLabel]) || undefined;
  const slot = Number(/\.(\d{1,9})\.[^.]+$/.exec(label('task.name'))?.[1] ?? 0);
  return { service: { id, name: label('service.name'), stack }, taskId, slot, path: files.log };
}
