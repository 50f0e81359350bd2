export { gatewaysOf } from './address-plan.js';
export { chooseAddressPool } from './address-pools.js';
export { allocateAttachments } from './allocate-attachments.js';
export { allocateTaskAddresses } from './allocate-task-addresses.js';
export type { TaskAddresses, TaskPlacement } from './allocate-task-addresses.js';
export {
  ingressNetwork,
  isOnEveryNode,
  isPublished,
  networksOfService,
} from './attachments.js';
export { planNetworkAllocation } from './plan-network-allocation.js';
export { findPortConflict } from './ports.js';
export { findIpv6Conflict, findSubnetConflict } from './subnets.js';
