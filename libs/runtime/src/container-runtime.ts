/** Implements `ContainerRuntime` with Enxame's own launcher and shims. */
import { EnxameError, sharedBy, undivided, type ContainerId } from '#libs/model';
import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { memberDirectories, prepareParent } from './cgroup/cgroup-files.js';
import { sharedCgroups } from './cgroup/cgroup-plan.js';
import { joinGuardCgroup } from './cgroup/guard-cgroup.js';
import { removeStrayCgroups } from './cgroup/stray-cgroups.js';
import { renameContainer, updateContainer } from './container/changes.js';
import { cgroupParentOf, countersOf, measure, takeSample } from './container/container-cgroup.js';
import { ContainerNames } from './container/container-names.js';
import { ContainerDisk, type ContainerRecord } from './container/container-record.js';
import { Container } from './container/container.js';
import { withRoot } from './container/container-root.js';
import { killContainer, restartContainer, stopContainer } from './container/stop.js';
import { startExec } from './container/exec-session.js';
import { Fences } from './container/fences.js';
import { freezeWriters } from './container/freeze-writers.js';
import { WriteGate } from './container/write-gate.js';
import { findUser } from './container/launch-inputs.js';
import type { RootView, UseRoot } from './container/held-root.js';
import { withUsers, type UsersOfNode } from './container/choose-users.js';
import { refreshAppArmor, withAppArmor } from './sandbox/app-armor.js';
import { defaultUserPool } from './sandbox/own-users.js';
import type { ContainerWorld } from './container/container-world.js';
import { EndedNetworks } from './container/network-hold.js';
import { isGone, nameInUse, notRunning } from './container/refusals.js';
import { readNode, type Node } from './container/node-facts.js';
import { probeStart } from './container/probe-start.js';
import { forEachLimited } from '#libs/concurrency';
import { isDiskFull } from './files/errno.js';
import { folderSize } from './files/folder-size.js';
import { noHealth } from './health/health-state.js';
import { createLauncherClient, type LauncherClient } from './launcher/client.js';
import { readLog } from './logs/log-reader.js';
import { sleepOn, type ContainerRuntimeOptions } from './options.js';
import type {
  ContainerAttachment,
  ContainerChange,
  ContainerConfig,
  ContainerCounters,
  ContainerExit,
  ContainerRuntime,
  ContainerState,
  ContainerStats,
  ExecConfig,
  ExecSession,
  FreezeRequest,
  LogLine,
  LogQuery,
  RunOptions,
  RuntimeEvent,
  StopOptions,
} from './contract.js';
import { NodePlugins } from './plugins/node-plugins.js';
import { layoutOf, withBoundVolumes } from './volumes/bound-volumes.js';
import { VolumeMounts } from './volumes/volume-mounts.js';

const adoptionsAtOnce = 64;
const containersMax = 10_000;
const idPattern = /^[0-9a-f]{64}$/;

export function createContainerRuntime(options: ContainerRuntimeOptions): ContainerRuntime {
  return new ShimRuntime(options);
}

class ShimRuntime implements ContainerRuntime {
  /** The last known `layoutOf` each volume's directory. Absent if nothing is linked or mounted there. */
  readonly #layouts = new Map<string, string>();
  readonly fences: Fences;
  readonly #options: ContainerRuntimeOptions;
  readonly #disk: ContainerDisk;
  readonly #launcher: LauncherClient;
  readonly #plugins: NodePlugins;
  readonly #volumeMounts: VolumeMounts;
  readonly #endedNetworks: EndedNetworks;
  readonly #containers = new Map<ContainerId, Container>();
  readonly #names = new ContainerNames();
  readonly #gate = new WriteGate();
  readonly #listeners = new Set<(event: RuntimeEvent) => void>();
  #node: Node | undefined;
  #mayRestart = false;
  #probe: Promise<void> | undefined;

