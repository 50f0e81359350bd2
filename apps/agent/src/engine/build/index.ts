export { buildRoutes } from './build-routes.js';
export { CacheFolders } from './cache-folders.js';
export { cacheUsage } from './cache-usage.js';
export { CacheLimits } from './cache-limits.js';
export type { PruneDependencies } from './prune.js';
export { newStepContainer, removeInterruptedSteps } from './step-containers.js';
