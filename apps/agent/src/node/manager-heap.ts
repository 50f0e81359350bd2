/** Sizes of the manager's heap. Small machines keep those of Node. */
import { totalmem } from 'node:os';

/** Node's own one on machines of less than 16 GB. */
const ownLimitMegabytes = 2048;
/**
 * Grown into under load alone. With Node's 16 MB the objects of a plan survive two collections while they wait for the log, and
 * end in the old generation, whose collections take as long as the cluster is large.
 */
const semiSpaceMegabytes = 64;

/** Half of the machine's memory, for a manager of millions of tasks: Node stops at 4 GB by itself. */
export function managerHeapFlags(): string[] {
  const bytes = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
  const megabytes = Math.floor(bytes / 2 / 2 ** 20);
  if (megabytes <= ownLimitMegabytes) return [];
  return [`--max-old-space-size=${megabytes}`, `--max-semi-space-size=${semiSpaceMegabytes}`];
}

/** By default, glibc keeps the large blocks that were freed after loading the program, and has an arena for each thread. */
export const managerAllocatorVariables = { MALLOC_MMAP_THRESHOLD_: String(2 ** 20), MALLOC_ARENA_MAX: '2' };
