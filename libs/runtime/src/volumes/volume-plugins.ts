/** Volumes of plugins: the calls of Docker's volume plugin protocol. */
import { EnxameError, isEnxameError } from '#libs/model';
import { ManagedPlugins } from '../plugins/managed-plugins.js';
import { PluginClient, type PluginAnswer, type PluginPlaces } from '../plugins/plugin-client.js';

/** A volume as its plugin describes it. */
export interface PluginVolume {
  Name: string;
  Mountpoint?: string;
  Status?: Record<string, unknown>;
}

interface Answer extends PluginAnswer {
  Mountpoint?: string;
  Volume?: PluginVolume;
  Volumes?: PluginVolume[] | null;
  Capabilities?: { Scope?: string };
}

export class VolumePlugins {
  readonly #managed: ManagedPlugins;
  readonly #client: PluginClient;

  constructor({ managed = new ManagedPlugins(), ...folders }: PluginPlaces = {}) {
    this.#managed = managed;
    this.#client = new PluginClient('VolumeDriver', { managed, ...folders });
  }

  /** Returns the names of the node's volume plugins: the enabled managed ones, and the others that have responded. */
  names(): Promise<string[]> {
    return this.#client.names();
  }

  /** Returns the name under which to store a plugin. */
  nameOf(plugin: string): string {
    return this.#managed.nameOf(plugin);
  }

  async create(plugin: string, name: string, options: Readonly<Record<string, string>>): Promise<void> {
    await this.#call(plugin, 'Create', { Name: name, Opts: options });
  }

  async remove(plugin: string, name: string): Promise<void> {
    await this.#call(plugin, 'Remove', { Name: name });
  }

  /** Returns the directory on the node that has the volume's files. `user` distinguishes mounts of the same volume. */
  async mount(plugin: string, name: string, user: string): Promise<string> {
    const { Mountpoint = '' } = await this.#call(plugin, 'Mount', { Name: name, ID: user });
    // Some plugins return the path only from the `Path` call.
    const folder = Mountpoint || ((await this.#call(plugin, 'Path', { Name: name })).Mountpoint ?? '');
    return folder === '' ? '' : this.#managed.pathOf(plugin, folder);
  }

  async unmount(plugin: string, name: string, user: string): Promise<void> {
    await this.#call(plugin, 'Unmount', { Name: name, ID: user });
  }

  /** Returns undefined if the reply has no volume. Throws if the plugin replies with an error. */
  async get(plugin: string, name: string): Promise<PluginVolume | undefined> {
    const { Volume: volume } = await this.#call(plugin, 'Get', { Name: name });
    if (!volume?.Mountpoint) return volume;
    return { ...volume, Mountpoint: await this.#managed.pathOf(plugin, volume.Mountpoint) };
  }

  async list(plugin: string): Promise<PluginVolume[]> {
    return (await this.#call(plugin, 'List', {})).Volumes ?? [];
  }

  /** `global` means that all nodes have the same volumes. Plugins that predate capabilities count as local. */
  async scope(plugin: string): Promise<'local' | 'global'> {
    const answer = await this.#call(plugin, 'Capabilities', {}).catch((): Answer => ({}));
    return answer.Capabilities?.Scope?.toLowerCase() === 'global' ? 'global' : 'local';
  }

  async #call(plugin: string, method: string, body: object): Promise<Answer> {
    try {
      return await this.#client.call<Answer>(plugin, method, body);
    } catch (error) {
      if (!isEnxameError(error) || error.code !== 'not-found') throw error;
      throw new EnxameError('not-found', `error looking up volume plugin ${plugin}: ${error.message}`);
    }
  }
}
