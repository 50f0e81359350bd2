/**
 * Records how far each container's log has been sent, so that the next agent resumes there. After a crash, some lines
 * are sent twice.
 */
import { isMissing, makeFolderSync, replaceDurablySync } from '#libs/files';
import type { ContainerId } from '#libs/model';
import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';

const saveAfterMs = 5_000;

export class LogPositions {
  readonly #file: string;
  readonly #log: (error: unknown) => void;
  /** The time of each container's last sent line. */
  readonly #times: Map<ContainerId, string>;
  #timer: NodeJS.Timeout | undefined;

  constructor(file: string, log: (error: unknown) => void) {
    this.#file = file;
    this.#log = log;
    this.#times = new Map(Object.entries(this.#read()) as [ContainerId, string][]);
  }

  #read(): Record<string, string> {
    try {
      return JSON.parse(readFileSync(this.#file, 'utf8')) as Record<string, string>;
    } catch (error) {
      // Start without positions. Lines that are still in the logs are then sent again.
      if (!isMissing(error)) this.#log(error);
      return {};
    }
  }

  get(id: ContainerId): string | undefined {
    return this.#times.get(id);
  }

  set(id: ContainerId, time: string): void {
    this.#times.set(id, time);
    this.#timer ??= setTimeout(() => this.save(), saveAfterMs).unref();
  }

  delete(id: ContainerId): void {
    if (this.#times.delete(id)) this.#timer ??= setTimeout(() => this.save(), saveAfterMs).unref();
  }

  save(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    try {
      makeFolderSync(dirname(this.#file), 0o755);
      replaceDurablySync(this.#file, JSON.stringify(Object.fromEntries(this.#times)));
    } catch (error) {
      this.#log(error);
    }
  }
}
