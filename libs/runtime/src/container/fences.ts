/**
 * Deadlines for writing to volumes. Each container that can write to such a volume has a guard, a process of its own
 * (`native/src/fence.h`), which kills the container at the deadline whatever the agent does.
 */
import { EnxameError, type ContainerId } from '#libs/model';
import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ContainerConfig, VolumeFences } from '../contract.js';
import { volumesReachedBy } from '../volumes/bound-volumes.js';

interface FenceOptions {
  runDir: string;
  launcherPath: string;
  containers(): { config: ContainerConfig; isRunning: boolean; isLaunching: boolean }[];
  /** The cgroup that has all processes of the container. */
  cgroupOf(config: ContainerConfig): string;
  /** Moves a guard out of the daemon's cgroup. */
  separate(pid: number): Promise<void>;
  log(error: unknown, what: string): void;
}

/** How long a start waits for a lease. After a reboot, restart policies start containers before the first renewal. */
const renewalWaitMs = 15_000;
const pollMs = 100;

const writtenVolumesOf = ({ mounts }: Pick<ContainerConfig, 'mounts'>): string[] =>
  mounts.flatMap((mount) => ('readOnly' in mount && mount.readOnly ? [] : volumesReachedBy(mount)));

export class Fences implements VolumeFences {
  readonly #options: FenceOptions;
  readonly #deadlines = new Map<string, number>();
  /** The guards that this agent has started. Each resolves when it is ready. */
  readonly #guards = new Map<ContainerId, { volumes: string[]; ready: Promise<void> }>();
  #folder = '';

  constructor(options: FenceOptions) {
    this.#options = options;
  }

