/**
 * A snapshot is what a program would find in its volumes after being killed. The volumes are copied while it runs, and the
 * copies are brought up to date while every writer is frozen. A copy is used once and never outlives the agent, so a
 * half-updated one cannot be taken for complete.
 */
import { TreeMirror, type MirrorPass } from '#libs/images';
import type { Log } from '#libs/log';
import { EnxameError, formatDuration, isEnxameError } from '#libs/model';
import type { ContainerRuntime, VolumeStore } from '#libs/runtime';
import { statSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { requireSpace } from './disk-space.js';
import { measureTree, removeVolumeTree } from './volume-tree.js';

export interface SnapshotRequest {
  /** All are taken at the same instant. */
  volumes: readonly string[];
  maxPauseMs: number;
  signal: AbortSignal;
}

export interface VolumeSnapshot {
  name: string;
  directory: string;
  /** As `measureTree` counts them. */
  files: number;
  bytes: number;
  root: { uid: number; gid: number; mode: number };
}

export interface Snapshot {
  takenAtMs: number;
  pauseMs: number;
  /** Has each copy under its volume's name, beside those of other snapshots. */
  directory: string;
  volumes: VolumeSnapshot[];
}

export interface SnapshotDependencies {
  volumes: Pick<VolumeStore, 'get' | 'scratchOf'>;
  runtime: Pick<ContainerRuntime, 'freezeWriters'>;
  nowMs(): number;
  log: Log;
}

const livePassesMax = 6;
const shortPassMs = 20;
/** A live pass competes with the service for the machine, so the frozen one may be this much faster. */
const frozenSpeedupMax = 3;

export class Snapshots {
  readonly #deps: SnapshotDependencies;
  /** By volume: the end of the last snapshot that was asked for. */
  readonly #queues = new Map<string, Promise<unknown>>();
  #swept: Promise<void> | undefined;

  constructor(deps: SnapshotDependencies) {
    this.#deps = deps;
  }

  /** Removes the copies that a killed agent has left. */
  start(): void {
    this.#swept = this.#discard(this.#directory);
  }

  /** The copies exist until `use` ends. Snapshots of the same volume wait for each other. */
  async withSnapshot<T>(request: SnapshotRequest, use: (snapshot: Snapshot) => Promise<T>): Promise<T> {
    const volumes = [...new Set(request.volumes)];
    for (const name of volumes) this.#sourceOf(name);
    const earlier = [this.#swept, ...volumes.map((name) => this.#queues.get(name))];
    const turn = Promise.allSettled(earlier).then(async () => {
      try {
        return await use(await this.#take({ ...request, volumes }));
      } finally {
        for (const name of volumes) await this.#discard(join(this.#directory, name));
      }
    });
    for (const name of volumes) this.#queues.set(name, turn);
    return turn.finally(() => {
      for (const name of volumes) if (this.#queues.get(name) === turn) this.#queues.delete(name);
    });
  }

  get #directory(): string {
    return this.#deps.volumes.scratchOf('snapshots');
  }

  async #take(request: SnapshotRequest): Promise<Snapshot> {
    const { volumes, signal } = request;
    const directory = this.#directory;
    const action = `take a snapshot of ${volumes.length === 1 ? 'volume' : 'volumes'} ${volumes.join(', ')}`;
    const trees = volumes.map((name) => ({ name, ...this.#sourceOf(name), copy: join(directory, name) }));
    let neededBytes = 0;
    for (const { source } of trees) neededBytes += (await measureTree(source, signal)).diskBytes;
    const { reserveBytes } = await requireSpace(dirname(directory), neededBytes, action);
    const scratch = join(directory, `.${volumes[0]}`);
    for (const path of [scratch, ...trees.map(({ copy }) => copy)]) {
      await removeVolumeTree(path);
      await mkdir(path, { recursive: true, mode: 0o700 });
    }
    const mirror = TreeMirror.start({ what: `cannot ${action}`, trees, scratch, reserveBytes });
    try {
      const sources = trees.map(({ source }) => source);
      const { pass, ...times } = await this.#copy(mirror, sources, request);
      const copies = trees.map(({ name, copy, identity }, index): VolumeSnapshot => {
        if (this.#sourceOf(name).identity !== identity)
          throw new EnxameError('conflict', `cannot ${action}: ${name} was replaced meanwhile`);
        const { files, bytes } = pass.trees[index]!;
        const { uid, gid, mode } = statSync(copy);
        return { name, directory: copy, files, bytes, root: { uid, gid, mode: mode & 0o7777 } };
      });
      return { ...times, directory, volumes: copies };
    } catch (error) {
      if (signal.aborted || !isEnxameError(error) || error.code !== 'deadline-exceeded') throw error;
      throw new EnxameError(
        'deadline-exceeded',
        `cannot ${action}: ${error.message}. Allow a longer pause with the label enxame.backup.max-pause, or back up a dump with enxame.backup.command instead`,
      );
    } finally {
      await mirror.close();
      await this.#discard(scratch);
    }
  }

  async #copy(
    mirror: TreeMirror,
    directories: string[],
    { maxPauseMs, signal }: SnapshotRequest,
  ): Promise<{ pass: MirrorPass; takenAtMs: number; pauseMs: number }> {
    const { runtime, nowMs } = this.#deps;
    const expectedMs = await copyLive(mirror, signal);
    // Short passes are mostly noise, and trying costs little.
    if (expectedMs > Math.max(frozenSpeedupMax * maxPauseMs, 1_000))
      throw new EnxameError(
        'deadline-exceeded',
        `the pause would take about ${Math.round(expectedMs / 1000)}s, far over its limit of ${formatDuration(maxPauseMs)}`,
      );
    const { result, pauseMs } = await runtime.freezeWriters({ directories, maxPauseMs }, async (thawed) => ({
      takenAtMs: nowMs(),
      pass: await mirror.pass('frozen', AbortSignal.any([signal, thawed])),
    }));
    return { ...result, pauseMs };
  }

  #sourceOf(name: string): { source: string; identity: string } {
    const volume = this.#deps.volumes.get(name);
    if (volume === undefined) throw new EnxameError('not-found', `no such volume: ${name}`);
    const refusal = (reason: string): EnxameError =>
      new EnxameError('failed-precondition', `cannot take a snapshot of volume ${name}: ${reason}`);
    if ((volume.driver ?? volume.options?.['device']) !== undefined)
      throw refusal(
        'it uses a volume plugin or the "device" option, so this node cannot pause all of its writers',
      );
    if (volume.notes?.movedTo !== undefined)
      throw refusal(`it was moved to ${volume.notes.movedTo}, and this node has only the old copy`);
    const stats = statSync(volume.source, { bigint: true, throwIfNoEntry: false });
    if (stats === undefined) throw refusal(`its directory ${volume.source} is missing`);
    return { source: volume.source, identity: `${stats.ino} ${volume.createdAtMs}` };
  }

  #discard(directory: string): Promise<void> {
    return removeVolumeTree(directory).catch((error: unknown) =>
      this.#deps.log('warn', 'cannot remove the temporary copy of a volume', { directory, error }),
    );
  }
}

/** Makes passes while they get clearly shorter, and returns the time of the shortest. */
async function copyLive(mirror: TreeMirror, signal: AbortSignal): Promise<number> {
  await mirror.pass('live', signal);
  let lastMs = Infinity;
  for (let count = 1; count < livePassesMax && lastMs > shortPassMs; count++) {
    const { workMs } = await mirror.pass('live', signal);
    if (workMs > 0.75 * lastMs) return Math.min(workMs, lastMs);
    lastMs = workMs;
  }
  return lastMs;
}
