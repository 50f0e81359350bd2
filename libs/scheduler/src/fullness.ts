/** How full a node is, for ranking only: no task is refused because of these estimates. */
import type { Demand } from './demand.js';
import type { NodeLoad } from './node-load.js';

/** Added for every task, so that tasks without reservations are spread even before their usage is measured. */
const perTask = { nanoCpus: 0.05e9, memoryBytes: 64 * 2 ** 20 };
/** Measured memory is rounded down to a multiple of this, so that small differences do not affect the ranking. */
export const measuredStepBytes = 64 * 2 ** 20;
const packedShare = 0.8;

/**
 * Returns the sum of the CPU and memory shares that would be in use with one more task. Counting that task makes the
 * larger of two empty nodes rank as emptier.
 */
export function fullness(load: NodeLoad): number {
  const { nanoCpus } = load.node.description.resources;
  const cpus = nanoCpus - load.freeNanoCpus + (load.stayingTotal + 1) * perTask.nanoCpus;
  return cpus / Math.max(nanoCpus, 1) + memoryShare(load);
}

/**
 * Whether the node is too full to pack more tasks onto. The memory filter never refuses a task that reserves no memory,
 * so packing needs its own limit for such tasks.
 */
export function isPacked(load: NodeLoad, demand: Demand): boolean {
  return demand.memoryBytes === 0 && memoryShare(load) > packedShare;
}

function memoryShare(load: NodeLoad): number {
  const { memoryBytes } = load.node.description.resources;
  const used =
    memoryBytes - load.freeMemoryBytes + load.measuredBytes + (load.stayingTotal + 1) * perTask.memoryBytes;
  return used / Math.max(memoryBytes, 1);
}
