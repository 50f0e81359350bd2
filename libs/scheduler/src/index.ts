/** Chooses nodes for tasks: filters that explain themselves, then spreading. Pure. */
export { awaitsPlacement, fitsInPlaceOf, schedule, type Schedule, type TaskPlacement } from './schedule.js';
export { NodeLoads } from './node-loads.js';
export { whyNodeRefuses } from './explain-node.js';
