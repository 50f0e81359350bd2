/** Resource usage of a container, from its cgroup's files of either version. */
import { join } from 'node:path';
import type { CgroupLayout } from './detect.js';
import { readKernelFileAsync } from '../files/kernel-file.js';

export interface CgroupUsage {
  cpuNanoseconds: number;
  cpuUserNanoseconds: number;
  cpuSystemNanoseconds: number;
  memoryBytes: number;
  /** Absent: no limit. */
  memoryLimitBytes?: number;
  memoryInactiveFileBytes: number;
  pids: number;
  /** Absent: no limit. */
  pidsLimit?: number;
  detail: UsageDetail;
}

/** Counters that few clients read, as the kernel reports them. */
export interface UsageDetail {
  memory: Record<string, number>;
  memoryPeakBytes?: number;
  memoryFailures?: number;
  cpuPerProcessor?: number[];
  throttling: { periods: number; throttledPeriods: number; throttledNanoseconds: number };
  /** Block I/O in bytes and in requests. Empty if the kernel does not count it per container. */
  blockBytes: BlockCount[];
  blockRequests: BlockCount[];
}

/** `operation` is `read` or `write` with cgroup v2. With v1 it is the kernel's word, such as `Read` or `Sync`. */
export interface BlockCount {
  major: number;
  minor: number;
  operation: string;
  value: number;
}

const filesV1 = {
  total: ['cpuacct', 'cpuacct.usage'],
  user: ['cpuacct', 'cpuacct.usage_user'],
  system: ['cpuacct', 'cpuacct.usage_sys'],
  eachProcessor: ['cpuacct', 'cpuacct.usage_percpu'],
  cpu: ['cpu', 'cpu.stat'],
  memory: ['memory', 'memory.usage_in_bytes'],
  limit: ['memory', 'memory.limit_in_bytes'],
  stat: ['memory', 'memory.stat'],
  peak: ['memory', 'memory.max_usage_in_bytes'],
  failures: ['memory', 'memory.failcnt'],
  pids: ['pids', 'pids.current'],
  pidsMax: ['pids', 'pids.max'],
  bytes: ['blkio', 'blkio.throttle.io_service_bytes_recursive'],
  requests: ['blkio', 'blkio.throttle.io_serviced_recursive'],
} as const;

const filesV2 = {
  cpu: 'cpu.stat',
  memory: 'memory.current',
  limit: 'memory.max',
  stat: 'memory.stat',
  pids: 'pids.current',
  pidsMax: 'pids.max',
  io: 'io.stat',
} as const;

type TextsV1 = Record<keyof typeof filesV1, string>;
type TextsV2 = Record<keyof typeof filesV2, string>;

/** Returns the path of each usage file. The path is undefined if its controller is not mounted. */
function pathsOf(
  layout: CgroupLayout,
  parent: string,
  id: string,
): [name: string, path: string | undefined][] {
  if (layout.version === 2) {
    return Object.entries(filesV2).map(([name, file]) => [name, join(layout.root, parent, id, file)]);
  }
  return Object.entries(filesV1).map(([name, [controller, file]]) => {
    const mount = layout.mounts[controller];
    return [name, mount === undefined ? undefined : join(mount, parent, id, file)];
  });
}

export async function readUsage(layout: CgroupLayout, parent: string, id: string): Promise<CgroupUsage> {
  const texts = await Promise.all(
    pathsOf(layout, parent, id).map(async ([name, path]) => [
      name,
      path === undefined ? '' : await readKernelFileAsync(path),
    ]),
  );
  const byName = Object.fromEntries(texts) as TextsV1 & TextsV2;
  return layout.version === 2 ? usageOfV2(byName) : usageOfV1(byName);
}

/** Without a memory limit, the kernel reports the largest page-aligned number. */
const unlimitedFrom = 2 ** 62;

