/**
 * Chooses nodes for tasks. Filters exclude nodes and explain why, and the tasks are spread over the rest. Does no I/O.
 */
export { awaitsPlacement, fitsInPlaceOf, schedule, type Schedule, type TaskPlacement } from './schedule.js';
export { NodeLoads } from './node-loads.js';
export { whyNodeRefuses, whyTaskIsMisplaced } from './explain-node.js';
export { placementLabelRule, placementRules } from './labels.js';
export { findMoves, type Movable, type Move } from './rebalance.js';
export { dataWaitOf } from './data-nodes.js';