  constructor(options: ContainerRuntimeOptions) {
    this.#options = options;
    this.fences = new Fences({
      runDir: options.runDir,
      launcherPath: options.launcherPath,
      containers: () => [...this.#containers.values()],
      cgroupOf: (config) =>
        memberDirectories(this.#startedNode().cgroups, cgroupParentOf(this.#world(), config), config.id)[0]!,
      separate: (pid) => joinGuardCgroup(this.#startedNode().cgroups, options.cgroupParent, pid),
      log: (error, what) => this.#log(error, what),
    });
    this.#plugins = options.plugins ?? new NodePlugins();
    this.#volumeMounts = new VolumeMounts((error, what) => this.#log(error, what), this.#plugins.volumes);
    this.#endedNetworks = sharedBy(options.faults ?? undivided, new EndedNetworks(options.clock));
    this.#disk = new ContainerDisk(options, (path) => this.#launcher.remove(path));
    this.#launcher = createLauncherClient({
      binaryPath: options.launcherPath,
      socketPath: join(options.runDir, 'launcher.sock'),
      logPath: join(options.stateDir, 'launcher.log'),
      output: options.launcherOutput,
      commandPrefix: options.launcherCommandPrefix,
      faults: options.faults,
      hung: options.launcherHung,
      homes: () => (this.#node === undefined ? [] : sharedCgroups(this.#node.cgroups, options.cgroupParent)),
    });
  }

  async start(): Promise<void> {
    await mkdir(this.#options.stateDir, { recursive: true });
    await mkdir(this.#options.runDir, { recursive: true });
    await this.#disk.prepare();
    this.fences.start();
    const node = await readNode();
    this.#node = node;
    if (node.facts.appArmor)
      refreshAppArmor((error) => this.#log(error, 'cannot update the AppArmor profile'));
    await prepareParent(node.cgroups, this.#options.cgroupParent);
    await this.#launcher.connect();
    const records: ContainerRecord[] = [];
    await forEachLimited(await this.#disk.ids(), adoptionsAtOnce, async (id) => {
      const record = await this.#loadRecord(id);
      if (record !== undefined)
        records.push({ ...record, config: await withBoundVolumes(record.config, this.#options.stateDir) });
    });
    for (const record of records.sort((a, b) => a.config.createdAtMs - b.config.createdAtMs))
      this.#add(record);
    await forEachLimited([...this.#containers.values()], adoptionsAtOnce, async (container) => {
      try {
        await container.adopt();
      } catch (error) {
        this.#log(error, `cannot reconnect to container ${container.id}`);
      }
    });
    await this.#volumeMounts.sweep([...this.#containers.values()].flatMap(({ config }) => config.mounts));
    await removeStrayCgroups({
      layout: node.cgroups,
      parent: this.#options.cgroupParent,
      isOfContainer: (name) => idPattern.test(name),
      isKnown: (name) => this.#containers.has(name as ContainerId),
      sleep: (delayMs) => sleepOn(this.#options.clock, delayMs),
      log: (error, what) => this.#log(error, what),
    });
  }

  async resume(): Promise<void> {
    this.#mayRestart = true;
    for (const container of this.#containers.values()) container.resume();
  }

  async #loadRecord(id: ContainerId): Promise<ContainerRecord | undefined> {
    try {
      const record = await this.#disk.load(id);
      // A directory without a record is left over from a creation that was never acknowledged.
      if (record === undefined) await this.#disk.remove(id);
      return record;
    } catch (error) {
      // The container's files stay where they are, for repair by hand.
      this.#log(
        error,
        `cannot read the record of container ${id}; its files are kept in ${this.#disk.folderOf(id)}`,
      );
      return undefined;
    }
  }

  async close(): Promise<void> {
    this.#disk.isClosed = true;
    const released = [...this.#containers.values()].map((container) => container.release());
    this.#endedNetworks.close();
    this.#launcher.close();
    await Promise.all([...released, this.#disk.settled()]);
  }

  async shutDown(): Promise<void> {
    await this.#launcher.shutdown();
    await this.close();
  }

  async create(asked: ContainerConfig): Promise<ContainerState> {
    checkConfig(asked);
    const resolved = await withBoundVolumes(asked, this.#options.stateDir);
    const { facts } = this.#startedNode();
    const config = withAppArmor(withUsers(resolved, this.#users()), facts.appArmor);
    if (this.#containers.size >= containersMax) {
      throw new EnxameError(
        'resource-exhausted',
        `this node has reached its limit of ${containersMax} containers`,
      );
    }
    if (this.#containers.has(config.id)) throw nameInUse(config.name, config.id);
    this.#names.take(config.name, config.id);
    const record: ContainerRecord = {
      format: 1,
      config,
      phase: 'created',
      launching: false,
      health: noHealth,
    };
    try {
      this.#disk.make(record);
    } catch (error) {
      this.#names.release(config.name);
      await this.#disk
        .remove(config.id)
        .catch((inner: unknown) => this.#log(inner, `cannot clean up container ${config.id}`));
      if (!isDiskFull(error)) throw error;
      throw new EnxameError('resource-exhausted', 'cannot create the container: no space left on disk', {
        cause: error,
      });
    }
    const container = this.#add(record);
    this.#emit({ type: 'create', id: config.id, atMs: this.#options.clock.nowMs() });
    return container.state();
  }

  #users(): UsersOfNode {
    const { userNamespace, userPool = defaultUserPool } = this.#options;
    return {
      usual: userNamespace,
      pool: userPool,
      taken: () => [...this.#containers.values()].flatMap(({ config }) => config.userNamespace ?? []),
      peer: (id) => this.#containers.get(id)?.config,
    };
  }

  #add(record: ContainerRecord): Container {
    const container = new Container(this.#world(), record);
    this.#names.adopt(record.config.name, container.id);
    this.#containers.set(container.id, container);
    return container;
  }

  #world(): ContainerWorld {
    const { clock, cgroupParent, launcherPath, resolverSocket, routeTable } = this.#options;
    return {
      stateDir: this.#options.stateDir,
      disk: this.#disk,
      launcher: this.#launcher,
      volumeMounts: this.#volumeMounts,
      networkPlugins: this.#plugins.networks,
      gate: this.#gate,
      fences: this.fences,
      endedNetworks: this.#endedNetworks,
      initProgram: join(dirname(launcherPath), 'enxame-init'),
      clock,
      cgroupParent,
      routeTable,
      resolverSocket,
      node: () => this.#startedNode(),
      mayRestart: () => this.#mayRestart,
      peer: (id) => this.get(id),
      emit: (event) => this.#emit(event),
      log: (error, what) => this.#log(error, what),
      faults: this.#options.faults ?? undivided,
    };
  }

  #startedNode(): Node {
    if (this.#node === undefined)
      throw new Error('internal error: the container runtime was used before it was started');
    return this.#node;
  }

  async run(id: ContainerId, options: RunOptions = {}): Promise<ContainerState> {
    const container = this.#find(id);
    await container.run(options);
    return container.state();
  }

  refuseStart(id: ContainerId, error: EnxameError): Promise<void> {
    return this.#find(id).refuseStart(error);
  }

  stop(id: ContainerId, options: StopOptions = {}): Promise<ContainerExit> {
    if (options.nodeGoesDown === true) this.#mayRestart = false;
    return stopContainer(this.#find(id), options);
  }

  restart(id: ContainerId, options: StopOptions = {}): Promise<void> {
    return restartContainer(this.#find(id), options);
  }

  async kill(id: ContainerId, signal: string): Promise<void> {
    await killContainer(this.#find(id), signal);
  }

  pause(id: ContainerId): Promise<void> {
    return this.#find(id).pause();
  }

  unpause(id: ContainerId): Promise<void> {
    return this.#find(id).unpause();
  }

  /** Updates all containers' `inVolumes` if the layout has changed: a directory that they use may now be in a volume. */
  async #followLayout(directory: string): Promise<void> {
    const layout = await layoutOf(directory);
    if (layout === (this.#layouts.get(directory) ?? '')) return;
    for (const { kept } of this.#containers.values()) {
      const { mounts } = await withBoundVolumes(kept.now.config, this.#options.stateDir);
      kept.change({ ...kept.now, config: { ...kept.now.config, mounts } });
    }
    this.#layouts.set(directory, layout);
  }

  async freezeWriters<T>(
    request: FreezeRequest,
    work: (thawed: AbortSignal) => Promise<T>,
  ): Promise<{ result: T; pauseMs: number }> {
    const containers = (): Container[] => [...this.#containers.values()].filter((one) => !isPlugin(one));
    for (const directory of request.directories) await this.#followLayout(directory);
    return freezeWriters(
      { gate: this.#gate, launcherPath: this.#options.launcherPath, containers },
      request,
      work,
    );
  }

  async rename(id: ContainerId, name: string): Promise<void> {
    const container = this.#find(id);
    const oldName = container.config.name;
    this.#names.take(name, id);
    try {
      await renameContainer(container, name);
    } catch (error) {
      this.#names.release(name);
      throw error;
    }
    this.#names.release(oldName);
  }

  update(id: ContainerId, change: ContainerChange): Promise<void> {
    return updateContainer(this.#find(id), change);
  }

  wait(id: ContainerId): Promise<ContainerExit> {
    return this.#find(id).wait();
  }

  async remove(id: ContainerId): Promise<void> {
    const container = this.#find(id);
    await container.remove();
    this.#containers.delete(id);
    this.#names.release(container.config.name);
  }

  get(id: ContainerId): ContainerState | undefined {
    const container = this.#containers.get(id);
    return container === undefined || isPlugin(container) ? undefined : container.state();
  }

  list(): readonly ContainerState[] {
    const all = [...this.#containers.values()];
    return all.filter((container) => !isPlugin(container)).map((container) => container.state());
  }

  plugins(): readonly ContainerState[] {
    return [...this.#containers.values()].filter(isPlugin).map((container) => container.state());
  }

  requireUser(id: ContainerId, user: string): void {
    const { config, paths } = this.#find(id);
    findUser(config, paths, user, []);
  }

  exec(id: ContainerId, config: ExecConfig): Promise<ExecSession> {
    const container = this.#find(id);
    return this.#gate.pass(container.config, () => startExec(container, config));
  }

  attach(id: ContainerId, options: { stdin: boolean; signal?: AbortSignal }): Promise<ContainerAttachment> {
    return this.#find(id).attach(options);
  }

  async resize(id: ContainerId, size: { rows: number; columns: number }): Promise<void> {
    const container = this.#find(id);
    if (!container.isRunning) throw notRunning(id);
    await container.shim.resize(size);
  }

  logs(id: ContainerId, query: LogQuery): AsyncIterable<readonly LogLine[]> {
    const container = this.#find(id);
    const willStart = (): boolean =>
      query.awaitStart === true && this.#containers.get(id)?.state().phase === 'created';
    return readLog(
      {
        path: container.paths.logFile,
        clock: this.#options.clock,
        isWritten: () => container.isRunning || willStart(),
        onEnd: (listener) => container.onEnd(listener),
      },
      query,
    );
  }

  async stats(id: ContainerId): Promise<ContainerStats> {
    const { config, pid } = this.#find(id);
    return measure(this.#world(), config, pid);
  }

  counters(id: ContainerId): ContainerCounters {
    const { config, pid } = this.#find(id);
    return countersOf(this.#world(), config, pid);
  }

  sample(id: ContainerId): ReturnType<ContainerRuntime['sample']> {
    const { config, pid } = this.#find(id);
    return takeSample(this.#world(), config, pid);
  }

  upperDir(id: ContainerId): string {
    return this.#find(id).paths.upperDir;
  }

  async withRoot<T>(id: ContainerId, view: RootView, use: UseRoot<T>): Promise<T> {
    const container = this.#find(id);
    const open = (): Promise<T> => withRoot(container, view, use);
    return view === 'whole' ? this.#gate.pass(container.config, open) : open();
  }

  probeStart(): Promise<void> {
    this.#probe ??= probeStart(this.#launcher, this.#options).finally(() => (this.#probe = undefined));
    return this.#probe;
  }

  writtenBytes(id: ContainerId): Promise<number> {
    return folderSize(this.upperDir(id));
  }

  pids(id: ContainerId): Promise<number[]> {
    return this.#find(id).pids();
  }

  watch(listener: (event: RuntimeEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #find(id: ContainerId): Container {
    const container = this.#containers.get(id);
    if (container === undefined) throw isGone(id);
    return container;
  }

  #emit(event: RuntimeEvent): void {
    const container = this.#containers.get(event.id);
    if (container !== undefined && isPlugin(container)) return;
    for (const listener of this.#listeners) {
      try {
        listener(event);
      } catch (error) {
        this.#log(error, `cannot publish the ${event.type} event of container ${event.id}`);
      }
    }
  }

  #log(error: unknown, what: string): void {
    this.#options.log?.(error, what);
  }
}

function isPlugin({ config }: Container): boolean {
  return config.isPlugin === true;
}

function checkConfig(config: ContainerConfig): void {
  if (!idPattern.test(config.id)) {
    throw new EnxameError(
      'invalid-argument',
      'cannot create the container: its ID must be 64 lower-case hex digits',
    );
  }
  if (config.rootLayers.length === 0) {
    throw new EnxameError('invalid-argument', 'cannot create the container: its image has no layers');
  }
}