function usageOfV1(texts: TextsV1): CgroupUsage {
  const limitBytes = Number(texts.limit);
  return {
    cpuNanoseconds: Number(texts.total),
    cpuUserNanoseconds: Number(texts.user),
    cpuSystemNanoseconds: Number(texts.system),
    memoryBytes: Number(texts.memory),
    ...(limitBytes > 0 && limitBytes < unlimitedFrom ? { memoryLimitBytes: limitBytes } : {}),
    memoryInactiveFileBytes: keyedNumber(texts.stat, 'total_inactive_file'),
    pids: Number(texts.pids),
    ...pidsLimitOf(texts.pidsMax),
    detail: {
      memory: keyedNumbers(texts.stat),
      memoryPeakBytes: Number(texts.peak),
      memoryFailures: Number(texts.failures),
      cpuPerProcessor: texts.eachProcessor.trim().split(/\s+/).map(Number),
      throttling: {
        periods: keyedNumber(texts.cpu, 'nr_periods'),
        throttledPeriods: keyedNumber(texts.cpu, 'nr_throttled'),
        throttledNanoseconds: keyedNumber(texts.cpu, 'throttled_time'),
      },
      blockBytes: blockCountsV1(texts.bytes),
      blockRequests: blockCountsV1(texts.requests),
    },
  };
}

function usageOfV2({ cpu, memory, limit, stat, pids, pidsMax, io }: TextsV2): CgroupUsage {
  const limitBytes = Number(limit.trim() === 'max' ? 0 : limit);
  return {
    cpuNanoseconds: keyedNumber(cpu, 'usage_usec') * 1_000,
    cpuUserNanoseconds: keyedNumber(cpu, 'user_usec') * 1_000,
    cpuSystemNanoseconds: keyedNumber(cpu, 'system_usec') * 1_000,
    memoryBytes: Number(memory),
    ...(limitBytes > 0 ? { memoryLimitBytes: limitBytes } : {}),
    memoryInactiveFileBytes: keyedNumber(stat, 'inactive_file'),
    pids: Number(pids),
    ...pidsLimitOf(pidsMax),
    detail: {
      memory: keyedNumbers(stat),
      throttling: {
        periods: keyedNumber(cpu, 'nr_periods'),
        throttledPeriods: keyedNumber(cpu, 'nr_throttled'),
        throttledNanoseconds: keyedNumber(cpu, 'throttled_usec') * 1_000,
      },
      blockBytes: blockCountsV2(io, { rbytes: 'read', wbytes: 'write' }),
      blockRequests: blockCountsV2(io, { rios: 'read', wios: 'write' }),
    },
  };
}

/** `8:0 Read 4096` lines. */
export function blockCountsV1(text: string): BlockCount[] {
  return [...text.matchAll(/^(\d+):(\d+) (\w+) (\d+)$/gm)].map(([, major, minor, operation = '', value]) => ({
    major: Number(major),
    minor: Number(minor),
    operation,
    value: Number(value),
  }));
}

/** Parses `8:0 rbytes=4096 wbytes=0 rios=1 wios=0 ...` lines. `names` maps the wanted keys to their operations. */
export function blockCountsV2(text: string, names: Readonly<Record<string, string>>): BlockCount[] {
  return [...text.matchAll(/^(\d+):(\d+) (.*)$/gm)].flatMap(([, major, minor, counts = '']) =>
    [...counts.matchAll(/(\w+)=(\d+)/g)].flatMap(([, name = '', value]) => {
      const operation = names[name];
      return operation === undefined
        ? []
        : [{ major: Number(major), minor: Number(minor), operation, value: Number(value) }];
    }),
  );
}

function pidsLimitOf(text: string): { pidsLimit?: number } {
  const limit = Number(text);
  return text.trim() !== '' && Number.isFinite(limit) ? { pidsLimit: limit } : {};
}

function keyedNumbers(text: string): Record<string, number> {
  return Object.fromEntries(
    [...text.matchAll(/^(\S+) (\d+)$/gm)].map(([, key = '', value]) => [key, Number(value)]),
  );
}

function keyedNumber(text: string, key: string): number {
  const match = new RegExp(`^${key} (\\d+)$`, 'm').exec(text);
  return match === null ? 0 : Number(match[1]);
}
