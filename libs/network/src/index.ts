export {
  checkAddresses,
  gatewayIn,
  inOneWriting,
  isIpv6Config,
  requireApart,
  type AddressConfig,
} from './address-config.js';
export { addressUsage } from './address-usage.js';
export * from './allocation/index.js';
export { contains, formatIpv4, formatPrefix, overlap, parseIpv4, parsePrefix, type Prefix } from './ipv4.js';
export {
  formatIpv6,
  formatIpv6Prefix,
  ipv6Contains,
  ipv6Overlap,
  isIpv6,
  parseIpv6,
  parseIpv6Prefix,
} from './ipv6.js';
export { hasRoomFor, ipv6SubnetOf, twinAddress } from './overlay-ipv6.js';
export { askedSubnets, partsOf, partWith, subnetsOf, twinOn } from './subnet-parts.js';
export { routesBeside } from './kernel/overlay-interfaces.js';
export { containerMacAddress } from './kernel/names.js';
export { findClosedPorts } from './kernel/closed-ports.js';
export { hasDevice } from './kernel/observed-state.js';
export { NodeNetwork } from './kernel/node-network.js';
export { hasOpenPort, listeningPorts } from './waking/open-ports.js';
export { readServerSockets, type ServerSocket } from './kernel/server-sockets.js';
export { heardByOverlay, tryOverlay, type OverlayResult } from './kernel/peer-links.js';
export * from './contract.js';
export { containerPrefix } from './kernel/names.js';
