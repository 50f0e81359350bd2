/**
 * Removes containers created with `--rm` once they have exited, including those that exited while the agent was down.
 */
import { isEnxameError, type ContainerId } from '#libs/model';
import type { ContainerConfig } from '#libs/runtime';

import type { ContainerRouteDependencies } from './dependencies.js';
import { volumeNotice } from '../volumes/volume-events.js';

type AutoRemoverOptions = Pick<
  ContainerRouteDependencies,
  'runtime' | 'volumes' | 'notify' | 'logSent' | 'log'
>;

export class AutoRemover {
  readonly #options: AutoRemoverOptions;
  /** Containers that are being restarted, so that their exit must not remove them. */
  readonly #restarting = new Set<ContainerId>();
  #stopWatching: (() => void) | undefined;

  constructor(options: AutoRemoverOptions) {
    this.#options = options;
  }

  start(): void {
    const { runtime } = this.#options;
    this.#stopWatching = runtime.watch((event) => {
      if (event.type === 'die') this.afterEnd(event.id);
    });
    for (const { config, phase } of runtime.list()) if (phase === 'exited') this.afterEnd(config.id);
  }

  stop(): void {
    this.#stopWatching?.();
  }

  /**
   * Suspends auto-removal while `work` restarts the container. The container is still removed if it has exited when
   * `work` ends.
   */
  async spare(id: ContainerId, work: () => Promise<void>): Promise<void> {
    this.#restarting.add(id);
    try {
      await work();
    } finally {
      this.#restarting.delete(id);
      if (this.#options.runtime.get(id)?.phase === 'exited') this.afterEnd(id);
    }
  }

  afterEnd(id: ContainerId): void {
    const { runtime, log } = this.#options;
    if (this.#restarting.has(id)) return;
    const state = runtime.get(id);
    if (state === undefined || state.restarting || !isAutoRemoved(state.config)) return;
    (this.#options.logSent?.(id) ?? Promise.resolve())
      .then(() => runtime.remove(id))
      .then(() => this.removeAnonymousVolumes(state.config))
      .catch((error: unknown) => {
        if (runtime.get(id) !== undefined) log(error, `cannot remove container ${id} after it exited`);
      });
  }

  /** Removes the container's anonymous volumes, except those that another container uses. */
  async removeAnonymousVolumes(config: ContainerConfig): Promise<void> {
    const { volumes, log } = this.#options;
    const named = namedSourcesOf(config);
    for (const mount of config.mounts) {
      if (mount.type !== 'volume' || volumes.get(mount.name)?.anonymous !== true) continue;
      // Keep an anonymous volume that was mounted by name (`docker run --rm -v ID:/data`): it is another container's.
      if (named.has(mount.name)) continue;
      // Keep a replica's volume too, because the replica's next task uses it.
      if (volumes.get(mount.name)?.notes?.replica !== undefined) continue;
      try {
        await volumes.remove(mount.name);
        this.#options.notify(volumeNotice('destroy', mount));
      } catch (error) {
        if (isEnxameError(error) && error.code === 'conflict') continue;
        log(error, `cannot remove volume ${mount.name} of container ${config.id}`);
      }
    }
  }
}

function namedSourcesOf(config: ContainerConfig): Set<string | undefined> {
  const { Binds, Mounts } = (config.inspect?.hostConfig ?? {}) as {
    Binds?: string[] | null;
    Mounts?: { Source?: string }[] | null;
  };
  return new Set([
    ...(Binds ?? []).map((bind) => bind.split(':')[0]),
    ...(Mounts ?? []).map(({ Source }) => Source),
  ]);
}

function isAutoRemoved(config: ContainerConfig): boolean {
  const shown = config.inspect?.hostConfig;
  return typeof shown === 'object' && shown !== null && 'AutoRemove' in shown && shown.AutoRemove === true;
}
