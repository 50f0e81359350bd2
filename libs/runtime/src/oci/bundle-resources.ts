/** Translates a bundle's `linux.resources` and `linux.cgroupsPath` into a cgroup plan. */
import { basename, dirname, normalize } from 'node:path';
import {
  planCgroup,
  type CgroupPlan,
  type CgroupRequest,
  type CgroupWriteStep,
} from '../cgroup/cgroup-plan.js';
import type { CgroupLayout } from '../cgroup/detect.js';
import type { ContainerResources, DeviceRate } from '../contract.js';
import type { Field } from './field.js';

export interface CgroupPlace {
  parent: string;
  name: string;
}

/** v1: the cpuset of the parent cgroup. */
export type ParentCpuset = Pick<CgroupRequest, 'cpusetMems' | 'cpusetCpus'>;

/** Without a path, the container gets its own top-level cgroup, so that no parent is left behind. */
export function readCgroupsPath(linux: Field, id: string): CgroupPlace {
  const field = linux.at('cgroupsPath');
  const text = field.text('');
  if (text === '') return { parent: '', name: `enxame-runtime-${id}` };
  if (/^[^/]*:[^/]*:[^/]*$/.test(text)) throw field.invalid('systemd cgroup paths are not supported');
  const path = normalize(`/${text}`).replace(/\/+$/, '');
  if (path === '' || text.split('/').includes('..')) throw field.invalid('must be below the cgroup root');
  const parent = dirname(path);
  return { parent: parent === '/' ? '' : parent, name: basename(path) };
}

export function planBundleCgroup(options: {
  linux: Field;
  id: string;
  layout: CgroupLayout;
  cpuset: ParentCpuset;
}): CgroupPlan {
  const { linux, id, layout, cpuset } = options;
  const { parent, name } = readCgroupsPath(linux, id);
  const resources = linux.at('resources');
  const devices = readDeviceRules(resources.at('devices'));
  const plan = planCgroup({
    layout,
    parent,
    id: name,
    resources: readResources(resources),
    privileged: devices === 'all',
    deviceRules: devices === 'all' ? [] : devices,
    ...cpuset,
  });
  return {
    ...plan,
    writes: [
      ...plan.writes,
      ...kernelMemoryWrites(resources.at('memory'), layout, `${parent}/${name}`),
      ...hugePageWrites(resources.at('hugepageLimits'), layout, plan),
      ...unifiedWrites(resources.at('unified'), layout, plan),
    ],
  };
}

/** Deprecated kernel memory limits. cgroup v2 never had them, and newer kernels accept `kernel` but ignore it. */
const kernelMemoryFiles = { kernel: 'memory.kmem', kernelTCP: 'memory.kmem.tcp' } as const;

function kernelMemoryWrites(memory: Field, layout: CgroupLayout, path: string): CgroupWriteStep[] {
  return Object.entries(kernelMemoryFiles).flatMap(([name, file]) => {
    const limit = positive(memory.at(name));
    if (limit === undefined) return [];
    if (layout.version === 2 || layout.mounts.memory === undefined)
      throw memory.at(name).invalid('this node has no cgroup v1 memory controller');
    const folder = `${layout.mounts.memory}${path}`;
    return [{ path: `${folder}/${file}.limit_in_bytes`, value: String(limit), optional: true }];
  });
}

function hugePageWrites(limits: Field, layout: CgroupLayout, plan: CgroupPlan): CgroupWriteStep[] {
  return limits.list().map((entry) => {
    if (layout.version !== 2) throw limits.invalid('needs cgroup v2');
    const size = entry.at('pageSize');
    if (!/^\d+[KMG]B$/.test(size.text())) throw size.invalid('must be a size such as 2MB');
    const path = `${plan.directories[0]}/hugetlb.${size.text()}.max`;
    return { path, value: String(entry.at('limit').number()), optional: false };
  });
}

