export { isRotationComplete, nextRenewals, shownTls } from './plan-rotation.js';
export { requestedRoot, storedSpec } from './requested-root.js';
export { RotationReconciler } from './rotation-reconciler.js';
