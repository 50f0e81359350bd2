export { findHaproxy, findRestic } from './shipped-programs.js';
export { readIpv6Addresses } from './ipv6-addresses.js';
export { ipv4Address, routedAddress } from './machine.js';
export { machineNode, settingsFile, type MachineNode } from './machine-node.js';
export { nodeSocket, usualSocket } from './node-config-of.js';
export {
  dockerVersion,
  engineVersion,
  productBuiltAtMs,
  productCommit,
  productName,
  productVersion,
} from './product.js';
