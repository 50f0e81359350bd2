export * from './client.js';
export type * from './docker.js';
export type * from './generated/operations.js';
export * from './live.js';
export * from './transport.js';
