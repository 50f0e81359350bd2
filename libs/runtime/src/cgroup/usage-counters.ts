/**
 * A container's counters for metrics, read from as few cgroup files as possible. Each scrape reads a thousand
 * containers, and reading a file costs more than parsing it.
 */
import { readKernelFile } from '../files/kernel-file.js';
import type { CgroupLayout } from './detect.js';

export interface UsageCounters {
  cpuUserNanoseconds: number;
  cpuSystemNanoseconds: number;
  /** Absent without a quota. */
  throttling?: { periods: number; throttledPeriods: number; throttledNanoseconds: number };
  memoryBytes: number;
  memoryInactiveFileBytes: number;
  /** Anonymous memory, and the file cache. */
  memoryRssBytes: number;
  memoryCacheBytes: number;
  /** This field and the next two are read only with cgroup v1. This one also needs swap accounting. */
  memorySwapBytes?: number;
  memoryPeakBytes?: number;
  /** How often the limit was hit. */
  memoryFailures?: number;
  /** The number of processes that the OOM killer has killed. Always 0 without a memory limit. */
  memoryKills: number;
  pids: number;
  reads: number;
  readBytes: number;
  writes: number;
  writtenBytes: number;
}

export interface CountersRequest {
  layout: CgroupLayout;
  parent: string;
  id: string;
  hasCpuQuota: boolean;
  hasMemoryLimit: boolean;
}

/** Values of controllers that the node lacks, or of a cgroup that has just gone, are 0. */
export function readUsageCounters(request: CountersRequest): UsageCounters {
  const { layout, parent, id } = request;
  if (layout.version === 2) {
    const folder = `${layout.root}${parent}/${id}`;
    return countersV2((file) => readKernelFile(`${folder}/${file}`), request);
  }
  const { mounts } = layout;
  const read = (controller: keyof typeof mounts, file: string): string => {
    const mount = mounts[controller];
    return mount === undefined ? '' : readKernelFile(`${mount}${parent}/${id}/${file}`);
  };
  return countersV1(read, request);
}

type Wishes = Pick<CountersRequest, 'hasCpuQuota' | 'hasMemoryLimit'>;

export function countersV1(
  read: (controller: 'cpu' | 'cpuacct' | 'memory' | 'pids' | 'blkio', file: string) => string,
  { hasCpuQuota, hasMemoryLimit }: Wishes,
): UsageCounters {
  let [cpuUserNanoseconds, cpuSystemNanoseconds] = [0, 0];
  // A header line, then one line per processor.
  for (const line of read('cpuacct', 'cpuacct.usage_all').split('\n').slice(1)) {
    const [, user = 0, system = 0] = line.split(' ');
    cpuUserNanoseconds += Number(user);
    cpuSystemNanoseconds += Number(system);
  }
  const memory = read('memory', 'memory.stat');
  const bytes = read('blkio', 'blkio.throttle.io_service_bytes_recursive');
  const requests = read('blkio', 'blkio.throttle.io_serviced_recursive');
  return {
    cpuUserNanoseconds,
    cpuSystemNanoseconds,
    ...(hasCpuQuota ? { throttling: throttlingIn(read('cpu', 'cpu.stat'), 'throttled_time', 1) } : {}),
    memoryBytes: Number(read('memory', 'memory.usage_in_bytes')),
    memoryInactiveFileBytes: valueOf(memory, 'total_inactive_file'),
    memoryRssBytes: valueOf(memory, 'total_rss'),
    memoryCacheBytes: valueOf(memory, 'total_cache'),
    ...(memory.includes('\ntotal_swap ') ? { memorySwapBytes: valueOf(memory, 'total_swap') } : {}),
    memoryPeakBytes: Number(read('memory', 'memory.max_usage_in_bytes')),
    memoryFailures: hasMemoryLimit ? Number(read('memory', 'memory.failcnt')) : 0,
    memoryKills: hasMemoryLimit ? valueOf(read('memory', 'memory.oom_control'), 'oom_kill') : 0,
    pids: Number(read('pids', 'pids.current')),
    reads: sumOf(requests, / Read (\d+)/g),
    readBytes: sumOf(bytes, / Read (\d+)/g),
    writes: sumOf(requests, / Write (\d+)/g),
    writtenBytes: sumOf(bytes, / Write (\d+)/g),
  };
}

export function countersV2(
  read: (file: string) => string,
  { hasCpuQuota, hasMemoryLimit }: Wishes,
): UsageCounters {
  const cpu = read('cpu.stat');
  const memory = read('memory.stat');
  const blocks = read('io.stat');
  return {
    cpuUserNanoseconds: valueOf(cpu, 'user_usec') * 1_000,
    cpuSystemNanoseconds: valueOf(cpu, 'system_usec') * 1_000,
    ...(hasCpuQuota ? { throttling: throttlingIn(cpu, 'throttled_usec', 1_000) } : {}),
    memoryBytes: Number(read('memory.current')),
    memoryInactiveFileBytes: valueOf(memory, 'inactive_file'),
    memoryRssBytes: valueOf(memory, 'anon'),
    memoryCacheBytes: valueOf(memory, 'file'),
    memoryKills: hasMemoryLimit ? valueOf(read('memory.events'), 'oom_kill') : 0,
    pids: Number(read('pids.current')),
    reads: sumOf(blocks, / rios=(\d+)/g),
    readBytes: sumOf(blocks, / rbytes=(\d+)/g),
    writes: sumOf(blocks, / wios=(\d+)/g),
    writtenBytes: sumOf(blocks, / wbytes=(\d+)/g),
  };
}

function throttlingIn(text: string, time: string, nanoseconds: number): UsageCounters['throttling'] & object {
  return {
    periods: valueOf(text, 'nr_periods'),
    throttledPeriods: valueOf(text, 'nr_throttled'),
    throttledNanoseconds: valueOf(text, time) * nanoseconds,
  };
}

/** Returns the value of the line `name value`, or 0 if there is none. */
function valueOf(text: string, name: string): number {
  const start = text.startsWith(`${name} `) ? 0 : text.indexOf(`\n${name} `) + 1;
  if (start === 0 && !text.startsWith(`${name} `)) return 0;
  const end = text.indexOf('\n', start);
  return Number(text.slice(start + name.length + 1, end < 0 ? undefined : end));
}

function sumOf(text: string, pattern: RegExp): number {
  if (text === '') return 0;
  let sum = 0;
  for (const [, value] of text.matchAll(pattern)) sum += Number(value);
  return sum;
}
