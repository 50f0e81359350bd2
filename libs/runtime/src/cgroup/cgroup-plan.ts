/** Translates a container's limits to cgroup files, of v1 or v2. Pure. */
import { EnxameError } from '#libs/model';
import type { ContainerResources } from '../contract.js';
import { allowedDevices } from '../sandbox/default-sandbox.js';
import { compileDeviceRules } from './device-program.js';
import { v1Controllers, type CgroupLayout, type V1Controller } from './detect.js';
import type { LaunchOperation } from '../launcher/launch-plan.js';

export interface CgroupWriteStep {
  path: string;
  value: string;
  /**
   * It is not an error if the kernel lacks this file, or if the device's I/O scheduler does not support the setting.
   */
  optional: boolean;
}

export interface CgroupPlan {
  /** Created in order, as by `mkdir -p`. */
  directories: string[];
  writes: CgroupWriteStep[];
  joins: { path: string; version: 1 | 2 }[];
  /** v2's replacement for v1's writes to `devices.deny` and `devices.allow`. */
  devicePrograms: { path: string; program: Buffer }[];
  /** File with an `oom_kill N` line; absent where memory is not controlled. */
  oomFile?: string;
  /** The mounts below /sys/fs/cgroup in the container. `names` are the v1 controllers that share the mount. */
  mounts: { target: string; type: 'cgroup' | 'cgroup2'; option?: string; names?: string[] }[];
}

export interface CgroupRequest {
  layout: CgroupLayout;
  /** Such as `/enxame/<cluster>/<node>`. */
  parent: string;
  id: string;
  resources: ContainerResources;
  /** May use every device of the node. */
  privileged: boolean;
  /** More lines of `devices.allow`: `c 10:200 rwm`. */
  deviceRules?: readonly string[];
  /** v1: gives the container its own cpuset even if it asks for none, so that the parent's limits apply. */
  everywhere?: boolean;
  /**
   * v1: mounts the cpuset hierarchy even if the container has no cpuset of its own and stays in its parent's. Without
   * that mount, some programs (Java up to 17) do not detect the container, and size themselves by the machine's memory.
   */
  sharesOthers?: boolean;
  /** v1: the parent's values, which a new cpuset does not inherit. */
  cpusetMems?: string;
  cpusetCpus?: string;
}

const periodUsDefault = 100_000;
/** The kernel takes quotas from 1 ms and periods up to 1 s. */
const quotaUsMin = 1_000;
const periodUsMax = 1_000_000;
const cpuSharesMin = 2;
const cpuSharesMax = 262_144;

/** Returns the container's cgroup directory in each hierarchy, in no particular order. */
export function cgroupDirectories(layout: CgroupLayout, parent: string, id: string): string[] {
  if (layout.version === 2) return [`${layout.root}${parent}/${id}`];
  const mounts = v1Controllers.flatMap((controller) => layout.mounts[controller] ?? []);
  return [...new Set(mounts)].map((mount) => `${mount}${parent}/${id}`);
}

/**
 * A v1 cpuset accepts no process until it has cpus and mems, and each join costs time. So a container gets its own
 * cpuset only if it needs one.
 */
const seldomJoined: V1Controller = 'cpuset';

/**
 * Returns the cgroups shared by containers that have no cpuset of their own. The launcher joins them, and its children
 * inherit them.
 */
export function sharedCgroups(layout: CgroupLayout, parent: string): string[] {
  if (layout.version === 2) return [];
  const mount = layout.mounts[seldomJoined];
  return mount === undefined ? [] : [`${mount}${parent}`];
}

export function planCgroup(request: CgroupRequest): CgroupPlan {
  checkResources(request.resources);
  return request.layout.version === 1
    ? planV1(request, request.layout.mounts)
    : planV2(request, request.layout.root);
}

export function planCgroupOperations(cgroup: CgroupPlan): LaunchOperation[] {
  return [
    ...cgroup.directories.map((path) => ({ kind: 'cgroup-directory', path }) as const),
    ...cgroup.writes.map((write) => ({ kind: 'cgroup-write', ...write }) as const),
    ...cgroup.devicePrograms.map((rules) => ({ kind: 'device-program', ...rules }) as const),
    ...cgroup.joins.map((entry) => ({ kind: 'cgroup-join', ...entry }) as const),
  ];
}

