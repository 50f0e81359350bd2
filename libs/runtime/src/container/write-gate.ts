/**
 * Mutual exclusion between the pause for a snapshot and operations that would add a writer or disturb the pause:
 * starts, stop signals, execs and `docker cp`.
 */
import { untilAborted } from '#libs/concurrency';
import { EnxameError } from '#libs/model';
import type { ContainerConfig } from '../contract.js';
import { containsPath } from '../volumes/mounted-paths.js';

type Mounter = Pick<ContainerConfig, 'name' | 'mounts'>;

/**
 * Whether the container can write to one of the directories. Bind mounts count too, including those of a parent or a
 * subdirectory.
 */
export function canWrite({ mounts }: Mounter, directories: readonly string[]): boolean {
  return mounts.some(
    (mount) =>
      (mount.type === 'volume' || mount.type === 'bind') &&
      !mount.readOnly &&
      directories.some(
        (directory) =>
          containsPath(directory, mount.source) ||
          containsPath(mount.source, directory) ||
          mount.inVolumes?.some((name) => directory.endsWith(`/${name}/_data`)),
      ),
  );
}

export class WriteGate {
  readonly #passing = new Set<{ config: Mounter; done: Promise<unknown> }>();
  readonly #probes = new Set<{ config: Mounter; wasPaused: boolean }>();
  /**
   * The pause in progress. Only one runs at a time: if two froze the same container, the first to end would thaw it.
   */
  #closed: { directories: readonly string[]; done: Promise<unknown> } | undefined;

  /** Runs `work` outside of any pause of this container. Calls may be nested. */
  async pass<T>(config: Mounter, work: () => Promise<T>): Promise<T> {
    while (this.#isClosedFor(config)) await this.#closed?.done;
    const working = work().finally(() => this.#passing.delete(entry));
    const entry = { config, done: working.catch(() => undefined) as Promise<unknown> };
    this.#passing.add(entry);
    return working;
  }

  /**
   * Runs a health check, and repeats it if it failed while the container was paused. A pause does not wait for checks.
   */
  async probe<T extends { exitCode: number } | undefined>(
    config: Mounter,
    run: () => Promise<T>,
  ): Promise<T> {
    for (;;) {
      while (this.#isClosedFor(config)) await this.#closed?.done;
      const entry = { config, wasPaused: false };
      this.#probes.add(entry);
      const result = await run().finally(() => this.#probes.delete(entry));
      if (!entry.wasPaused || !result?.exitCode) return result;
    }
  }

  /**
   * Runs `work` with the gate closed. First waits until no conflicting operation is passing, and throws if `patience`
   * is aborted before that. The gate stays open during the wait.
   */
  async close<T>(directories: readonly string[], patience: AbortSignal, work: () => Promise<T>): Promise<T> {
    const givenUp = untilAborted(patience);
    for (;;) {
      while (this.#closed !== undefined) await this.#closed.done;
      const busy = [...this.#passing].find(({ config }) => canWrite(config, directories));
      if (busy === undefined) break;
      if (patience.aborted)
        throw new EnxameError(
          'conflict',
          `cannot pause container ${busy.config.name}: it is still starting, stopping or in use by docker cp`,
        );
      await Promise.race([busy.done, givenUp]);
    }
    for (const probe of this.#probes) probe.wasPaused ||= canWrite(probe.config, directories);
    const working = Promise.resolve()
      .then(work)
      .finally(() => (this.#closed = undefined));
    this.#closed = { directories, done: working.catch(() => undefined) };
    return working;
  }

  #isClosedFor(config: Mounter): boolean {
    return this.#closed !== undefined && canWrite(config, this.#closed.directories);
  }
}