  /** Loads this boot's deadlines and removes older ones, because `runDir` may be on a disk and a reboot resets the clock. */
  start(): void {
    const root = join(this.#options.runDir, 'fences');
    const boot = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
    const list = (folder: string): string[] => (existsSync(folder) ? readdirSync(folder) : []);
    this.#folder = join(root, boot);
    for (const name of list(root)) if (name !== boot) rmSync(join(root, name), { recursive: true });
    for (const volume of list(this.#deadlineFile('')))
      this.#deadlines.set(volume, Number(readFileSync(this.#deadlineFile(volume), 'utf8')));
  }

  /** Returns the uptime, because Node's monotonic clock stops while the machine sleeps. */
  nowMs(): number {
    return Math.round(Number.parseFloat(readFileSync('/proc/uptime', 'utf8')) * 1_000);
  }

  keys(): Iterable<string> {
    return this.#deadlines.keys();
  }

  get(volume: string): number | undefined {
    return this.#deadlines.get(volume);
  }

  set(volume: string, untilMs: number): void {
    this.#write(this.#deadlineFile(volume), untilMs);
    this.#deadlines.set(volume, untilMs);
  }

  delete(volume: string): void {
    rmSync(this.#deadlineFile(volume), { force: true });
    this.#deadlines.delete(volume);
    // Forget the volume's guards, which may be about to exit, so that a new deadline gets new ones.
    for (const [id, { volumes }] of this.#guards) if (volumes.includes(volume)) this.#guards.delete(id);
  }

  isWritten(volume: string): boolean {
    return this.#writers().some(({ config }) => writtenVolumesOf(config).includes(volume));
  }

  endedFor(config: Pick<ContainerConfig, 'mounts'>): string | undefined {
    return this.#fencedOf(config).find((volume) => this.#deadlines.get(volume)! <= this.nowMs());
  }

  async guardWriters(): Promise<Set<string>> {
    const unguarded = new Set<string>();
    const writers = this.#writers().filter(({ config }) => this.appliesTo(config));
    await Promise.all(
      writers.map(async ({ config, isLaunching }) => {
        try {
          // A launch that began before the deadline was set gets its guard once it has a cgroup.
          const guard = this.#guards.get(config.id);
          const isCurrent = guard?.volumes.join() === writtenVolumesOf(config).join();
          if (!isLaunching) return await (isCurrent ? guard.ready : this.#guard(config));
        } catch (error) {
          this.#options.log(error, `cannot guard container ${config.id}`);
        }
        for (const volume of this.#fencedOf(config)) unguarded.add(volume);
      }),
    );
    return unguarded;
  }

  appliesTo(config: ContainerConfig): boolean {
    return this.#fencedOf(config).length > 0;
  }

  async awaitRenewal(config: ContainerConfig): Promise<void> {
    for (let waitedMs = 0; waitedMs < renewalWaitMs && this.endedFor(config); waitedMs += pollMs)
      await sleep(pollMs);
  }

  /** Call it while the container's first process is held. Returns why its program must not start, if so. */
  async admit(config: ContainerConfig): Promise<EnxameError | undefined> {
    if (!this.appliesTo(config)) return undefined;
    try {
      await this.#guard(config);
    } catch (cause) {
      if (this.appliesTo(config))
        return new EnxameError('internal', "cannot start the guard of the container's volumes", { cause });
    }
    const volume = this.endedFor(config);
    return volume === undefined
      ? undefined
      : new EnxameError(
          'conflict',
          `this node has no lease on volume ${volume}, whose standby may have taken over. Reconnect the node to its cluster, or mount the volume read-only`,
        );
  }

  /** Starts a guard, which replaces any earlier one of the container. */
  #guard(config: ContainerConfig): Promise<void> {
    const { launcherPath, cgroupOf, separate, log } = this.#options;
    const volumes = writtenVolumesOf(config);
    const number = Number(process.hrtime.bigint() / 1_000n);
    const numberFile = join(this.#folder, 'guards', config.id);
    const files = volumes.map((volume) => this.#deadlineFile(volume));
    const child = spawn(launcherPath, ['--fence', cgroupOf(config), String(number), numberFile, ...files], {
      cwd: '/',
      detached: true,
      env: {},
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    child.unref();
    const forget = (): void => {
      if (this.#guards.get(config.id) === guard) this.#guards.delete(config.id);
    };
    const ready = new Promise<void>((resolve, reject) => {
      child.once('error', reject).once('exit', forget);
      child.stdout
        .once('data', () => resolve())
        .once('close', () => reject(new Error('the guard has exited')));
    }).then(async () => {
      child.stdout.destroy();
      await separate(child.pid!).catch((error: unknown) =>
        log(error, `cannot move the guard of container ${config.id} out of the daemon's cgroup`),
      );
      try {
        this.#write(numberFile, number);
      } catch (error) {
        // Only log this, so that a full /run does not keep the container from starting. Two guards do no harm.
        log(error, `cannot stop an earlier guard of container ${config.id}`);
      }
    });
    const guard = { volumes, ready };
    this.#guards.set(config.id, guard);
    ready.catch(forget);
    return ready;
  }

  #writers(): ReturnType<FenceOptions['containers']> {
    return this.#options.containers().filter(({ isRunning, isLaunching }) => isRunning || isLaunching);
  }

  #fencedOf(config: Pick<ContainerConfig, 'mounts'>): string[] {
    return this.#deadlines.size === 0
      ? []
      : writtenVolumesOf(config).filter((name) => this.#deadlines.has(name));
  }

  #deadlineFile(volume: string): string {
    return join(this.#folder, 'deadlines', volume);
  }

  /** Replaces the file by a rename, so that a guard never reads half a number. */
  #write(file: string, number: number): void {
    const draft = join(this.#folder, 'draft');
    mkdirSync(dirname(file), { recursive: true });
    try {
      writeFileSync(draft, String(number));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOSPC' || !existsSync(file)) throw error;
      // On a full /run, overwrite in place, or the guard would kill the container at the old deadline. A guard reads
      // again within 100 ms, so a torn number cannot prolong a lease.
      return writeFileSync(file, String(number).padEnd(20), { flag: 'r+' });
    }
    renameSync(draft, file);
  }
}
