/** Runs restic, which encrypts backups and stores them at the backup target. */
export { clusterRepository, createRecoveryKey, parseRecoveryKey, passwordOf } from './keys.js';
export { Repository, type BackupSource, type Snapshot } from './repository.js';
export { ResticError, type ResticFailure } from './restic-error.js';
export type { RepositoryAccess, ResticOptions, RunOptions } from './run-restic.js';
export { hostKeyFingerprint, RecentConnections, sharingConnections, withHostKey } from './ssh.js';
export { isDirectory, parseTarget, serverOf, type Target } from './target.js';
export * from './cluster-snapshots.js';
export * from './tables.js';
export * from './damage.js';
export * from './retention.js';
export * from './state-lines.js';
export * from './target-access.js';
export * from './volume-snapshots.js';
