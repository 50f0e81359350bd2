export { LeaderCall } from './leader-call.js';
export { NodeReports } from './node-reports.js';
export * from './session-server.js';
export { steadyClock } from './steady-clock.js';
export type { ItemKind } from './item-kinds.js';
