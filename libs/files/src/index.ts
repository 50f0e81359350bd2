export { diskError, isMissing } from './disk-error.js';
export { makeFolderSync, replaceDurably, replaceDurablySync, syncFolder, syncFolderSync } from './durable.js';
export { LogLimiter } from './log-limiter.js';
export { kindOf, requireAnswer } from './path-kind.js';
export { takeLock, type ProcessLock } from './process-lock.js';
export { buildOf } from './program-build.js';
export { readIfPresent } from './read-if-present.js';
export {
  isServed,
  listenSharedUnix,
  listenUnix,
  removeDeadSocket,
  type SocketAccess,
} from './unix-listener.js';
export { replaceWhole } from './whole.js';
export { WriteBehind, type WriteBehindOptions } from './write-behind.js';
export { readZoneFile } from './zone-files.js';
export { removeAnyTree, removeLeftovers } from './remove-tree.js';
