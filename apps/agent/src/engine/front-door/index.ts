export { createFrontDoor, socketOfContainers, type FrontDoor, type FrontDoorOptions } from './front-door.js';
export type { ClusterForward } from './cluster-forward.js';
