/** Pauses and unpauses a container, and tracks whether it is paused. */
import { EnxameError } from '#libs/model';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { freezerOf, type Freezer, type FreezerFiles } from '../cgroup/freezer.js';
import type { ContainerConfig } from '../contract.js';
import { cgroupParentOf } from './container-cgroup.js';
import type { ContainerWorld } from './container-world.js';
import { sleepOn } from '../options.js';

export class Pausing {
  readonly #world: ContainerWorld;
  readonly #config: ContainerConfig;
  #paused = false;
  #snapshotSinceMs: number | undefined;
  #endedSnapshotsMs = 0;

  constructor(world: ContainerWorld, config: ContainerConfig) {
    this.#world = world;
    this.#config = config;
  }

  get isPaused(): boolean {
    return this.#paused;
  }

  /** How long snapshots have kept the container frozen so far. */
  get snapshotsMs(): number {
    const sinceMs = this.#snapshotSinceMs;
    return this.#endedSnapshotsMs + (sinceMs === undefined ? 0 : performance.now() - sinceMs);
  }

  /** Finds out whether an earlier agent left the container paused, and ends any pause that was only for a snapshot. */
  async adopt(): Promise<void> {
    if (this.#snapshotSinceMs !== undefined) return;
    await this.endSnapshot();
    this.#paused = await this.#freezer().isFrozen();
  }

  /**
   * Returns the files for freezing the container. Writes a marker file, by which the next agent distinguishes this
   * pause from `docker pause`.
   */
  beginSnapshot(pid: number): FreezerFiles {
    const { files } = this.#freezer();
    // The freeze helper treats a missing cgroup as an exited container, so fail here if the cgroup is missing while the
    // process still runs.
    if (files === undefined || (!existsSync(files.control) && existsSync(`/proc/${pid}/root/`)))
      throw new EnxameError(
        'failed-precondition',
        `cannot pause container ${this.#config.name}: it has no cgroup freezer`,
      );
    writeFileSync(this.#snapshotMark, '');
    this.#snapshotSinceMs = performance.now();
    return files;
  }

  /** Ends the pause for a snapshot. The freeze helper has normally thawed the container, but not if it was killed. */
  async endSnapshot(): Promise<void> {
    this.#endedSnapshotsMs = this.snapshotsMs;
    this.#snapshotSinceMs = undefined;
    if (!existsSync(this.#snapshotMark)) return;
    await this.#freezer().thaw();
    rmSync(this.#snapshotMark, { force: true });
  }

  get #snapshotMark(): string {
    return `${this.#world.disk.pathsOf(this.#config.id).shimSocket}.frozen`;
  }

  /** Called when a run starts or ends. */
  reset(): void {
    this.#paused = false;
  }

  async pause(): Promise<void> {
    if (this.#paused) throw new EnxameError('conflict', `Container ${this.#config.id} is already paused`);
    await this.#world.gate.pass(this.#config, async () => {
      await this.endSnapshot();
      await this.#freezer().freeze();
      this.#paused = true;
    });
  }

  /** Returns false if the container was not paused. */
  async thaw(): Promise<boolean> {
    if (!this.#paused) return false;
    await this.#world.gate.pass(this.#config, async () => {
      await this.#freezer().thaw();
      this.#paused = false;
    });
    return true;
  }

  #freezer(): Freezer {
    const { node, clock } = this.#world;
    const sleep = (ms: number): Promise<void> => sleepOn(clock, ms);
    return freezerOf(node().cgroups, cgroupParentOf(this.#world, this.#config), this.#config.id, sleep);
  }
}