export function readResources(resources: Field): ContainerResources {
  const [memory, cpu, block] = [resources.at('memory'), resources.at('cpu'), resources.at('blockIO')];
  for (const name of ['network', 'rdma']) resources.at(name).refuseIfAny(isEmpty);
  for (const name of ['burst', 'idle']) cpu.at(name).refuseIfAny((value) => value === 0);
  block.at('leafWeight').refuseIfAny((value) => value === 0);
  const limit = positive(memory.at('limit'));
  const swap = memory.at('swap').numberIfAny();
  const found = {
    memoryBytes: limit,
    // In a bundle, swap without a value is unlimited. Docker's default of twice the memory does not apply.
    memorySwapBytes: limit === undefined ? undefined : swap === undefined || swap === 0 ? -1 : swap,
    memoryReservationBytes: positive(memory.at('reservation')),
    memorySwappiness: memory.at('swappiness').numberIfAny(),
    oomKillDisable: memory.at('disableOOMKiller').truth() || undefined,
    cpuShares: positive(cpu.at('shares')),
    cpuPeriodUs: positive(cpu.at('period')),
    cpuQuotaUs: cpu.at('quota').numberIfAny(),
    cpuRealtimePeriodUs: positive(cpu.at('realtimePeriod')),
    cpuRealtimeRuntimeUs: positive(cpu.at('realtimeRuntime')),
    cpusetCpus: cpu.at('cpus').text('') || undefined,
    cpusetMems: cpu.at('mems').text('') || undefined,
    pids: positive(resources.at('pids').at('limit')),
    blkioWeight: positive(block.at('weight')),
    blkioWeightDevice: rates(block.at('weightDevice'), 'weight'),
    blkioReadBps: rates(block.at('throttleReadBpsDevice'), 'rate'),
    blkioWriteBps: rates(block.at('throttleWriteBpsDevice'), 'rate'),
    blkioReadIops: rates(block.at('throttleReadIOPSDevice'), 'rate'),
    blkioWriteIops: rates(block.at('throttleWriteIOPSDevice'), 'rate'),
  };
  return Object.fromEntries(
    Object.entries(found).filter(([, value]) => value !== undefined),
  ) as ContainerResources;
}

export function isEmpty(value: unknown): boolean {
  return typeof value === 'object' && value !== null && Object.keys(value).length === 0;
}

function positive(field: Field): number | undefined {
  const value = field.numberIfAny();
  return value === undefined || value <= 0 ? undefined : value;
}

function rates(list: Field, name: string): DeviceRate[] | undefined {
  const found = list.list().map((entry) => ({
    major: entry.at('major').number(),
    minor: entry.at('minor').number(),
    rate: entry.at(name).number(),
  }));
  return found.length === 0 ? undefined : found;
}

/**
 * Returns the devices that are allowed after the last rule: all, or lines of `devices.allow`. Like a new cgroup, the
 * list starts with all devices allowed.
 */
export function readDeviceRules(devices: Field): string[] | 'all' {
  let allowed: Set<string> | 'all' = 'all';
  for (const rule of devices.list()) {
    const allow = rule.at('allow').truth();
    const type = rule.at('type').oneOf(['a', 'b', 'c', 'u'], 'a');
    const [major, minor] = [numberOrAny(rule.at('major')), numberOrAny(rule.at('minor'))];
    const access = rule.at('access').text('') || 'rwm';
    if (!/^[rwm]{1,3}$/.test(access)) throw rule.at('access').invalid('may contain only r, w and m');
    if (type === 'a' && major === '*' && minor === '*') {
      allowed = allow ? 'all' : new Set();
      continue;
    }
    const kinds = type === 'a' ? ['b', 'c'] : [type === 'u' ? 'c' : type];
    const lines = kinds.map((kind) => `${kind} ${major}:${minor} ${access}`);
    if (allowed === 'all') {
      if (!allow) throw rule.invalid('cannot deny a single device while all other devices are allowed');
      continue;
    }
    for (const line of lines) {
      if (allow) allowed.add(line);
      else allowed.delete(line);
    }
  }
  return allowed === 'all' ? 'all' : [...allowed];
}

function numberOrAny(field: Field): string {
  const value = field.numberIfAny();
  return value === undefined || value < 0 ? '*' : String(value);
}

function unifiedWrites(unified: Field, layout: CgroupLayout, plan: CgroupPlan): CgroupWriteStep[] {
  return unified.entries().map(([file, value]) => {
    if (layout.version !== 2) throw unified.invalid('this node does not use cgroup v2');
    if (!/^[a-z0-9_.]+$/i.test(file)) throw value.invalid('must be the name of a file in the cgroup');
    return { path: `${plan.directories[0]}/${file}`, value: value.text(), optional: false };
  });
}
