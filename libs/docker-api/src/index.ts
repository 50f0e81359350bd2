export {
  exchangeOf,
  jsonBodyBytesMax,
  peekJson,
  peekJsonOf,
  readJson,
  refuseOtherTypes,
  requestOf,
  requireJsonSize,
  responseOf,
} from './api-exchange.js';
export * from './api-server.js';
export * from './api-version.js';
export * from './channel.js';
export * from './exchange.js';
export * from './filters.js';
export * from './log-destinations.js';
export * from './log-options.js';
export * from './lookup.js';
export * from './multiplex.js';
export * from './contract.js';
export * from './prune-filters.js';
export * from './proxy.js';
export * from './registry-auth.js';
export * from './size.js';
export * from './stack-deploy-watch.js';
export * from './validation.js';
export { createRouteTable, type RouteTable } from './route-table.js';
export * from './events.js';
export * from './event-stream.js';
