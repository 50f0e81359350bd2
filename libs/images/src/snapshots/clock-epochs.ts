/**
 * An epoch is a period in which an unchanged ctime proves that a file is unchanged. It ends when the clock is set, or
 * when the process that watches the clock is gone. It also ends after a week, so that backups eventually pick up a
 * change that no ctime shows, such as one made directly on the disk.
 */
import { randomBytes } from 'node:crypto';
import { CopierProcess } from './copier-process.js';

const epochMsMax = 7 * 86_400_000;

export class ClockEpochs {
  readonly #uptimeMs: () => number;
  #watch: CopierProcess | undefined;
  #epoch: { id: string; watch: CopierProcess; jumps: string; beganMs: number } | undefined;

  /** `uptimeMs` is a clock that cannot be set. */
  constructor(uptimeMs = (): number => performance.now()) {
    this.#uptimeMs = uptimeMs;
  }

  /** The ID of the current epoch. */
  async current(): Promise<string> {
    const watch = (this.#watch ??= new CopierProcess('cannot watch the clock', ['clock']));
    const jumps = await watch.ask('?').catch(() => undefined);
    const id = randomBytes(8).toString('hex');
    if (jumps === undefined) {
      // The watcher process was killed. Return a one-off ID, which matches no other epoch.
      if (this.#watch === watch) this.#watch = undefined;
      return id;
    }
    const [last, nowMs] = [this.#epoch, this.#uptimeMs()];
    if (last?.watch === watch && last.jumps === jumps && nowMs - last.beganMs < epochMsMax) return last.id;
    this.#epoch = { id, watch, jumps, beganMs: nowMs };
    return id;
  }

  async stop(): Promise<void> {
    await this.#watch?.close();
  }
}
