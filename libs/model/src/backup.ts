/** The format, routes and marker files of cluster backups. */
import type { ClusterId, NodeId } from './ids.js';
import type { BackupPlan } from './objects.js';

/** The format version in the header of a cluster backup. */
export const backupFormat = 1;

/** Routes on a manager's private socket: one returns the backup, and the other receives a report of the outcome. */
export const clusterBackup = '/_enxame/backup';
export const backupMade = '/_enxame/backup-made';

/** The same two routes in the public API, reachable through any Docker context. */
export const publicBackup = '/enxame/v1/backup';
export const publicBackupMade = '/enxame/v1/backup-made';

/**
 * `isRemote`: a client on another machine stored the backup, so its destination must not replace the destination of the
 * daily backups.
 */
export type BackupReport = Partial<BackupPlan> & { isRemote?: boolean };

/** On a node: takes a list of image names, and returns a `HeldImage` for each one that the node has. */
export const heldImagesPath = '/_enxame/held-images';

export interface HeldImage {
  reference: string;
  digest: string;
  isInRegistry: boolean;
  namedAtMs: number;
}

/** With this in its query, `GET /images/get` keeps names of the form NAME@DIGEST, which Docker drops. */
export const keepDigestsParameter = 'enxame-digests';

/** Exists in a node's state directory while a restore is in progress. */
export const unfinishedRestoreFile = 'restore-unfinished';

/** Exists in a node's state directory until `enxame restore --from` has restored all images and volumes. */
export const recoveryFile = 'recovery.json';

/**
 * Exists in a restored manager's state directory until the manager has confirmed that the original cluster is not
 * running.
 */
export const restoredFile = 'restored.json';

export interface RestoredManager {
  clusterId: ClusterId;
  /** The host:port of each manager recorded in the backup. */
  managers: string[];
  /** A manager that answered. The original cluster is still running, so the restored manager stays isolated from it. */
  answered?: string;
}

export interface BackupHead {
  enxameBackup: typeof backupFormat;
  clusterId: ClusterId;
  /** The manager that made the backup. A restore recreates this node. */
  nodeId: NodeId;
  /** The index of the last log entry in the backup, and the leader's term at that time. */
  index: number;
  term: number;
  atMs: number;
  /**
   * The manager's key and certificate as PEM. Set if only external CAs sign, because they authenticate the manager by
   * these.
   */
  credentials?: { keyPem: string; certificatePem: string };
}

/** The status of the backups of the cluster's state to the backup target. */
export interface TargetBackupHealth {
  /** The time of the last backup or, if there is none, the time when the first was requested. */
  sinceMs: number;
  lastAtMs?: number | undefined;
  error?: string | undefined;
  isRestoring?: true | undefined;
  /** Why the cluster writes nothing to the target. */
  readOnly?: string;
}
