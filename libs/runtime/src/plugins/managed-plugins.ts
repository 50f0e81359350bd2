/** Lookup by name of the plugins that the node itself runs (`docker plugin install`). */
import { EnxameError } from '#libs/model';

export interface ManagedPlugin {
  /** With its tag. */
  name: string;
  isEnabled: boolean;
  /** `volumedriver`, `networkdriver`, ... */
  capabilities: readonly string[];
  socketPath: string;
  /** The timeout of calls. Defaults to the client's usual timeout. */
  answerMsMax?: number;
  /** Resolves when the plugin is listening, or its time to start is up. Absent if it is already listening. */
  started?: Promise<void>;
  /**
   * Translates a path in the plugin's container to the node's path. Rejects if the path does not belong to the plugin.
   */
  pathOnNode(path: string): Promise<string>;
}

export interface PluginList {
  /** By name or id, enabled or not. */
  find(reference: string): ManagedPlugin | undefined;
  /** Names of those that are enabled and have the capability. */
  namesFor(capability: string): string[];
}

/**
 * Finds managed plugins. The list is set later with `lookIn`, to break a cycle: plugins run in containers, and the
 * container runtime calls plugins.
 */
export class ManagedPlugins {
  #list: PluginList = { find: () => undefined, namesFor: () => [] };

  lookIn(list: PluginList): void {
    this.#list = list;
  }

  find(reference: string): ManagedPlugin | undefined {
    return this.#list.find(reference);
  }

  names(kind: string): string[] {
    return this.#list.namesFor(kind.toLowerCase());
  }

  /** `kind`: `VolumeDriver` and the like. Throws `conflict` for a disabled plugin, `not-found` for one of another kind. */
  enabled(reference: string, kind: string): ManagedPlugin | undefined {
    const found = this.find(reference);
    if (found === undefined) return undefined;
    if (!found.isEnabled) throw new EnxameError('conflict', `plugin ${reference} found but disabled`);
    const capability = kind.toLowerCase();
    if (!found.capabilities.includes(capability))
      throw new EnxameError('not-found', `plugin does not provide "${capability}" capability`);
    return found;
  }

  /** Returns the name under which to store a plugin. For a managed plugin it includes the tag. */
  nameOf(plugin: string): string {
    return this.find(plugin)?.name ?? plugin;
  }

  /** Translates a path that a plugin reports to the node's path. */
  async pathOf(plugin: string, path: string): Promise<string> {
    return (await this.find(plugin)?.pathOnNode(path)) ?? path;
  }
}
