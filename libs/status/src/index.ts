/** Finds a cluster's problems and suggests fixes, for `enxame status` and the dashboard. */
export * from './blocked-paths.js';
export { aftermathMs } from './causes.js';
export { addLabel, composeAdvice } from './compose-advice.js';
export type * from './facts.js';
export * from './findings.js';
export * from './findings/finding.js';
export { statusOnManager } from './findings/local-node.js';
export { takingOver } from './findings/nodes.js';
export { blockedPorts } from './findings/network.js';
export { evidenceLines, replicasOnOneNode, serviceStates, taskState } from './findings/services.js';
export * from './read-cluster.js';
export * from './problem.js';
export * from './observations.js';
export { gateway, ignoredTraefikLabels } from './findings/gateway.js';
export { displacedVolumes, splitVolumes } from './findings/volumes.js';
export { republish } from './findings/ports.js';
