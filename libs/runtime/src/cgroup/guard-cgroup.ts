/**
 * The cgroup for the guards of `container/fences.ts`, beside the node's containers. In the daemon's own cgroup,
 * `systemctl freeze` or `systemctl kill` would stop the guards together with the agent, while the containers write on.
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { errorCode } from '../files/errno.js';
import type { CgroupLayout } from './detect.js';

/** `parent`: the cgroup of the node's containers. */
export function guardCgroupOf(layout: CgroupLayout, parent: string): string | undefined {
  const mount = layout.version === 2 ? layout.root : layout.mounts.freezer;
  return mount && `${mount}${parent}/guards`;
}

export async function joinGuardCgroup(layout: CgroupLayout, parent: string, pid: number): Promise<void> {
  const directory = guardCgroupOf(layout, parent);
  if (directory === undefined) return;
  await mkdir(directory, { recursive: true });
  await writeFile(`${directory}/cgroup.procs`, String(pid)).catch((error: unknown) => {
    // The guard may have exited.
    if (errorCode(error) !== 'ESRCH') throw error;
  });
}
