/**
 * The few usage numbers of a container that are kept as history. Cgroup files never wait for a disk, so they are read
 * synchronously: with a thousand containers, the event loop turns would cost more than the reads.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { CgroupLayout } from './detect.js';

export interface UsageSample {
  cpuNanoseconds: number;
  memoryBytes: number;
  pids: number;
}

/** Values of controllers that the node lacks, or of a cgroup that has just gone, are 0. */
export function readUsageSample(layout: CgroupLayout, parent: string, id: string): UsageSample {
  if (layout.version === 2) {
    const folder = join(layout.root, parent, id);
    const cpu = /^usage_usec (\d+)$/m.exec(textOf(join(folder, 'cpu.stat')));
    return {
      cpuNanoseconds: Number(cpu?.[1] ?? 0) * 1_000,
      memoryBytes: Number(textOf(join(folder, 'memory.current'))),
      pids: Number(textOf(join(folder, 'pids.current'))),
    };
  }
  const { cpuacct, memory, pids } = layout.mounts;
  const read = (mount: string | undefined, file: string): number =>
    mount === undefined ? 0 : Number(textOf(join(mount, parent, id, file)));
  return {
    cpuNanoseconds: read(cpuacct, 'cpuacct.usage'),
    memoryBytes: read(memory, 'memory.usage_in_bytes'),
    pids: read(pids, 'pids.current'),
  };
}

function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
