export { planVolumeLocations } from './record-locations.js';
export * from './tables.js';
export * from './task-volumes.js';
export { volumeRule } from './volume-rule.js';
export {
  anonymousPathsOf,
  anonymousVolumesNodeOf,
  carriesAnonymousVolumes,
  planReplicaNodes,
  usesAnonymousVolumes,
} from './anonymous-volumes.js';
export { dataPlacementOf, DataPlanner, heldData } from './data-planner.js';
export { hostPathClaimsOf, planHostPaths, systemPaths } from './host-paths.js';
export { isPerNode, keepsEarlierPins, needsSeveralNodes, pinsVolumes } from './pins.js';
export { isLostVolume, lostVolumes, planFound } from './lost-volumes.js';
export { planVolumeHomes } from './record-homes.js';
export { servicesAffectedBy, servicesMounting } from './volume-users.js';
export { dataMountsOf, fixedVolumesOf, hasTemplatedMounts } from '../task-data.js';
export { restoreWarnings } from './restore-warnings.js';
export * from './kept-room.js';
export * from './locks.js';
export * from './standby-groups.js';
export * from './backup-doubts.js';
export * from './backup-records.js';
export * from './drill-history.js';
export * from './dump-volume.js';
export * from './volume-data.js';
export * from './stack-snapshots.js';
export * from './standbys.js';
export * from './standby-faults.js';
export { awaitsHandover, handoverNoteOf, stopsForHandover } from './handovers.js';
export * from './replaced-volumes.js';
export { rejoinAdvice, rejoinOf, taskErrorOf } from './standby-advice.js';
export * from './abandoned-leases.js';
export * from './serving-versions.js';
