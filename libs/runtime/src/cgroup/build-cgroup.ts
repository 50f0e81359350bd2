/** The cgroup that all build steps of a node share, so that together they can neither starve nor kill its services. */
import { Turns } from '#libs/concurrency';
import { readFile, writeFile } from 'node:fs/promises';
import { unlessMissing } from '../files/errno.js';
import { prepareGivenParent, removeIdleCgroups } from './cgroup-files.js';
import { detectCgroups, type CgroupLayout } from './detect.js';

const name = 'builds';
const memoryBytesMin = 256 * 1024 ** 2;

/**
 * Returns the memory limit for builds: four fifths of MemAvailable in `meminfo`, but at least 256 MiB. The other fifth
 * leaves services room to grow.
 */
export function buildMemoryOf(meminfo: string): number {
  const availableKiB = Number(/^MemAvailable:\s+(\d+)/m.exec(meminfo)?.[1] ?? 0);
  return Math.max(memoryBytesMin, Math.floor(availableKiB * 0.8) * 1024);
}

/** Returns the cgroup files to write, with their values. The CPU weight is a tenth of a container's default. */
export function buildLimitsOf(layout: CgroupLayout, path: string, memoryBytes: number): [string, number][] {
  const limit = (mount: string | undefined, file: string, value: number): [string, number][] =>
    mount === undefined ? [] : [[`${mount}${path}/${file}`, value]];
  return layout.version === 2
    ? [...limit(layout.root, 'cpu.weight', 10), ...limit(layout.root, 'memory.max', memoryBytes)]
    : [
        ...limit(layout.mounts.cpu, 'cpu.shares', 102),
        ...limit(layout.mounts.memory, 'memory.limit_in_bytes', memoryBytes),
      ];
}

export class BuildCgroup {
  readonly #parent: string;
  readonly #turns = new Turns();
  #users = 0;
  #memoryBytes = 0;

  /** `parent`: the cgroup of the node's containers. */
  constructor(parent: string) {
    this.#parent = parent;
  }

  /**
   * Runs `work` with the cgroup. The first user sets the limits, while no build is using memory. The last user removes
   * the cgroup.
   */
  async use<T>(work: (cgroup: { path: string; memoryBytes: number }) => Promise<T>): Promise<T> {
    const layout = detectCgroups(await readFile('/proc/self/mountinfo', 'utf8'));
    const path = `${this.#parent}/${name}`;
    await this.#turns.take(async () => {
      if (this.#users === 0) await this.#create(layout, path);
      this.#users++;
    });
    try {
      return await work({ path, memoryBytes: this.#memoryBytes });
    } finally {
      if (--this.#users === 0) removeIdleCgroups(layout, this.#parent, name);
    }
  }

  async #create(layout: CgroupLayout, path: string): Promise<void> {
    await prepareGivenParent(layout, path);
    this.#memoryBytes = buildMemoryOf(await readFile('/proc/meminfo', 'utf8'));
    // Skip missing files, because a kernel without one of the controllers can still build.
    for (const [file, value] of buildLimitsOf(layout, path, this.#memoryBytes))
      await writeFile(file, String(value), { flag: 'r+' }).catch(unlessMissing);
  }
}
