/**
 * Volumes with their own file system (`type`, `device`, `o`). It is mounted over the volume's directory on the node
 * while a container uses it, so that all containers see the same one. The mount outlives the agent. A plugin's volume
 * is mounted there from the plugin's path.
 */
import { describeError, EnxameError } from '#libs/model';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { Turns } from '#libs/concurrency';
import { optionOf } from '../launcher/mount-flags.js';
import type { ContainerMount } from '../contract.js';
import { mountedPaths } from './mounted-paths.js';
import { withAddresses } from './network-address.js';
import { VolumePlugins } from './volume-plugins.js';

const run = promisify(execFile);
const mountMsMax = 120_000;
const probeMsMax = 15_000;

type Filesystem = NonNullable<Extract<ContainerMount, { type: 'volume' }>['filesystem']>;
type MountedVolume = { source: string } & ({ filesystem: Filesystem } | { plugin: string; name: string });

/** Mount id for plugins: all containers of the node share one mount. */
const pluginUser = 'enxame';

interface Place {
  turns: Turns;
  users: Set<string>;
  volume: MountedVolume;
}

export class VolumeMounts {
  readonly #places = new Map<string, Place>();
  readonly #log: (error: unknown, what: string) => void;

  readonly #plugins: VolumePlugins;

  constructor(log: (error: unknown, what: string) => void, plugins = new VolumePlugins()) {
    this.#log = log;
    this.#plugins = plugins;
  }

  /**
   * Mounts the volumes for `user`. If one fails, releases them all and throws the plugin's error, or
   * `failed-precondition` with the reason.
   */
  async take(user: string, mounts: readonly ContainerMount[]): Promise<void> {
    try {
      for (const volume of filesystemsOf(mounts)) {
        const place = this.#place(volume);
        await place.turns.take(async () => {
          if (!(await mountedPaths()).has(volume.source)) await this.#mount(volume);
          place.users.add(user);
        });
      }
    } catch (error) {
      await this.leave(user);
      throw error;
    }
  }

  /** Records that `user` already uses these volumes, as an adopted container does. */
  keep(user: string, mounts: readonly ContainerMount[]): void {
    for (const volume of filesystemsOf(mounts)) this.#place(volume).users.add(user);
  }

  /** Releases the volumes of `user`, and unmounts those that no other user has. */
  async leave(user: string): Promise<void> {
    for (const { turns, users, volume } of this.#places.values()) {
      if (!users.has(user)) continue;
      await turns.take(async () => {
        users.delete(user);
        if (users.size === 0) await this.#unmount(volume);
      });
    }
  }

  /** Unmounts volumes that a killed agent has left mounted and no container uses. */
  async sweep(mounts: readonly ContainerMount[]): Promise<void> {
    const volumes = new Map(filesystemsOf(mounts).map((volume) => [volume.source, volume]));
    if (volumes.size === 0) return;
    const mounted = await mountedPaths();
    for (const volume of volumes.values()) {
      if (!mounted.has(volume.source)) continue;
      const { turns, users } = this.#place(volume);
      await turns.take(async () => {
        if (users.size === 0) await this.#unmount(volume);
      });
    }
  }

  #place(volume: MountedVolume): Place {
    const known = this.#places.get(volume.source);
    const place = known ?? { turns: new Turns(), users: new Set<string>(), volume };
    this.#places.set(volume.source, place);
    return place;
  }

  async #mount(volume: MountedVolume): Promise<void> {
    if ('filesystem' in volume) return mount(volume.source, volume.filesystem);
    const { plugin, name, source } = volume;
    const folder = await this.#plugins.mount(plugin, name, pluginUser);
    try {
      await run('mount', ['-i', '-n', '--rbind', '--', folder, source], { timeout: mountMsMax });
    } catch (cause) {
      await this.#unmount(volume);
      throw new EnxameError(
        'failed-precondition',
        `error while mounting volume '${name}': plugin ${plugin} returned the path ${JSON.stringify(folder)}, which cannot be bind-mounted: ${describeError(cause)}`,
        { cause },
      );
    }
  }

  async #unmount(volume: MountedVolume): Promise<void> {
    const { source } = volume;
    try {
      // A lazy unmount, as in Docker. Files that are still open stay usable until they are closed.
      if ((await mountedPaths()).has(source)) await run('umount', ['--lazy', '--', source]);
      if ('plugin' in volume) await this.#plugins.unmount(volume.plugin, volume.name, pluginUser);
    } catch (error) {
      this.#log(error, `cannot unmount the volume at ${source}`);
    }
  }
}

function filesystemsOf(mounts: readonly ContainerMount[]): MountedVolume[] {
  return mounts.flatMap((each): MountedVolume[] => {
    if (each.type !== 'volume') return [];
    const { source, filesystem, driver, name } = each;
    if (filesystem !== undefined) return [{ source, filesystem }];
    return driver === undefined ? [] : [{ source, plugin: driver, name }];
  });
}

/** Throws if the file system cannot be mounted. The attempt has its own mount namespace, so it leaves nothing behind. */
export const probeMount = (filesystem: Filesystem): Promise<void> =>
  mount('/run', filesystem, (words) =>
    run('unshare', ['--mount', 'mount', ...words], { timeout: probeMsMax, killSignal: 'SIGKILL' }),
  ).catch((error: Error) =>
    Promise.reject(new Error(error.message.replace(/^.*?'\/run': |:\/run(?=, data)/g, ''))),
  );

async function mount(
  source: string,
  filesystem: Filesystem,
  runMount = (words: string[]): Promise<unknown> => run('mount', words, { timeout: mountMsMax }),
): Promise<void> {
  const refusal = (words: string): EnxameError =>
    new EnxameError('failed-precondition', `error while mounting volume '${source}': ${words}`);
  const { type, device, flags, options } = await withAddresses(filesystem).catch((error: unknown) => {
    throw refusal(describeError(error));
  });
  const all = [...flags.map(optionOf), ...options];
  const given = all.length === 0 ? [] : ['-o', all.join(',')];
  try {
    // Mount without helper programs and without updating mtab, as Docker's local driver does.
    await runMount(['-i', '-n', '-t', type, ...given, '--', device, source]);
  } catch (error) {
    // Use only stderr, because the error's own message has the whole command line, including any password.
    const { stderr = '', killed = false } = error as Error & { stderr?: string; killed?: boolean };
    const words = killed
      ? 'the mount command timed out'
      : (stderr.trim().split('\n')[0] ?? '').replace(/^mount: (\S+: )?/, '');
    const data = all.map((option) => option.replace(/^(pass(?:word)?2?=).*/s, '$1********')).join(',');
    throw refusal(`failed to mount local volume: mount ${device}:${source}, data: ${data}: ${words}`);
  }
}
