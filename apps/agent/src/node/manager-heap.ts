/** The manager's heap sizes. Small machines keep Node's defaults. */
import { totalmem } from 'node:os';

/** Node's default limit on machines with less than 16 GB. */
const ownLimitMegabytes = 2048;
/**
 * The young generation grows to this size only under load. With Node's 16 MB, a plan's objects survive two collections
 * while they wait for the Raft log, and are promoted to the old generation, whose collection time grows with the
 * cluster.
 */
const semiSpaceMegabytes = 64;

/** Allows half of the machine's memory, for a manager with millions of tasks. Node's default is at most 4 GB. */
export function managerHeapFlags(): string[] {
  const bytes = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
  const megabytes = Math.floor(bytes / 2 / 2 ** 20);
  if (megabytes <= ownLimitMegabytes) return [];
  return [`--max-old-space-size=${megabytes}`, `--max-semi-space-size=${semiSpaceMegabytes}`];
}

/** By default, glibc keeps the large blocks that were freed after loading the program, and has an arena for each thread. */
export const managerAllocatorVariables = { MALLOC_MMAP_THRESHOLD_: String(2 ** 20), MALLOC_ARENA_MAX: '2' };
