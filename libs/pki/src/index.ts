export * from './api-certificates.js';
export * from './api-token.js';
export * from './certificate-chain.js';
export {
  checkCertificateRequest,
  type CheckedRequest,
  createCertificateRequest,
  requestBytesMax,
} from './certificate-request.js';
export { acceptCrossSigned, crossSigningRequest } from './cfssl.js';
export * from './clock-fault.js';
export * from './cluster-ca.js';
export * from './external-ca.js';
export {
  type NodeIdentity,
  openIdentity,
  readNodeIdentity,
  readPendingKey,
  readStoredIdentity,
  type StoredIdentity,
  writeNodeIdentity,
  writePendingKey,
} from './identity-files.js';
export * from './join-token.js';
export { findRunningManager, findNodeAt } from './running-manager.js';
export * from './manager-roster.js';
export * from './node-certificate.js';
export * from './renewal.js';
export * from './root-ca.js';
export * from './site-certificate.js';
export * from './storage-keys.js';
export * from './unlock-key.js';
export * from './logins.js';
