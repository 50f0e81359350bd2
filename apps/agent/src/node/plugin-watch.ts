/**
 * Watches the node's volume plugins, so that services that need one are placed where it runs. It polls, because
 * external plugins start and stop without notice.
 */
import type { NodeDescription } from '#libs/model';
import { isDeepStrictEqual } from 'node:util';

export interface PluginWatchOptions {
  names(): Promise<string[]>;
  /** Called when the list of plugins changes. */
  changed(): void;
  periodMs?: number;
}

const defaultPeriodMs = 2_000;

export class PluginWatch {
  readonly #options: PluginWatchOptions;
  #names: string[] | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isStopped = false;

  constructor(options: PluginWatchOptions) {
    this.#options = options;
  }

  start(): void {
    void this.#look();
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  /** Returns the description with the most recently found plugins added. */
  added(description: NodeDescription): NodeDescription {
    if (this.#names === undefined) return description;
    return { ...description, engine: { ...description.engine, volumePlugins: this.#names } };
  }

  async #look(): Promise<void> {
    const names = await this.#options.names();
    if (this.#isStopped) return;
    if (!isDeepStrictEqual(names, this.#names)) {
      this.#names = names;
      this.#options.changed();
    }
    this.#timer = setTimeout(() => void this.#look(), this.#options.periodMs ?? defaultPeriodMs).unref();
  }
}
