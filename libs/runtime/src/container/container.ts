/**
 * A container on this node, across its runs, restarts and agent restarts. The user's operations on it are in
 * `stop.ts`, `changes.ts`, `exec-session.ts` and `container-root.ts`.
 */
import { EnxameError, isEnxameError, type ContainerId, type FaultDomain } from '#libs/model';
import { readPids } from '../cgroup/cgroup-files.js';
import type { CgroupPlan } from '../cgroup/cgroup-plan.js';
import type { HealthMonitor } from '../health/health-monitor.js';
import { createShimClient, type ShimClient } from '../launcher/shim-client.js';
import type { ContainerPaths } from '../plan/container-plan.js';
import type {
  ContainerAttachment,
  ContainerConfig,
  ContainerExit,
  ContainerFiles,
  ContainerState,
  EventDetail,
  RunOptions,
} from '../contract.js';
import { StartFailure } from '../start-failure.js';
import { sealedVolumesOf } from '../volumes/bound-volumes.js';
import { AttachQueue } from './attach-queue.js';
import { cgroupParentOf, ContainerCgroups, containerCgroup } from './container-cgroup.js';
import { startHealthCheck } from './container-health.js';
import { filesOf, type ContainerRecord } from './container-record.js';
import type { ContainerWorld } from './container-world.js';
import { EndListeners } from './end-listeners.js';
import { endLeftRoots } from './held-root.js';
import { StoredRecord } from './stored-record.js';
import {
  adoptedStatus,
  exitOfFailure,
  launchContainer,
  planFailure,
  unreadableExit,
  type Launched,
} from './launching.js';
import { MemoryWatch } from './memory-watch.js';
import { mayHoldNetwork, NetworkHold } from './network-hold.js';
import { Pausing } from './pausing.js';
import { endedRecord, startedRecord } from './record-changes.js';
import { cannotRemove, isGone, isRestarting, notRunning } from './refusals.js';
import { ReadoptTimer } from './readopt-timer.js';
import { Restarts } from './restarts.js';
import { Turns, Users } from '#libs/concurrency';

const leaseCheckMs = 500;

export class Container {
  readonly world: ContainerWorld;
  readonly paths: ContainerPaths;
  readonly kept: StoredRecord;
  readonly shim: ShimClient;
  readonly restarts: Restarts;
  readonly pausing: Pausing;
  /** The current readers of the container's files. Removal waits until the last has finished. */
  readonly roots = new Users();
  /** PID of the first process; 0 when the container does not run. */
  pid = 0;
  /** True during a launch. Unlike the record's `launching`, it is also cleared if the launch throws. */
  isLaunching = false;
  /** The latest run was told to stop. Kept only in memory. */
  wasStopped = false;
  /** Serialises changes to this container. */
  readonly #turns: Turns;
  readonly #files: ContainerFiles;
  readonly #attaches = new AttachQueue();
  readonly #networkHold: NetworkHold;
  readonly #cgroups: ContainerCgroups;
  readonly #ends = new EndListeners();
  readonly #readopt: ReadoptTimer;
  readonly #memoryWatch: MemoryWatch;
  /** Identifies the current run, so that the watcher of an earlier run ignores its exit. */
  #run = 0;
  #health: HealthMonitor | undefined;
  #removed = false;

  constructor(world: ContainerWorld, record: ContainerRecord) {
    this.world = world;
    this.#readopt = new ReadoptTimer(world.clock, () => this.#adoptAgain());
    this.#memoryWatch = new MemoryWatch(world.clock, () => this.emit({ type: 'oom' }));
    const domain: FaultDomain = {
      kind: 'container',
      name: record.config.id,
      isOpen: () => true,
      faulted: () => this.#readopt.schedule(),
    };
    this.#turns = new Turns((work) => world.faults.contain(domain, work));
    this.kept = new StoredRecord(world.disk, record);
    this.#cgroups = new ContainerCgroups(world, record.config);
    this.#networkHold = new NetworkHold(world.endedNetworks);
    this.restarts = new Restarts(world.clock, this.kept);
    this.pausing = new Pausing(world, record.config);
    this.paths = world.disk.pathsOf(record.config.id);
    this.#files = filesOf(this.paths);
    this.shim = createShimClient({ socketPath: this.paths.shimSocket, exitPath: this.paths.exitFile });
  }

