/**
 * Keeps notes on the node's volumes: which are pinned, which were moved away, and which replica an anonymous volume belongs to. The
 * notes are on disk, so they also hold while the node has no leader, and after the cluster was restored from a backup.
 */
import { Reconciler } from '#libs/concurrency';
import type { Log } from '#libs/log';
import {
  isEnxameError,
  type NodeId,
  type PinnedVolumeItem,
  type TaskItem,
  type VolumeFault,
} from '#libs/model';
import { containerIdOf } from '#libs/rpc';
import type { ContainerRuntime, ContainerState, LocalVolume, VolumeStore } from '#libs/runtime';
import { findVolumeFault } from './volume-guard.js';

export interface ServiceVolumesOptions {
  nodeId: NodeId;
  volumes: VolumeStore;
  runtime: Pick<ContainerRuntime, 'get' | 'list'>;
  nowMs(): number;
  log: Log;
}

export interface VolumeAssignment {
  tasks: ReadonlyMap<string, TaskItem>;
  pinned: ReadonlyMap<string, PinnedVolumeItem>;
  /** By ID: the services whose anonymous volumes are kept even while they have no task here. */
  owners: ReadonlyMap<string, unknown>;
}

const replicaOf = ({ serviceId, slot }: TaskItem): string => `${serviceId}/${slot}`;

export class ServiceVolumes {
  readonly #options: ServiceVolumesOptions;
  readonly #reconciler: Reconciler;
  /** By replica. */
  readonly #creations = new Map<string, Promise<unknown>>();
  #assignment: VolumeAssignment | undefined;
  #adoption: Promise<void> | undefined;
  /** By volume: its last move, and when the volume that was here at the news of that move had been created. */
  #sources = new Map<string, { moveId: string; createdAtMs: number | undefined }>();

