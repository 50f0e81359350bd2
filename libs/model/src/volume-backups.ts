/**
 * The messages that a manager and a node exchange to back up, test and restore volumes. The jobs' type parameter
 * `Access` is the data needed to open a volume's backup repository.
 */
import type { PayloadItem, RevisionItem } from './assignment.js';
import type { TaskId } from './ids.js';

/** How many backups to keep. */
export type Retention = Partial<
  Record<'last' | 'hourly' | 'daily' | 'weekly' | 'monthly' | 'yearly', number>
>;

export const backupKinds = ['files', 'command'] as const;

/** The only file in a backup of a command's output. */
export const dumpFileName = 'dump';

/** A cluster, as the author of backups. */
export interface Writer {
  /** Differs between a cluster and every restored copy of it, although they have the same cluster ID. */
  id: string;
  /** The machine that made the backup. It only helps people to recognise the cluster. */
  host: string;
  /** The writers that this one was restored from, nearest first. */
  ancestors: string[];
  /** When the original cluster was created. Older backups without a writer belong to another cluster. */
  sinceMs: number;
}

/** A complete backup of one volume. All of this is stored in the target, so a cluster without records can use it. */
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
  /** The volume was empty. restic refuses an empty directory, so the snapshot has only a placeholder. */
  isEmpty?: boolean;
  /**
   * Distinguishes copies of a volume, including those in a cluster and its restored clone, which share a cluster ID.
   */
  volumeCreatedAtMs?: number;
  /** Paths from the top of the volume that were left out. */
  excluded?: string[];
  /** The volume's labels. */
  labels: Record<string, string>;
  service?: string;
  image?: { reference: string; id?: string };
  /** Backups of format 5 lack this field and the next five. See `backup-lines.ts`. */
  writer?: Pick<Writer, 'id' | 'host'>;
  line?: string;
  /** The order in the repository, independent of clocks. */
  sequence?: number;
  /** The ID of the backup that this one follows, or that its data was restored from. */
  parent?: string;
  /** The volumes that were backed up at the same instant. */
  set?: { id: string; volumes: string[] };
  /**
   * Another cluster backed this volume up first. This snapshot therefore lacks the tag `complete`, so that users of
   * plain restic who filter by that tag get only the other cluster's data.
   */
  isBranch?: true;
  /** The user has accepted this data, so being much smaller than earlier backups does not count as data loss. */
  isAccepted?: true;
  /** The snapshot has the tag `keep`, so retention never removes it. */
  isKept?: true;
}

/** A service's retention. It does not count the backups that the services in `exceptFor` have asked for. */
export type KeepRule = Retention & { exceptFor?: string[] };

/** The service that a backup is recorded for. */
export interface BackupOwner {
  service?: string;
  image?: string;
  /** A running task of the service that mounts the volume. */
  taskId?: TaskId;
}

/** The first volume belongs to the service that asked for the job. */
export interface BackupJob<Access> {
  volumes: {
    name: string;
    repository: Access;
    /** A backup is kept if any of these policies keeps it. If the list is empty, all are kept. */
    keep: KeepRule[];
    owner: BackupOwner;
    /**
     * The new backup's place in the repository. The leader assigns it, so that a job which goes on after the leader has
     * lost its node cannot end up behind a later job. Absent if the leader could not read the target.
     */
    sequence?: number | undefined;
    /** Paths from the top of the volume that are left out. */
    exclude?: string[];
    /** An earlier job may have died with a lock on the repository. */
    mayBeLocked: boolean;
    shouldPrune: boolean;
    /** If the new backup is smaller than this, all older ones stay. */
    keepsAllBelowBytes?: number;
    isAccepted?: true;
    /** The cluster has made backups to this repository, so finding none means that they have vanished. */
    hasBackups?: boolean;
    /** The backup that was restored into the volume since its last backup. */
    restoredFrom?: string;
    /** A check or a drill has failed, so all data in the repository is read before the upload. */
    isSuspect?: boolean;
  }[];
  writer: Writer;
  /** The target refuses to delete, so no old backup is removed. */
  isAppendOnly?: boolean;
  isManual: boolean;
  maxPauseMs: number;
  command?: string;
  /** The running task in which `command` runs. */
  taskId?: TaskId;
}

export interface BackupResult {
  volume: string;
  backup: Pick<VolumeBackup, 'atMs' | 'kind' | 'sizeBytes' | 'addedBytes' | 'pauseMs' | 'sequence'>;
  /** Why old backups could not be removed. The new one is good all the same. */
  cleanupError?: string;
  /** Something unusual that the user should know, such as the start of a new line. */
  notice?: string;
  /** The IDs of older backups that cannot be restored. The new one can. */
  lostBackups?: string[];
  /** Damage that only the user can repair. The new backup is whole. */
  unrepaired?: string;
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
  writer: Writer;
  /** Absent if no service mounts the volumes. */
  revision?: Pick<RevisionItem, 'serviceName' | 'taskTemplate' | 'registryAuth'>;
  /** The service is a job. It ends by itself, so its health check says nothing about the files. */
  isJob?: boolean;
  payloads: PayloadItem[];
}

export const drillOutcomes = ['healthy', 'restored', 'failed'] as const;

export interface DrillResult {
  /** `restored`: the files were restored correctly, but no container was started on them. */
  result: (typeof drillOutcomes)[number];
  /** With `restored`: the files were downloaded and verified, but not stored. */
  wasOnlyRead?: true;
  /** Why the drill failed or started nothing. */
  detail?: string;
}

export interface FileJob<Access> {
  repository: Access;
  backupId: string;
  /** From the top of the volume, with a leading slash. */
  path: string;
}

export interface KeepJob<Access> {
  repository: Access;
  backup: Pick<VolumeBackup, 'id' | 'atMs' | 'line'>;
  isKept: boolean;
}

/** The error of a backup, drill or restore that was cancelled. */
export const cancelledError = 'it was cancelled';
