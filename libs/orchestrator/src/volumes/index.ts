export { planVolumeLocations } from './record-locations.js';
export * from './tables.js';
export * from './task-volumes.js';
