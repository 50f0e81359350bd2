/** The parts of BuildKit's API that build clients use. */
export * as content from './generated/buildkit-content.js';
export * as control from './generated/buildkit-control.js';
export * as filesync from './generated/buildkit-filesync.js';
export * as gateway from './generated/buildkit-gateway.js';
export * as graph from './generated/buildkit-graph.js';
export * as secrets from './generated/buildkit-secrets.js';
export * as sshforward from './generated/buildkit-sshforward.js';
export * as upload from './generated/buildkit-upload.js';
