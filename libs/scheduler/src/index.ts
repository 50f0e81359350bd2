/** Chooses nodes for tasks: filters that explain themselves, then spreading. Pure. */
export { awaitsPlacement, fitsInPlaceOf, schedule, type Schedule, type TaskPlacement } from './schedule.js';
export { NodeLoads } from './node-loads.js';
export { whyNodeRefuses, whyTaskIsMisplaced } from './explain-node.js';
export { placementLabelRule, placementRules } from './labels.js';
export { findMoves, type Movable, type Move } from './rebalance.js';
export { dataWaitOf } from './data-nodes.js';
