export * from './contract.js';
export { encodeVerdict, parseQuestion, verdictWaitMsMax } from './haproxy/ask.js';
export { parseLog } from './haproxy/log-line.js';
export {
  eventStreamNice,
  gatewayFiles,
  healthPath,
  mapFiles,
  routeOfBackend,
  taskOfServer,
} from './haproxy/names.js';
export { filesOf, renderGateway } from './haproxy/render.js';
export type { Declaration, DeclaredRoute } from './labels/declaration.js';
export { anyHost, isOwnRoute, redirectTargetOf } from './labels/own-labels.js';
export { isMoved, privateAddress, publicPortOf } from './labels/traefik-entry-points.js';
export { parseHtpasswd } from './labels/traefik-middlewares.js';
export { isKeptOption, traefikSetup, widestSetup, type TraefikConfig } from './labels/traefik-setup.js';
export { serviceNameIn } from './table/definitions.js';
export { borrowedMiddlewares, hasTraefikLabels } from './labels/traefik-labels.js';
export { hostsOf, matchersOf, requires, wildcardOf, reduce } from './rules/match.js';
export { addressRange, attempt, quoted } from './rules/values.js';
export { type RouteStatus, type ServiceRoutes } from './table/resolve.js';
export { changedListeners, hasListener, targetFor } from './table/listeners.js';
export { RouteTable } from './table/route-table.js';
export {
  claimedAtMs,
  claimsOf,
  declarationOf,
  originOf,
  routeClaimsAfter,
  ruleClaims,
  type Reading,
} from './table/service-facts.js';
export { movesListeners } from './table/moved-listeners.js';
export { rolloutKeyOf } from './haproxy/backends.js';
export { siteThatLosesGuard } from './rules/lost-guards.js';
export * from './login.js';
export { longTimeoutMs } from './labels/declaration.js';
