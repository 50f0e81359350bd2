/** Outgoing HTTP and TLS. `send` is for the cluster's own traffic, and `sendOutside` for other people's servers. */
export {
  connectOutside,
  machineCas,
  outsideVariables,
  proxyFor,
  sendOutside,
  createTlsAgent,
  tunnelOutside,
  useProxies,
} from './outside.js';
export { ProxyRules, proxySettings, proxyVariables, rangeOf, withoutCredentials } from './proxy-rules.js';
export { openRequest, readBytes, readText, send, TimeoutError, type HttpRequest } from './request.js';
export { Trust } from './trust.js';
export { upgrade } from './upgrade.js';
