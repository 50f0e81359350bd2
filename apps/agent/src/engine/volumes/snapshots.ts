/**
 * A snapshot is what a program would find in its volumes after being killed. The volumes are read while the program
 * runs, and the last changes are read while every writer is frozen. A snapshot is used once and never outlives the
 * agent, so a partial one cannot be mistaken for a complete one.
 */
import { requireAnswer } from '#libs/files';
import { ClockEpochs, TreeMirror, TreeView, unmountView, ViewUnavailable, type TreeSize } from '#libs/images';
import type { Log } from '#libs/log';
import { EnxameError, formatDuration, isEnxameError } from '#libs/model';
import { requireAnswers, type ContainerRuntime, type VolumeStore } from '#libs/runtime';
import { mkdir, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { canClone, requireSpace, reserveBytesOf, spareBytes } from './disk-space.js';
import { lacksItsData, whileAnswering } from './host-volumes.js';
import { readTopAttributes } from './tree-archive.js';
import { removeVolumeTree } from './volume-tree.js';

export interface SnapshotRequest {
  /** All volumes are captured at the same instant. */
  volumes: readonly string[];
  /** By volume: the normalized relative paths to exclude, including everything below them. */
  exclude?: ReadonlyMap<string, readonly string[] | undefined>;
  maxPauseMs: number;
  signal: AbortSignal;
  /** Work that runs beside the first pass. No writer is paused unless it succeeds. */
  ready?: Promise<unknown>;
}

export interface VolumeSnapshot extends TreeSize {
  name: string;
  directory: string;
  /** The top directory's metadata, which restic leaves out. `attributes` are those of `readTopAttributes`. */
  root: { uid: number; gid: number; mode: number; attributes: string | undefined };
}

export interface Snapshot {
  takenAtMs: number;
  pauseMs: number;
  /** Contains each copy under its volume's name. It may also contain the copies of other snapshots. */
  directory: string;
  volumes: VolumeSnapshot[];
  /** The space that the copies have taken, which is 0 for reflinks. Absent for a view. */
  copiedBytes?: number;
}

export interface SnapshotDependencies {
  volumes: Pick<VolumeStore, 'get' | 'scratchOf'>;
  runtime: Pick<ContainerRuntime, 'freezeWriters'>;
  nowMs(): number;
  log: Log;
}

/** A request that is being processed. */
interface Work extends SnapshotRequest {
  /** Follows "cannot" in error messages. */
  action: string;
  trees: {
    name: string;
    source: string;
    identity: string;
    copy: string;
    exclude: readonly string[] | undefined;
  }[];
  scratch: string;
}

type Copier = Pick<TreeMirror, 'pass'>;
type Use<T> = (snapshot: Snapshot) => Promise<T>;

const livePassesMax = 6;
const shortPassMs = 20;
/** How much faster than a live pass the frozen pass may be, because it does not compete with the running service. */
const frozenSpeedupMax = 3;
const viewAttemptsMax = 3;
/** Without a previous view, files that changed within this time are expected to change again. */
const recentMs = 86_400_000;
/**
 * Files that changed up to this long before the previous view are copied too. The backup reads the files of the last
 * second before a view again from the next view, and this covers that second with a margin.
 */
const settlingMs = 2_000;
const dumpAdvice = 'back up a dump with enxame.backup.command instead';

export class Snapshots {
  readonly #deps: SnapshotDependencies;
  /** By volume: a promise for the end of the last requested snapshot. */
  readonly #queues = new Map<string, Promise<unknown>>();
  readonly #epochs = new ClockEpochs();
  /**
   * By volume: the last view that was read. It only decides which files are worth copying, never which are up to date.
   */
  readonly #lastViews = new Map<string, { epoch: string; beganMs: number }>();
  #swept: Promise<void> | undefined;

  constructor(deps: SnapshotDependencies) {
    this.#deps = deps;
  }

  /** Removes the copies and views that a killed agent left behind. */
  start(): void {
    this.#swept = readdir(this.#directory).then(
      (names) => this.#discard(names.map((name) => join(this.#directory, name))),
      () => undefined,
    );
  }

  stop(): Promise<void> {
    return this.#epochs.stop();
  }

  /** Makes complete copies, which exist until `use` ends. Snapshots of the same volume wait for each other. */
  withSnapshot<T>(request: SnapshotRequest, use: Use<T>): Promise<T> {
    return this.#inTurn(request, (work) => this.#useCopies(work, use));
  }

  /**
   * Like `withSnapshot`, but copies only the files that are likely to change, and is read-only. Reading any other file
   * fails if it has changed since the pause. `use` is then called again, with a new snapshot.
   * A file with the same inode number and ctime as in an earlier view has the same content.
   */
  withView<T>(request: SnapshotRequest, use: Use<T>): Promise<T> {
    return this.#inTurn(request, async (work) => {
      for (let attempt = 1; attempt <= viewAttemptsMax; attempt++) {
        const outcome = await this.#useView(work, attempt === viewAttemptsMax, use);
        if (outcome instanceof ViewUnavailable)
          return this.#useCopies(
            work,
            use,
            `The whole volume must be copied on this node: ${outcome.message}`,
          );
        if (outcome !== 'outdated') return outcome.result;
      }
      // Fall back to plain copies. Unlike a view, even one that has copied every file, they survive a change of the
      // clock.
      await makeEmpty(directoriesOf(work));
      if ((await bytesToCopy(work)) <= (await spareBytes(work.scratch))) return this.#useCopies(work, use);
      throw new EnxameError(
        'resource-exhausted',
        `cannot ${work.action}: files changed while they were read, ${viewAttemptsMax} times in a row, and the disk has no room to copy them first. Free some space, or ${dumpAdvice}`,
      );
    });
  }

  get #directory(): string {
    return this.#deps.volumes.scratchOf('snapshots');
  }

  async #inTurn<T>(request: SnapshotRequest, run: (work: Work) => Promise<T>): Promise<T> {
    const volumes = [...new Set(request.volumes)];
    const sources = volumes.map((name) => this.#directoryOf(name));
    const givenUp = new AbortController();
    const earlier = [this.#swept, ...volumes.map((name) => this.#queues.get(name))];
    const turn = Promise.allSettled(earlier).then(async () => {
      givenUp.signal.throwIfAborted();
      for (const name of volumes) await requireAnswers(this.#directoryOf(name));
      const work: Work = {
        ...request,
        signal: AbortSignal.any([request.signal, givenUp.signal]),
        action: `take a snapshot of ${volumes.length === 1 ? 'volume' : 'volumes'} ${volumes.join(', ')}`,
        trees: await Promise.all(
          volumes.map(async (name) => ({
            name,
            ...(await this.#sourceOf(name)),
            copy: join(this.#directory, name),
            exclude: request.exclude?.get(name),
          })),
        ),
        scratch: join(this.#directory, `.${volumes[0]}`),
      };
      return run(work).finally(() => this.#discard(directoriesOf(work)));
    });
    for (const name of volumes) this.#queues.set(name, turn);
    const ended = turn.finally(() => {
      for (const name of volumes) if (this.#queues.get(name) === turn) this.#queues.delete(name);
    });
    return whileAnswering(sources, ended).catch((error: unknown) => {
      givenUp.abort(error);
      throw error;
    });
  }

  async #useCopies<T>(work: Work, use: Use<T>, whyCopied?: string): Promise<T> {
    const { action, trees, scratch } = work;
    await makeEmpty(directoriesOf(work));
    const copiedBytes = await bytesToCopy(work);
    const { reserveBytes } = await requireSpace(this.#directory, copiedBytes, action, whyCopied);
    const mirror = TreeMirror.start({ what: `cannot ${action}`, trees, scratch, reserveBytes });
    const times = await this.#capture(mirror, work).finally(() => mirror.close());
    await this.#discard([scratch]);
    const sizes = await Promise.all(trees.map(({ copy }) => TreeMirror.measure(copy, work.signal)));
    return use({ ...(await this.#describe(work, times, sizes)), copiedBytes });
  }

  async #useView<T>(
    work: Work,
    isLastAttempt: boolean,
    use: Use<T>,
  ): Promise<{ result: T } | 'outdated' | ViewUnavailable> {
    const { action, trees, scratch, signal } = work;
    await makeEmpty(directoriesOf(work));
    const beganMs = this.#deps.nowMs();
    const view = new TreeView({
      what: `cannot ${action}`,
      trees,
      scratch,
      reserveBytes: await reserveBytesOf(scratch),
      ...(await this.#chooseCopies(work, isLastAttempt)),
    });
    try {
      const times = await this.#capture(view, work);
      const epoch = await this.#epochs.current();
      const sizes = await view.open(epoch, signal);
      if (await view.isOutdated()) return 'outdated';
      const [used] = await Promise.allSettled([this.#describe(work, times, sizes).then(use)]);
      signal.throwIfAborted();
      const isOutdated = await view.isOutdated();
      if (used.status === 'rejected' && !isOutdated) throw used.reason;
      for (const { name } of trees) this.#lastViews.set(name, { epoch, beganMs });
      return used.status === 'fulfilled' && !isOutdated ? { result: used.value } : 'outdated';
    } catch (error) {
      if (!(error instanceof ViewUnavailable)) throw error;
      this.#deps.log('info', 'copying whole volumes', { volumes: work.volumes, reason: error.message });
      return error;
    } finally {
      await view.close();
    }
  }

  /**
   * Chooses which files to copy: those changed since the last view. The backup does not read the others again, so a
   * change to them cannot invalidate this view.
   */
  async #chooseCopies(
    work: Work,
    isLastAttempt: boolean,
  ): Promise<{ copySinceMs: number; budgetBytes: number }> {
    const spare = await spareBytes(work.scratch);
    if (isLastAttempt && (await bytesToCopy(work)) <= spare)
      return { copySinceMs: 0, budgetBytes: Number.MAX_SAFE_INTEGER };
    const [epoch, nowMs] = [await this.#epochs.current(), this.#deps.nowMs()];
    const times = work.trees.map(({ name }) => {
      const last = this.#lastViews.get(name);
      return last?.epoch === epoch ? last.beganMs - settlingMs : nowMs - recentMs;
    });
    // Optional copies get half of the spare space. The rest is for the services, and for files that must be copied.
    return { copySinceMs: Math.min(...times), budgetBytes: spare / 2 };
  }

  /** Runs the live passes, and then the frozen pass. */
  async #capture(
    copier: Copier,
    { action, trees, maxPauseMs, signal, ready }: Work,
  ): Promise<Pick<Snapshot, 'takenAtMs' | 'pauseMs'>> {
    const { runtime, nowMs } = this.#deps;
    try {
      const expectedMs = await copyLive(copier, signal, ready);
      // The timing of short passes is mostly noise, and an attempt costs little, so give up only above one second.
      if (expectedMs > Math.max(frozenSpeedupMax * maxPauseMs, 1_000))
        throw new EnxameError(
          'deadline-exceeded',
          `the pause would take about ${Math.round(expectedMs / 1000)}s, far over its limit of ${formatDuration(maxPauseMs)}`,
        );
      const directories = trees.map(({ source }) => source);
      const { result, pauseMs } = await runtime.freezeWriters({ directories, maxPauseMs }, async (thawed) => {
        const takenAtMs = nowMs();
        await copier.pass('frozen', AbortSignal.any([signal, thawed]));
        return takenAtMs;
      });
      return { takenAtMs: result, pauseMs };
    } catch (error) {
      if (signal.aborted || !isEnxameError(error) || error.code !== 'deadline-exceeded') throw error;
      throw new EnxameError(
        'deadline-exceeded',
        `cannot ${action}: ${error.message}. Allow a longer pause with the label enxame.backup.max-pause, or ${dumpAdvice}`,
      );
    }
  }

  async #describe(
    { action, trees, signal }: Work,
    times: Pick<Snapshot, 'takenAtMs' | 'pauseMs'>,
    sizes: readonly TreeSize[],
  ): Promise<Snapshot> {
    const volumes = trees.map(async ({ name, copy, identity }, index): Promise<VolumeSnapshot> => {
      if ((await this.#sourceOf(name)).identity !== identity)
        throw new EnxameError('conflict', `cannot ${action}: ${name} was replaced meanwhile`);
      if (await lacksItsData(this.#deps.volumes.get(name)!))
        throw new EnxameError(
          'failed-precondition',
          `cannot ${action}: ${name} lacks a disk that was mounted in it`,
        );
      const { uid, gid, mode } = await stat(copy);
      const root = { uid, gid, mode: mode & 0o7777, attributes: await readTopAttributes(copy, signal) };
      return { name, directory: copy, ...sizes[index]!, root };
    });
    return { ...times, directory: this.#directory, volumes: await Promise.all(volumes) };
  }

  #directoryOf(name: string): string {
    const volume = this.#deps.volumes.get(name);
    if (volume === undefined) throw new EnxameError('not-found', `no such volume: ${name}`);
    if ((volume.driver ?? volume.options?.['device']) !== undefined)
      throw refusal(
        name,
        'it uses a volume plugin or the "device" option, so this node cannot pause all of its writers',
      );
    if (volume.notes?.movedTo !== undefined)
      throw refusal(name, `it was moved to ${volume.notes.movedTo}, and this node has only the old copy`);
    return volume.source;
  }

  async #sourceOf(name: string): Promise<{ source: string; identity: string }> {
    const source = this.#directoryOf(name);
    const { createdAtMs } = this.#deps.volumes.get(name)!;
    if ((await requireAnswer(source)) === 'missing')
      throw refusal(name, `its directory ${source} is missing`);
    return { source, identity: `${(await stat(source, { bigint: true })).ino} ${createdAtMs}` };
  }

  async #discard(directories: readonly string[]): Promise<void> {
    for (const directory of directories)
      await remove(directory).catch((error: unknown) =>
        this.#deps.log('warn', 'cannot remove the temporary copy of a volume', { directory, error }),
      );
  }
}

const refusal = (name: string, reason: string): EnxameError =>
  new EnxameError('failed-precondition', `cannot take a snapshot of volume ${name}: ${reason}`);

const directoriesOf = ({ scratch, trees }: Work): string[] => [scratch, ...trees.map(({ copy }) => copy)];

async function remove(directory: string): Promise<void> {
  await unmountView(directory);
  await removeVolumeTree(directory);
}

async function makeEmpty(directories: readonly string[]): Promise<void> {
  for (const directory of directories) {
    await remove(directory);
    await mkdir(directory, { recursive: true, mode: 0o700 });
  }
}

/** Returns the disk space that complete copies need. Reflinks need almost none. */
async function bytesToCopy({ trees, scratch, signal }: Work): Promise<number> {
  let bytes = 0;
  for (const { source, exclude } of trees)
    if (!(await canClone(source, scratch)))
      bytes += (await TreeMirror.measure(source, signal, exclude)).diskBytes;
  return bytes;
}

/** Repeats live passes while they get clearly shorter. Returns the duration of the shortest after the first. */
export async function copyLive(
  copier: { pass(writers: 'live', signal: AbortSignal): Promise<{ workMs: number }> },
  signal: AbortSignal,
  ready?: Promise<unknown>,
): Promise<number> {
  await copier.pass('live', signal);
  await ready;
  let lastMs = Infinity;
  for (let count = 1; count < livePassesMax && lastMs > shortPassMs; count++) {
    const { workMs } = await copier.pass('live', signal);
    if (workMs > 0.75 * lastMs) return Math.min(workMs, lastMs);
    lastMs = workMs;
  }
  return lastMs;
}
