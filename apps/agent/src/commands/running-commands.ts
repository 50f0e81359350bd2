/**
 * Keeps a file for each running `enxame exec`. Its client loses the connection when the agent exits, and may run the
 * command again, so the next agent ends what is left.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ProcessFamily, startTimeOf } from './process-family.js';

export class RunningCommands {
  readonly #directory: string;
  readonly #graceMs: number;

  constructor(runDir: string, graceMs = 10_000) {
    this.#directory = join(runDir, 'commands');
    this.#graceMs = graceMs;
  }

  /**
   * Waits until `hasExited` is settled, and ends the command's processes if it is false. The file is written
   * synchronously, so that it exists before the client sees any output.
   */
  async supervise(pid: number, hasExited: Promise<boolean>): Promise<void> {
    const family = new ProcessFamily(pid);
    const file = join(this.#directory, String(pid));
    try {
      mkdirSync(this.#directory, { recursive: true });
      writeFileSync(file, identityOf(pid));
    } catch {
      // Run the command without the file, because it may be the one that frees a full disk.
    }
    try {
      if (!(await hasExited)) await family.end(this.#graceMs);
    } finally {
      await rm(file, { force: true });
    }
  }

  /** Call it before the first command starts. The result's `ended` resolves once the earlier commands are gone. */
  async endLeftovers(): Promise<{ ended: Promise<unknown> }> {
    const end = async (name: string): Promise<void> => {
      const [pid, file] = [Number(name), join(this.#directory, name)];
      if ((await readFile(file, 'utf8')) === identityOf(pid)) await new ProcessFamily(pid).end(this.#graceMs);
      await rm(file, { force: true });
    };
    const names = await readdir(this.#directory).catch(() => []);
    return { ended: Promise.allSettled(names.map(end)) };
  }
}

/** Tells a process from a later one with the same ID, also after a reboot. */
function identityOf(pid: number): string {
  return `${readFileSync('/proc/sys/kernel/random/boot_id', 'utf8')}${startTimeOf(pid)}`;
}
