/** For tests only: a simulated world, and a linearizability checker for histories from it or from a real cluster. */
export * from './linearizability/history.js';
export * from './linearizability/judge.js';
export * from './linearizability/key-value.js';
export type { Operation, SequentialModel } from './linearizability/operation.js';
export { SimDisk } from './disk.js';
export { SeededRandom } from './random.js';
export { drawOptions, type WorldOptions } from './options.js';
export { type RunRequest, runWorld } from './run.js';
export { World } from './world.js';
