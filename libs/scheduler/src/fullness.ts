/** How full a node is, for ranking only: no task is refused because of these estimates. */
import type { Demand } from './demand.js';
import type { NodeLoad } from './node-load.js';

/** Every task counts as this much on top, so that tasks without reservations spread before they have been measured. */
const perTask = { nanoCpus: 0.05e9, memoryBytes: 64 * 2 ** 20 };
/** Small differences between measurements must not decide. */
export const measuredStepBytes = 64 * 2 ** 20;
const packedShare = 0.8;

/**
 * The shares of CPU and memory in use with one more task, added up. With that task, the larger of two empty nodes is the emptier.
 */
export function fullness(load: NodeLoad): number {
  const { nanoCpus } = load.node.description.resources;
  const cpus = nanoCpus - load.freeNanoCpus + (load.stayingTotal + 1) * perTask.nanoCpus;
  return cpus / Math.max(nanoCpus, 1) + memoryShare(load);
}

/** No filter limits tasks that reserve no memory, so packing has to stop by itself. */
export function isPacked(load: NodeLoad, demand: Demand): boolean {
  return demand.memoryBytes === 0 && memoryShare(load) > packedShare;
}

function memoryShare(load: NodeLoad): number {
  const { memoryBytes } = load.node.description.resources;
  const used =
    memoryBytes - load.freeMemoryBytes + load.measuredBytes + (load.stayingTotal + 1) * perTask.memoryBytes;
  return used / Math.max(memoryBytes, 1);
}
