/** Creates the parent cgroups of containers, lists and kills their processes, and removes their cgroups. */
import { errorCode, isMissing, unlessMissing } from '../files/errno.js';
import { readFileSync, rmdirSync } from 'node:fs';
import { mkdir, readdir, readFile, rmdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { CgroupLayout } from './detect.js';
import { cgroupDirectories, type CgroupRequest } from './cgroup-plan.js';
import { readKernelFileAsync } from '../files/kernel-file.js';

const removeRetriesMax = 100;
const removeRetryMs = 10;
const wantedV2Controllers = ['cpu', 'cpuset', 'hugetlb', 'io', 'memory', 'pids'] as const;

/**
 * Creates a parent cgroup for containers. v1's cpuset needs cpus and mems at every level, and v2 needs the controllers
 * enabled at every level.
 */
export async function prepareParent(layout: CgroupLayout, parent: string): Promise<void> {
  const parts = parent.split('/').filter((part) => part !== '');
  if (layout.version === 2) {
    let directory = layout.root;
    for (const part of [...parts, undefined]) {
      await handDown(directory);
      if (part === undefined) break;
      directory = join(directory, part);
      await mkdir(directory, { recursive: true });
    }
    return;
  }
  for (const mount of new Set(Object.values(layout.mounts))) {
    await mkdir(join(mount, parent), { recursive: true });
  }
  const cpuset = layout.mounts.cpuset;
  if (cpuset === undefined) return;
  let directory = cpuset;
  for (const part of parts) {
    const inner = join(directory, part);
    for (const file of ['cpuset.cpus', 'cpuset.mems']) {
      const has = (await readFile(join(inner, file), 'utf8')).trim();
      if (has === '') await writeFile(join(inner, file), await readFile(join(directory, file), 'utf8'));
    }
    directory = inner;
  }
}

/** Like `prepareParent`, for a parent that the caller specifies, which may already contain processes. */
export async function prepareGivenParent(layout: CgroupLayout, parent: string): Promise<void> {
  try {
    await prepareParent(layout, parent);
  } catch (error) {
    // Ignore EBUSY: a v2 cgroup with processes cannot enable controllers for its children. Setting a limit on a child
    // then fails later, because the control file is missing.
    if (errorCode(error) !== 'EBUSY') throw error;
  }
}

/**
 * Returns the values that a new v1 cpuset below this parent must be given, because it inherits none. Empty without a v1
 * cpuset.
 */
export function readCpuset(
  layout: CgroupLayout,
  parent: string,
): Pick<CgroupRequest, 'cpusetMems' | 'cpusetCpus'> {
  if (layout.version === 2 || layout.mounts.cpuset === undefined) return {};
  const directory = join(layout.mounts.cpuset, parent);
  const read = (file: string): string => readFileSync(join(directory, file), 'utf8').trim();
  try {
    return { cpusetMems: read('cpuset.mems'), cpusetCpus: read('cpuset.cpus') };
  } catch (error) {
    if (isMissing(error)) return {};
    throw error;
  }
}

async function handDown(directory: string): Promise<void> {
  const offered = (await readFile(join(directory, 'cgroup.controllers'), 'utf8')).trim().split(/\s+/);
  for (const controller of wantedV2Controllers) {
    if (offered.includes(controller)) {
      await writeFile(join(directory, 'cgroup.subtree_control'), `+${controller}`);
    }
  }
}

/** Every process of the container, its nested cgroups included. */
export async function readPids(layout: CgroupLayout, parent: string, id: string): Promise<number[]> {
  const [directory] = memberDirectories(layout, parent, id);
  if (directory === undefined) return [];
  const found = new Set<number>();
  for (const path of await treeOf(directory)) {
    for (const line of (await readKernelFileAsync(join(path, 'cgroup.procs'))).split('\n')) {
      if (line !== '' && line !== '0') found.add(Number(line));
    }
  }
  return [...found].sort((a, b) => a - b);
}

/** SIGKILL to everything in the container's cgroups. Safe to repeat. */
export async function killAll(layout: CgroupLayout, parent: string, id: string): Promise<void> {
  if (layout.version === 2) {
    try {
      await writeFile(join(layout.root, parent, id, 'cgroup.kill'), '1');
      return;
    } catch (error) {
      // Before Linux 5.14 there is no such file; without the cgroup there is nothing to kill.
      if (!isMissing(error)) throw error;
    }
  }
  for (const pid of await readPids(layout, parent, id)) {
    try {
      process.kill(pid, 'SIGKILL');
    } catch (error) {
      if (errorCode(error) !== 'ESRCH') throw error;
    }
  }
}

/**
 * The fast path for a container that has exited: removes its cgroups if they have no processes and no children. Returns
 * whether all are gone.
 */
export function removeIdleCgroups(layout: CgroupLayout, parent: string, id: string): boolean {
  let areGone = true;
  for (const directory of cgroupDirectories(layout, parent, id)) {
    try {
      rmdirSync(directory);
    } catch (error) {
      if (!isMissing(error)) areGone = false;
    }
  }
  return areGone;
}

/** Removes the container's cgroups, deepest first. The kernel says EBUSY until the last process is reaped. */
export async function removeCgroups(
  layout: CgroupLayout,
  parent: string,
  id: string,
  wait: (delayMs: number) => Promise<void>,
): Promise<void> {
  for (const directory of cgroupDirectories(layout, parent, id)) {
    for (const path of (await treeOf(directory)).reverse()) await removeOne(path, wait);
  }
}

async function removeOne(path: string, wait: (delayMs: number) => Promise<void>): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      await rmdir(path);
      return;
    } catch (error) {
      if (isMissing(error)) return;
      if (errorCode(error) !== 'EBUSY' || attempt === removeRetriesMax) throw error;
    }
    await wait(removeRetryMs);
  }
}

/** Returns the container's cgroups that contain all its processes. In v1, the pids hierarchy comes first. */
export function memberDirectories(layout: CgroupLayout, parent: string, id: string): string[] {
  if (layout.version === 2) return [join(layout.root, parent, id)];
  const { pids, memory, cpuacct, cpu } = layout.mounts;
  return [pids, memory, cpuacct, cpu].flatMap((mount) =>
    mount === undefined ? [] : join(mount, parent, id),
  );
}

/** Returns the directory and all directories below it, parents first. Empty if it does not exist. */
async function treeOf(directory: string): Promise<string[]> {
  const entries = await readdir(directory, { withFileTypes: true }).catch(unlessMissing);
  if (entries === undefined) return [];
  const inner = entries
    .filter((entry) => entry.isDirectory())
    .map((entry) => treeOf(join(directory, entry.name)));
  return [directory, ...(await Promise.all(inner)).flat()];
}
