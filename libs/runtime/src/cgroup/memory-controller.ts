/**
 * Support for kernels without the memory controller, such as that of Raspberry Pi OS. As with Docker, containers run
 * there without memory limits.
 */
import { readFileSync } from 'node:fs';
import type { ContainerResources } from '../contract.js';
import { detectCgroups } from './detect.js';

/** What users must do to get the controller. */
export const memoryControllerAdvice =
  'add cgroup_enable=memory to the kernel command line (/boot/firmware/cmdline.txt on Raspberry Pi OS) and reboot';

let isPresent: boolean | undefined;

/** Read once, because only a reboot changes it. */
export function hasMemoryController(): boolean {
  if (isPresent !== undefined) return isPresent;
  const layout = detectCgroups(readFileSync('/proc/self/mountinfo', 'utf8'));
  isPresent =
    layout.version === 1
      ? layout.mounts.memory !== undefined
      : /\bmemory\b/.test(readFileSync(`${layout.root}/cgroup.controllers`, 'utf8'));
  return isPresent;
}

/**
 * Returns a copy without the memory settings. The stored config keeps them, so they apply once the kernel has the
 * controller.
 */
export function withoutMemoryLimits(resources: ContainerResources): ContainerResources {
  const rest = { ...resources };
  delete rest.memoryBytes;
  delete rest.memorySwapBytes;
  delete rest.memoryReservationBytes;
  delete rest.memorySwappiness;
  delete rest.oomKillDisable;
  return rest;
}
