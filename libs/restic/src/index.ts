/** Runs restic, which encrypts backups and stores them at the backup target. */
export { clusterRepository, createRecoveryKey, parseRecoveryKey, passwordOf } from './keys.js';
export { Repository, type BackupSource, type Retention, type Snapshot } from './repository.js';
export { ResticError, type ResticFailure } from './restic-error.js';
export type { RepositoryAccess, ResticOptions, RunOptions } from './run-restic.js';
export { hostKeyFingerprint, withHostKey } from './ssh.js';
export { isDirectory, parseTarget, type Target } from './target.js';
export * from './cluster-snapshots.js';
export * from './tables.js';
