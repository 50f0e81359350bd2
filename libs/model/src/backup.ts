/** Head of a cluster's backup. */
import type { ClusterId, NodeId } from './ids.js';
import type { BackupPlan } from './objects.js';

export const backupFormat = 1;

/** On a manager's private socket: the backup itself, and what became of it. */
export const clusterBackup = '/_enxame/backup';
export const backupMade = '/_enxame/backup-made';

/** The same two through any Docker context. */
export const publicBackup = '/enxame/v1/backup';
export const publicBackupMade = '/enxame/v1/backup-made';

/** `isRemote`: the backup was stored by another machine, so its destination must not replace that of the daily backups. */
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

/** In a node's state folder from the beginning of a restore to its end. */
export const unfinishedRestoreFile = 'restore-unfinished';

/** In a node's state folder until `enxame restore --from` has brought back all images and volumes. */
export const recoveryFile = 'recovery.json';

/** In the state folder of a restored manager until it has found that it is alone. */
export const restoredFile = 'restored.json';

export interface RestoredManager {
  clusterId: ClusterId;
  /** host:port of the managers that the backup knows. */
  managers: string[];
  /** The one that answered: its cluster lives, and this manager stays apart from it. */
  answered?: string;
}

export interface BackupHead {
  enxameBackup: typeof backupFormat;
  clusterId: ClusterId;
  /** The manager that made it: the node that comes back from it. */
  nodeId: NodeId;
  /** Of the last log entry it holds, and of the leader at that time. */
  index: number;
  term: number;
  atMs: number;
  /** Where external CAs alone sign: what they know that manager by. PEM. */
  credentials?: { keyPem: string; certificatePem: string };
}

/** How the backups of the cluster's state to its target are going. */
export interface TargetBackupHealth {
  /** The time of the last backup, or else of the request for the first. */
  sinceMs: number;
  lastAtMs?: number | undefined;
  error?: string | undefined;
  isRestoring?: true | undefined;
  /** Why the cluster writes nothing to the target. */
  readOnly?: string;
}