  constructor(options: ServiceVolumesOptions) {
    this.#options = options;
    this.#reconciler = new Reconciler({
      name: 'service volumes',
      run: () => this.reconcile(),
      retryMs: { first: 1_000, max: 30_000 },
      failed: (error) => options.log('warn', 'cannot update the records of volumes; retrying', { error }),
      nowMs: options.nowMs,
    });
  }

  start(): void {
    this.#reconciler.start();
  }

  stop(): void {
    void this.#reconciler.stop();
  }

  follow(assignment: VolumeAssignment): void {
    this.#assignment = assignment;
    const known = this.#sources;
    this.#sources = new Map();
    for (const [name, { move }] of assignment.pinned) {
      if (move === undefined) continue;
      const present = { moveId: move.id, createdAtMs: this.#options.volumes.get(name)?.createdAtMs };
      this.#sources.set(name, known.get(name)?.moveId === move.id ? known.get(name)! : present);
    }
    this.#reconciler.kick('assignment');
  }

  taskRemoved(): void {
    this.#reconciler.kick('a task was removed');
  }

  async findFault(task: TaskItem, earlier: VolumeFault | undefined): Promise<VolumeFault | undefined> {
    const { volumes } = this.#options;
    // Stop waiting for the disk of a volume whose data the user has given up.
    for (const { name, mustExist } of task.guardedVolumes ?? [])
      if (!mustExist) await volumes.acceptWithoutDisks(name);
    const fault = await findVolumeFault(this.#options, task.guardedVolumes ?? [], earlier);
    // On a new fault, clear the user's earlier choice, which does not cover it. Ignore a failure, because the note's
    // directory may be gone too.
    if (fault && !earlier && volumes.get(fault.volume)?.notes?.isChosen)
      await volumes.note(fault.volume, { isChosen: undefined }).catch(() => undefined);
    return fault;
  }

  anonymousStatusOf(container: ContainerState | undefined): {
    hasAnonymousVolumes?: true;
    anonymousPaths?: string[];
  } {
    const anonymousPaths = this.#anonymousOf(container).map(({ target }) => target);
    return anonymousPaths.length > 0 ? { hasAnonymousVolumes: true, anonymousPaths } : {};
  }

  /**
   * `create` makes the task's container. It gets the names of the anonymous volumes that earlier tasks of the replica
   * have left here, by mount target. A replica's tasks are created one at a time, or each would get a new volume and
   * the replica might keep the unused one.
   */
  inherit(task: TaskItem, create: (volumes: Map<string, string>) => Promise<unknown>): Promise<void> {
    const run = async (): Promise<void> => {
      await this.#adopt();
      await create(this.#ownedBy(task));
      await this.#claim(task);
    };
    if (task.isOneOff) return run();
    const key = replicaOf(task);
    const turn = (this.#creations.get(key) ?? Promise.resolve()).then(run, run).finally(() => {
      if (this.#creations.get(key) === turn) this.#creations.delete(key);
    });
    this.#creations.set(key, turn);
    return turn;
  }

  async #claim(task: TaskItem): Promise<void> {
    const { volumes, runtime } = this.#options;
    if (task.guardedVolumes !== undefined) this.#reconciler.kick('a pinned volume may be new');
    if (task.isOneOff) return;
    const { serviceId, slot } = task;
    for (const { name, target } of this.#anonymousOf(runtime.get(containerIdOf(task.id))))
      if (!this.#ownedBy(task).has(target) && volumes.get(name)?.notes?.replica === undefined)
        await volumes.note(name, { replica: { serviceId, slot, target } });
  }

  /**
   * Notes the task's image on its named volumes. Call it once the task is running. Backups record the image from this
   * note, because by then the service may have no task, and a newer image.
   */
  async noteImage(task: TaskItem): Promise<void> {
    const { volumes, runtime, log } = this.#options;
    const config = runtime.get(containerIdOf(task.id))?.config;
    const service = config?.labels['com.docker.swarm.service.name'];
    if (config === undefined || service === undefined || task.isOneOff) return;
    for (const mount of config.mounts) {
      const volume = mount.type === 'volume' ? volumes.get(mount.name) : undefined;
      const images = volume?.notes?.images;
      if (volume === undefined || volume.anonymous || images?.[service]?.id === config.image.id) continue;
      await volumes
        .note(volume.name, { images: { ...images, [service]: config.image } })
        .catch((error: unknown) => log('warn', 'cannot update the record of a volume', { error }));
    }
  }

  async reconcile(): Promise<void> {
    if (this.#assignment === undefined) return;
    await this.#adopt();
    for (const volume of this.#options.volumes.list()) {
      await this.#notePin(volume, this.#assignment.pinned.get(volume.name));
      await this.#removeIfAbandoned(volume, this.#assignment);
    }
  }

  /**
   * Claims the volumes of existing containers, which may have no notes yet. Each replica keeps the volumes of its latest
   * task that ran.
   */
  #adopt(): Promise<void> {
    const claimAll = async (): Promise<void> => {
      const found = [...(this.#assignment?.tasks.values() ?? [])].flatMap((task) => {
        const container = this.#options.runtime.get(containerIdOf(task.id));
        const isStopped = task.desiredState === 'shutdown' || task.desiredState === 'remove';
        if (container === undefined || (isStopped && container.phase === 'created')) return [];
        return { task, rank: Number(isStopped), atMs: container.config.createdAtMs };
      });
      const seen = new Set<string>();
      for (const { task } of found.sort((a, b) => a.rank - b.rank || b.atMs - a.atMs)) {
        const hasStarted = this.#options.runtime.get(containerIdOf(task.id))?.startedAtMs !== undefined;
        if (hasStarted && !seen.has(replicaOf(task))) await this.#releaseUnused(task);
        if (hasStarted) seen.add(replicaOf(task));
        await this.#claim(task);
      }
    };
    this.#adoption ??= claimAll().catch((error: unknown) => {
      this.#adoption = undefined;
      throw error;
    });
    return this.#adoption;
  }

  /**
   * Releases a volume that stored notes give to the replica although its task never started, so that the replica can
   * claim the one that it writes to.
   */
  async #releaseUnused(task: TaskItem): Promise<void> {
    const { volumes, runtime } = this.#options;
    for (const { name, target } of this.#anonymousOf(runtime.get(containerIdOf(task.id)))) {
      const owned = this.#ownedBy(task).get(target);
      if (owned !== undefined && volumes.get(name)?.notes?.replica === undefined)
        await volumes.note(owned, { replica: undefined });
    }
  }

  #ownedBy({ serviceId, slot, isOneOff }: TaskItem): Map<string, string> {
    const owned = new Map<string, string>();
    for (const { name, notes } of isOneOff ? [] : this.#options.volumes.list())
      if (notes?.replica?.serviceId === serviceId && notes.replica.slot === slot)
        owned.set(notes.replica.target, name);
    return owned;
  }

  #anonymousOf(container: ContainerState | undefined): { name: string; target: string }[] {
    return (container?.config.mounts ?? []).flatMap((mount) => {
      const volume = mount.type === 'volume' ? this.#options.volumes.get(mount.name) : undefined;
      const isPlain = volume?.anonymous === true && (volume.driver ?? volume.options) === undefined;
      return isPlain ? { name: volume.name, target: mount.target } : [];
    });
  }

  async #notePin(
    { name, notes, createdAtMs }: LocalVolume,
    item: PinnedVolumeItem | undefined,
  ): Promise<void> {
    const { volumes, nodeId } = this.#options;
    const isPinned = item?.isMounted ?? false;
    if (isPinned !== (notes?.isPinned ?? false)) await volumes.note(name, { isPinned });
    const move = item?.move;
    // Record each move only once, so that it does not override a user's later choice to use the old copy.
    if (move?.from !== nodeId || move.id === notes?.leftBy) return;
    // Skip a volume that arrived after the move, which is not the old copy. Compare exactly, because the clock may have
    // been set back.
    const source = this.#sources.get(name);
    if (source?.moveId !== move.id || source.createdAtMs !== createdAtMs) return;
    const note = { leftBy: move.id, movedTo: move.to };
    if (move.sourceCreatedByMs === undefined) await volumes.note(name, note);
    else if (createdAtMs <= move.sourceCreatedByMs) await volumes.note(name, { ...note, isClosed: true });
  }

  async #removeIfAbandoned(
    { name, notes }: LocalVolume,
    { tasks, owners, pinned }: VolumeAssignment,
  ): Promise<void> {
    const owner = notes?.replica?.serviceId;
    if (owner === undefined || owners.has(owner) || pinned.has(name)) return;
    for (const { serviceId } of tasks.values()) if (serviceId === owner) return;
    await this.#options.volumes.remove(name).catch((error: unknown) => {
      // Ignore a volume that a container still has, or that the user has removed.
      if (!isEnxameError(error) || (error.code !== 'conflict' && error.code !== 'not-found')) throw error;
    });
  }
}
