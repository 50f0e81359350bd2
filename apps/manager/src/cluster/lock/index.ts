export { RaftSettingsReconciler } from './raft-settings-reconciler.js';
export { openStorageKeys, type OpenedKeys, unlockKeysOf } from './storage-keys.js';
