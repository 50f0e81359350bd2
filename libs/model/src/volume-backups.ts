/** What a manager and a node exchange to back up, test and restore volumes. `Access` is what opens a volume's repository. */
import type { PayloadItem, RevisionItem } from './assignment.js';
import type { TaskId } from './ids.js';

export const volumeBackupsFeature = 'volume-backups';

/** How many backups to keep. */
export type Retention = Partial<
  Record<'last' | 'hourly' | 'daily' | 'weekly' | 'monthly' | 'yearly', number>
>;

export const backupKinds = ['files', 'command'] as const;

/** The only file in a backup of a command's output. */
export const dumpFileName = 'dump';

/** A complete backup of one volume. The target has all of this, so a cluster without records can use it. */
export interface VolumeBackup {
  /** restic's ID of the snapshot. */
  id: string;
  atMs: number;
  kind: (typeof backupKinds)[number];
  isManual: boolean;
  /** The number of regular files, and the sum of their sizes. */
  files: number;
  sizeBytes: number;
  /** What a restore needs: the size without holes. */
  diskBytes: number;
  /** How much the repository grew. */
  addedBytes: number;
  pauseMs: number;
  /** restic does not restore these for the top directory. `attributes`: its ACLs and extended attributes, as a tar.gz in base64. */
  root?: { uid: number; gid: number; mode: number; attributes?: string };
  /** restic refuses an empty directory, so the snapshot has only a placeholder. */
  isEmpty?: boolean;
  /** Tells copies of a volume apart, also those of a cluster and its restored clone, which have the same ID. */
  volumeCreatedAtMs?: number;
  /** The volume's labels. */
  labels: Record<string, string>;
  service?: string;
  image?: { reference: string; id?: string };
}

export interface BackupJob<Access> {
  volumes: {
    name: string;
    repository: Access;
    /** A backup stays if any of these keeps it. Empty: all stay. */
    keep: Retention[];
    /** An earlier job may have died with a lock on the repository. */
    mayBeLocked: boolean;
    shouldPrune: boolean;
  }[];
  isManual: boolean;
  maxPauseMs: number;
  command?: string;
  service?: string;
  image?: string;
  /** A running task of the service that mounts the volumes. */
  taskId?: TaskId;
}

export interface BackupResult {
  volume: string;
  backup: Pick<VolumeBackup, 'atMs' | 'kind' | 'sizeBytes' | 'addedBytes' | 'pauseMs'>;
  /** Why old backups could not be removed. The new one is good all the same. */
  cleanupError?: string;
}

export interface RestoreJob<Access> {
  repository: Access;
  backupId: string;
  mustBeNew: boolean;
}

/** A restored and verified directory that is not yet the volume. */
export interface StagedRestore {
  digest: string;
  labels: Record<string, string>;
}

export interface DrillJob<Access> {
  /** `target` is the mount point of a volume whose name comes from a template. */
  volumes: { name: string; repository: Access; target?: string }[];
  /** Absent if no service mounts the volumes. */
  revision?: Pick<RevisionItem, 'serviceName' | 'taskTemplate' | 'registryAuth'>;
  /** A job ends by itself, so its health check cannot judge the files. */
  isJob?: boolean;
  payloads: PayloadItem[];
}

export const drillOutcomes = ['healthy', 'restored', 'failed'] as const;

export interface DrillResult {
  /** `restored`: the files are right, but nothing was started on them. */
  result: (typeof drillOutcomes)[number];
  /** Why the drill failed or started nothing. */
  detail?: string;
}