function planV1(request: CgroupRequest, mounts: Readonly<Partial<Record<V1Controller, string>>>): CgroupPlan {
  const { resources, parent, id } = request;
  const directoryOf = (controller: V1Controller): string | undefined => {
    const mount = mounts[controller];
    return mount === undefined ? undefined : `${mount}${parent}/${id}`;
  };
  const writes: CgroupWriteStep[] = [];
  const write = (
    controller: V1Controller,
    limit: string,
    file: string,
    value: string,
    optional = false,
  ): void => {
    const directory = directoryOf(controller);
    if (directory === undefined) throw missing(controller, limit);
    writes.push({ path: `${directory}/${file}`, value, optional });
  };
  const { cpusetCpus: cpus, cpusetMems: mems } = resources;
  const hasCpuset = Boolean(cpus || mems) || (request.everywhere === true && mounts.cpuset !== undefined);
  const joined = v1Controllers.filter(
    (controller) => mounts[controller] !== undefined && (controller !== seldomJoined || hasCpuset),
  );
  if (hasCpuset) {
    write('cpuset', 'CpusetCpus', 'cpuset.cpus', cpus || (request.cpusetCpus ?? '0'));
    write('cpuset', 'CpusetMems', 'cpuset.mems', mems || (request.cpusetMems ?? '0'));
  }
  if (resources.cpuShares) {
    write('cpu', 'CpuShares', 'cpu.shares', String(clampShares(resources.cpuShares)));
  }
  const quota = quotaOf(resources);
  if (quota?.periodUs) write('cpu', 'CpuPeriod', 'cpu.cfs_period_us', String(quota.periodUs));
  if (quota?.quotaUs) write('cpu', 'CpuQuota', 'cpu.cfs_quota_us', String(quota.quotaUs));
  if (resources.cpuRealtimePeriodUs)
    write('cpu', 'CpuRealtimePeriod', 'cpu.rt_period_us', String(resources.cpuRealtimePeriodUs));
  if (resources.cpuRealtimeRuntimeUs)
    write('cpu', 'CpuRealtimeRuntime', 'cpu.rt_runtime_us', String(resources.cpuRealtimeRuntimeUs));
  if (resources.memoryBytes) {
    write('memory', 'Memory', 'memory.limit_in_bytes', String(resources.memoryBytes));
    // This write is optional, because the file exists only if the kernel has swap accounting.
    write('memory', 'Memory', 'memory.memsw.limit_in_bytes', String(memoryAndSwap(resources)), true);
  }
  if (resources.memoryReservationBytes) {
    const bytes = String(resources.memoryReservationBytes);
    write('memory', 'MemoryReservation', 'memory.soft_limit_in_bytes', bytes);
  }
  if (resources.memorySwappiness !== undefined) {
    write('memory', 'MemorySwappiness', 'memory.swappiness', String(resources.memorySwappiness));
  }
  if (resources.oomKillDisable) write('memory', 'OomKillDisable', 'memory.oom_control', '1');
  if (resources.pids) write('pids', 'PidsLimit', 'pids.max', pidsMaxOf(resources.pids));
  // Since Linux 5, weights belong to the BFQ scheduler, whose name is part of the file names.
  for (const prefix of ['blkio', 'blkio.bfq']) {
    if (resources.blkioWeight)
      write('blkio', 'BlkioWeight', `${prefix}.weight`, String(resources.blkioWeight), true);
    for (const { major, minor, rate } of resources.blkioWeightDevice ?? [])
      write('blkio', 'BlkioWeightDevice', `${prefix}.weight_device`, `${major}:${minor} ${rate}`, true);
  }
  for (const [name, , file] of blockRates) {
    for (const { major, minor, rate } of resources[name] ?? [])
      write('blkio', name, `blkio.throttle.${file}`, `${major}:${minor} ${rate}`);
  }
  if (mounts.devices !== undefined && !request.privileged) {
    write('devices', 'Devices', 'devices.deny', 'a');
    for (const line of [...(request.deviceRules ?? []), ...allowedDevices])
      write('devices', 'Devices', 'devices.allow', line);
  }
  const directories = [...new Set(joined.flatMap((controller) => directoryOf(controller) ?? []))];
  const memory = directoryOf('memory');
  return {
    directories,
    writes,
    joins: directories.map((path) => ({ path, version: 1 })),
    devicePrograms: [],
    ...(memory === undefined ? {} : { oomFile: `${memory}/memory.oom_control` }),
    mounts: mountsOf(
      v1Controllers.filter(
        (name) => joined.includes(name) || (request.sharesOthers && name === seldomJoined),
      ),
      mounts,
    ),
  };
}

/** Returns one mount per v1 hierarchy. Each lists all of its hierarchy's controllers, as the kernel requires. */
function mountsOf(
  controllers: readonly V1Controller[],
  mounts: Readonly<Partial<Record<V1Controller, string>>>,
): CgroupPlan['mounts'] {
  const places = new Set(controllers.flatMap((controller) => mounts[controller] ?? []));
  return [...places].map((place) => {
    const names = v1Controllers.filter((controller) => mounts[controller] === place);
    const option = names.join(',');
    return { target: `/sys/fs/cgroup/${option}`, type: 'cgroup', option, names };
  });
}