  get record(): ContainerRecord {
    return this.kept.now;
  }

  get id(): ContainerId {
    return this.record.config.id;
  }

  get config(): ContainerConfig {
    return this.record.config;
  }

  get isRunning(): boolean {
    return this.record.phase === 'running';
  }

  state(): ContainerState {
    const { config, phase, startedAtMs, exit, health, lastFinishedAtMs } = this.record;
    return {
      config,
      phase,
      pid: this.pid,
      ...(startedAtMs === undefined ? {} : { startedAtMs }),
      ...(exit === undefined ? {} : { exit }),
      ...(lastFinishedAtMs === undefined ? {} : { lastFinishedAtMs }),
      ...(this.wasStopped && { wasStopped: true }),
      health,
      paused: this.isPaused,
      restarting: this.restarts.isWaiting,
      restartCount: this.restarts.count,
      files: this.#files,
    };
  }

  get isPaused(): boolean {
    return this.pausing.isPaused;
  }

  /** Runs `work` after all earlier changes to the container have finished. Throws if the container was removed. */
  change<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.take(async () => {
      this.requirePresent();
      return work();
    });
  }

  requirePresent(): void {
    if (this.#removed) throw isGone(this.id);
  }

  requireRunning(): void {
    if (this.restarts.isWaiting) throw isRestarting(this.id);
    if (!this.isRunning) throw notRunning(this.id);
  }

  /** Finds out what happened to the container while no agent was watching it. */
  adopt(): Promise<void> {
    return this.#turns.take(async () => {
      const { phase, launching } = this.record;
      await endLeftRoots(this.world, this.config);
      if (phase !== 'running' && !launching) {
        await this.#cleanUp();
        return;
      }
      const status = await adoptedStatus(this.world, this.config, this.shim, launching);
      switch (status.phase) {
        case 'running':
          await this.pausing.adopt();
          this.world.volumeMounts.keep(this.id, this.config.mounts);
          return this.#becomeRunning(status.pid, status.startedAtMs, launching);
        case 'exited':
          return this.#becomeExited(status.exit);
        case 'gone':
          if (phase === 'running') return this.#becomeExited(await this.shim.wait());
          await this.kept.save({ launching: false });
          await this.#cleanUp();
      }
    });
  }

  /**
   * Adopts the container again after an uncaught error in its fault domain, as a restarted agent would. The error may
   * have left the record wrong or stopped the watchers. The container's processes are not affected.
   */
  async #adoptAgain(): Promise<void> {
    if (this.#removed || this.world.disk.isClosed) return;
    this.#run++;
    this.#health?.stop();
    this.restarts.cancel();
    try {
      await this.adopt();
    } catch (error) {
      this.world.log(error, `cannot reconnect to container ${this.id} after an internal error`);
      throw error;
    }
    const { phase, exit } = this.record;
    if (phase === 'exited' && exit !== undefined) this.#ends.tell(exit);
    if (this.world.mayRestart()) this.resume();
  }

  run(options: RunOptions = {}): Promise<void> {
    return this.change(async () => {
      if (this.isRunning) return;
      this.restarts.startedByHand();
      await this.#start({ restart: { count: 0, stoppedByUser: false } }, options);
    });
  }

  /** Asks network plugins for this run's devices, and returns the resulting change to the record. */
  async #joinPlugins(): Promise<Partial<ContainerRecord>> {
    const { config } = this;
    const interfaces = await this.world.networkPlugins.join(config);
    if (interfaces === config.network.interfaces) return {};
    return { config: { ...config, network: { ...config.network, interfaces: [...interfaces] } } };
  }

  #start(change: Partial<ContainerRecord>, options: RunOptions = {}): Promise<void> {
    return this.world.gate.pass(this.config, () => {
      this.isLaunching = true;
      this.wasStopped = false;
      return this.#launch(change, options).finally(() => (this.isLaunching = false));
    });
  }

  async #launch(change: Partial<ContainerRecord>, options: RunOptions): Promise<void> {
    this.#networkHold.release();
    this.#cgroups.expect();
    let launched: Launched;
    const joined = await this.#joinPlugins();
    const recorded = this.kept.launch({ ...change, ...joined });
    try {
      launched = await launchContainer({
        world: this.world,
        config: this.config,
        paths: this.paths,
        shim: this.shim,
        attaches: this.#attaches,
        recorded,
        run: options,
        cgroup: (config) => this.cgroupPlan(config),
      });
    } catch (error) {
      if (isEnxameError(error) && error.code === 'unavailable') await this.kept.save({ launching: false });
      throw error;
    }
    if (!launched.ok) {
      await this.world.networkPlugins.leave(this.config.network.interfaces, this.world.log);
      const exit = exitOfFailure(this.world, launched);
      await this.kept.save({ launching: false, phase: 'exited', exit });
      this.#ends.tell(exit);
      await this.#cleanUp();
      throw new StartFailure(launched);
    }
    await this.#becomeRunning(launched.pid, launched.startedAtMs, true);
  }

  /** Marks the container as exited, as a failed launch would. */
  refuseStart(error: EnxameError): Promise<void> {
    return this.#turns.take(async () => {
      if (this.isRunning) return;
      const exit = exitOfFailure(this.world, planFailure(error));
      await this.kept.save({ phase: 'exited', exit });
      this.#ends.tell(exit);
    });
  }

  /** Called when the node has started. Starts the container if its restart policy says so. */
  resume(): void {
    if (this.restarts.isWantedAtStart) this.#runAgainAfter(0);
  }

  #runAgainAfter(delayMs: number): void {
    this.restarts.wait(delayMs, () => {
      this.#turns
        .take(async () => {
          const [sealed] = await sealedVolumesOf(this.config, this.world.stateDir);
          if (!this.restarts.isWaiting || this.#removed || this.world.disk.isClosed) return;
          // Keep waiting while a volume is sealed or has no lease. Both may be temporary, and a refused start would
          // end the restarts for good.
          if ((sealed ?? this.world.fences.endedFor(this.config)) !== undefined)
            return this.#runAgainAfter(leaseCheckMs);
          const count = this.restarts.count + 1;
          try {
            await this.#start({ restart: { count, stoppedByUser: false } });
          } finally {
            this.restarts.cancel();
          }
        })
        .catch((error: unknown) => this.world.log(error, `cannot restart container ${this.id}`));
    });
  }

  async #becomeRunning(pid: number, startedAtMs: number, isNew: boolean): Promise<void> {
    this.pid = pid;
    if (mayHoldNetwork(this.config.network)) this.#networkHold.take(pid);
    if (isNew) {
      this.pausing.reset();
      this.kept.change(startedRecord(this.record, startedAtMs));
      // Do not wait for the write. The container runs even if its record cannot be written, because `launching` on disk
      // makes the next agent ask the shim.
      void this.#saveQuietly();
      this.emit({ type: 'start' });
    }
    const run = ++this.#run;
    this.#watchExit(run);
    this.#startHealth(startedAtMs);
    const { oomFile } = this.config.resources.oomKillDisable === true ? this.cgroupPlan() : {};
    if (oomFile !== undefined) this.#memoryWatch.start(oomFile);
    // Connect the clients that attached during the launch. The program did not wait for them, so they may miss its
    // first output.
    await this.#attaches.open(this.shim);
  }

  #watchExit(run: number): void {
    this.shim
      .wait()
      .catch((error: unknown) => unreadableExit(error, this.world).exit)
      .then((exit) =>
        this.#turns.take(async () => {
          if (run === this.#run && this.isRunning && !this.world.disk.isClosed)
            await this.#becomeExited(exit);
        }),
      )
      .catch((error: unknown) => this.world.log(error, `cannot record the exit of container ${this.id}`));
  }

  async #becomeExited(exit: ContainerExit): Promise<void> {
    this.#health?.stop();
    this.#health = undefined;
    this.#memoryWatch.stop();
    this.pid = 0;
    this.#networkHold.releaseSoon();
    this.pausing.reset();
    const delayMs = this.restarts.delayMsAfter(exit);
    this.kept.change(endedRecord(this.record, exit));
    // Do not wait for the write, because the shim's exit record is already on disk.
    void this.#saveQuietly();
    if (delayMs !== undefined && this.world.mayRestart()) this.#runAgainAfter(delayMs);
    // Volumes are released before the exit is announced.
    await this.world.volumeMounts.leave(this.id);
    await this.world.networkPlugins.leave(this.config.network.interfaces, this.world.log);
    if (exit.oomKilled) this.emit({ type: 'oom' });
    this.emit({ type: 'die', exit, ...(this.restarts.isWaiting && { restarts: true }) });
    this.#ends.tell(exit);
    await this.#cleanUp();
  }

  /** Resolves with the next exit, or at once if the container has already exited. */
  wait(): Promise<ContainerExit> {
    const { phase, exit } = this.record;
    if (phase === 'exited' && exit !== undefined) return Promise.resolve(exit);
    return this.#ends.next();
  }

  onEnd(listener: () => void): () => void {
    return this.#ends.each(listener);
  }

  pause(): Promise<void> {
    return this.change(async () => {
      this.requireRunning();
      await this.pausing.pause();
      this.#health?.stop();
      this.emit({ type: 'pause' });
    });
  }

  unpause(): Promise<void> {
    return this.change(async () => {
      if (!this.isPaused) throw new EnxameError('internal', `Container ${this.id} is not paused`);
      await this.thaw();
    });
  }

  /** Does nothing to a container that is not paused. */
  async thaw(): Promise<void> {
    if (!(await this.pausing.thaw())) return;
    if (this.isRunning) this.#startHealth(this.record.startedAtMs ?? this.world.clock.nowMs());
    this.emit({ type: 'unpause' });
  }

  /** Stops watching the container, which keeps running with its shim. Resolves when no write is pending. */
  release(): Promise<void> {
    this.#run++;
    this.#readopt.cancel();
    this.restarts.cancel();
    this.#health?.stop();
    this.#memoryWatch.stop();
    this.#networkHold.release();
    this.#attaches.refuse(
      new EnxameError('unavailable', 'cannot attach to the container: the agent is shutting down'),
    );
    return this.kept.settled();
  }

  #startHealth(startedAtMs: number): void {
    this.#health = startHealthCheck({
      world: this.world,
      config: this.config,
      paths: this.paths,
      shim: this.shim,
      cgroup: () => this.cgroupPlan(),
      startedAtMs,
      state: this.record.health,
      onState: (state) => {
        this.emit({ type: 'probe', hasPassed: state.log.at(-1)?.exitCode === 0 });
        const before = this.record.health;
        const isNews = before.status !== state.status || before.failingStreak !== state.failingStreak;
        this.kept.change({ ...this.record, health: state });
        if (before.status !== state.status) this.emit({ type: 'health', status: state.status });
        if (isNews) void this.#saveQuietly();
      },
    });
  }

  cgroupPlan(config: ContainerConfig = this.config): CgroupPlan {
    return containerCgroup(this.world, config);
  }

  /** Removes the cgroups and releases the volumes. Call it only when the container is not running. */
  async #cleanUp(): Promise<void> {
    await this.#cgroups.remove();
    await this.world.volumeMounts.leave(this.id);
  }

  async #saveQuietly(): Promise<void> {
    if (this.#removed) return;
    try {
      await this.kept.save();
    } catch (error) {
      if (!this.kept.isLeaving) this.world.log(error, `cannot record the state of container ${this.id}`);
    }
  }

  emit(event: EventDetail): void {
    this.world.emit({ ...event, id: this.id, atMs: this.world.clock.nowMs() });
  }

  /** Processes of the container, as the node sees them. */
  async pids(): Promise<number[]> {
    if (!this.isRunning) throw notRunning(this.id);
    return readPids(this.world.node().cgroups, cgroupParentOf(this.world, this.config), this.id);
  }

  /** Resolves at once for a running container, and otherwise when the container starts. */
  attach(options: { stdin: boolean; signal?: AbortSignal }): Promise<ContainerAttachment> {
    this.requirePresent();
    return this.isRunning ? this.shim.attach(options) : this.#attaches.add(options);
  }

  /** Removes the container. Throws if it is running or about to restart. */
  remove(): Promise<void> {
    return this.change(async () => {
      if (this.isRunning || this.restarts.isWaiting) throw cannotRemove(this.state());
      await this.roots.idle();
      await this.#leave();
      this.emit({ type: 'destroy' });
    });
  }

  async #leave(): Promise<void> {
    await this.#cleanUp();
    await this.kept.leave(() => this.world.disk.remove(this.id));
    this.#removed = true;
    this.#attaches.refuse(isGone(this.id));
    this.#ends.tell({
      exitCode: 0,
      oomKilled: false,
      finishedAtMs: this.world.clock.nowMs(),
      error: 'removed',
    });
  }
}