function planV2(request: CgroupRequest, root: string): CgroupPlan {
  const { resources, parent, id } = request;
  const directory = `${root}${parent}/${id}`;
  const writes: CgroupWriteStep[] = [];
  const write = (file: string, value: string, optional = false): void => {
    writes.push({ path: `${directory}/${file}`, value, optional });
  };
  if (resources.cpusetCpus) write('cpuset.cpus', resources.cpusetCpus);
  if (resources.cpusetMems) write('cpuset.mems', resources.cpusetMems);
  if (resources.cpuShares) write('cpu.weight', String(cpuWeight(resources.cpuShares)));
  const quota = quotaOf(resources);
  if (quota !== undefined) {
    const { quotaUs, periodUs } = quota;
    write('cpu.max', `${quotaUs && quotaUs > 0 ? quotaUs : 'max'} ${periodUs || periodUsDefault}`);
  }
  if (resources.memoryBytes) {
    write('memory.max', String(resources.memoryBytes));
    const both = memoryAndSwap(resources);
    write('memory.swap.max', both < 0 ? 'max' : String(both - resources.memoryBytes), true);
  }
  if (resources.memoryReservationBytes) write('memory.low', String(resources.memoryReservationBytes));
  if (resources.pids) write('pids.max', pidsMaxOf(resources.pids));
  // BFQ takes Docker's weights as they are; `io.weight` has a range of its own.
  for (const [file, weightOf] of [['io.bfq.weight', String] as const, ['io.weight', ioWeight] as const]) {
    if (resources.blkioWeight) write(file, `default ${weightOf(resources.blkioWeight)}`, true);
    for (const { major, minor, rate } of resources.blkioWeightDevice ?? [])
      write(file, `${major}:${minor} ${weightOf(rate)}`, true);
  }
  for (const [name, key] of blockRates) {
    for (const { major, minor, rate } of resources[name] ?? [])
      write('io.max', `${major}:${minor} ${key}=${rate}`);
  }
  return {
    directories: [directory],
    writes,
    joins: [{ path: directory, version: 2 }],
    devicePrograms: request.privileged
      ? []
      : [
          {
            path: directory,
            program: compileDeviceRules([...allowedDevices, ...(request.deviceRules ?? [])]),
          },
        ],
    oomFile: `${directory}/memory.events`,
    mounts: [{ target: '/sys/fs/cgroup', type: 'cgroup2' }],
  };
}

/** Field, key of v2's io.max, file of v1. */
const blockRates = [
  ['blkioReadBps', 'rbps', 'read_bps_device'],
  ['blkioWriteBps', 'wbps', 'write_bps_device'],
  ['blkioReadIops', 'riops', 'read_iops_device'],
  ['blkioWriteIops', 'wiops', 'write_iops_device'],
] as const;

function quotaOf(resources: ContainerResources): { periodUs?: number; quotaUs?: number } | undefined {
  const { nanoCpus, cpuPeriodUs, cpuQuotaUs } = resources;
  if (nanoCpus) return cpuQuota(nanoCpus);
  if (!cpuPeriodUs && !cpuQuotaUs) return undefined;
  return { periodUs: cpuPeriodUs, quotaUs: cpuQuotaUs };
}

/** Maps v1's range of 10 to 1000 onto v2's 1 to 10000. */
function ioWeight(weight: number): number {
  return 1 + Math.floor(((weight - 10) * 9_999) / 990);
}

export function cpuQuota(nanoCpus: number): { periodUs: number; quotaUs: number } {
  const share = nanoCpus / 1e9;
  const quotaUs = Math.round(share * periodUsDefault);
  if (quotaUs >= quotaUsMin) return { periodUs: periodUsDefault, quotaUs };
  return { periodUs: periodUsMax, quotaUs: Math.max(quotaUsMin, Math.round(share * periodUsMax)) };
}

/**
 * Converts v1's shares to v2's weight as runc 1.3.2 and later do: a parabola between their logarithms through the
 * minimums (2, 1), the defaults (1024, 100) and the maximums (262144, 10000). With a linear mapping, 2048 shares would
 * weigh less than the default.
 */
export function cpuWeight(shares: number): number {
  const bits = Math.log2(clampShares(shares));
  return Math.ceil(10 ** (((bits - 1) * (bits + 126)) / 612));
}

function clampShares(shares: number): number {
  return Math.min(cpuSharesMax, Math.max(cpuSharesMin, shares));
}

/** Docker's rule: as much swap as memory unless specified otherwise. -1 is unlimited. */
function memoryAndSwap(resources: ContainerResources): number {
  const { memoryBytes = 0, memorySwapBytes = 0 } = resources;
  if (memorySwapBytes < 0) return -1;
  return memorySwapBytes === 0 ? memoryBytes * 2 : memorySwapBytes;
}

function checkResources(resources: ContainerResources): void {
  const { memoryBytes, memorySwapBytes, cpusetCpus } = resources;
  if (memoryBytes && memorySwapBytes && memorySwapBytes > 0 && memorySwapBytes < memoryBytes) {
    throw new EnxameError(
      'invalid-argument',
      'MemorySwap must be at least Memory, because MemorySwap is the total of memory and swap',
    );
  }
  if (cpusetCpus && !/^\d+(-\d+)?(,\d+(-\d+)?)*$/.test(cpusetCpus)) {
    throw new EnxameError('invalid-argument', `CpusetCpus "${cpusetCpus}" must be a list such as 0-2,4`);
  }
}

function missing(controller: string, limit: string): EnxameError {
  return new EnxameError(
    'failed-precondition',
    `cannot enforce ${limit}: the ${controller} cgroup controller is not available on this node`,
  );
}

function pidsMaxOf(pids: number): string {
  return pids < 0 ? 'max' : String(pids);
}
