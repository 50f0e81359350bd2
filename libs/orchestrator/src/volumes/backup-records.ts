/** The cluster's record of each volume's backups. The full list of backups exists only on the target. */
import {
  FeatureTable,
  type BackupResult,
  type DrillResult,
  type ObjectMeta,
  type VolumeBackup,
} from '#libs/model';
import type { NodeReference } from './tables.js';

/** The ID and the image are known once the backup has been read from the target. The ID is empty if the target lacks it. */
export interface KnownBackup
  extends Pick<VolumeBackup, 'atMs' | 'kind' | 'sizeBytes' | 'volumeCreatedAtMs' | 'sequence'> {
  id?: string;
  image?: string;
}

/** A sign that data was lost. While it lasts, no backup of the volume is removed. */
export interface Doubt {
  /** `collapsed`: a backup is much smaller than `good`. `replaced`: the volume was created after `good`. `vanished`: the target lost `good`. */
  kind: 'collapsed' | 'replaced' | 'vanished';
  good: KnownBackup;
}

export interface PastDrill {
  /** The backup's time, which unlike its ID never changes. Absent if the drill has shown nothing about a backup. */
  backupAtMs?: number;
  /** Empty if no service mounted the volume. */
  service: string;
  result: DrillResult['result'];
  /** The first line of a failure's reason. */
  error?: string;
}

/** Only `doubt`, `baseline` and a failed drill outlast a change of target. The leader deletes the record long after the volume has gone. */
export interface BackupRecord extends ObjectMeta {
  /** The volume's name. */
  id: string;
  /** The address of the target that the record is about. */
  target: string;
  /** The last backup that this cluster made. */
  lastBackup?: BackupResult['backup'] & { durationMs: number };
  /** Set until a backup succeeds. */
  failure?: { atMs: number; error: string };
  cleanupError?: string;
  /** A failure stays here until its service passes, even if other services have passed since. */
  lastDrill?: DrillResult & { atMs: number };
  /** The latest results, oldest first, with one for each backup and service. */
  drills?: PastDrill[];
  prunedAtMs?: number;
  /** The last job on the repository succeeded, so it left no lock. */
  isUnlocked?: true;
  /** The target's contents when it was last read. After an error, `latest` comes from an earlier read. */
  listing?: { atMs: number; latest?: KnownBackup; error?: string };
  doubt?: Doubt;
  /** The backup that the next one is compared with, if that is not the latest: after a restore, the restored one. */
  baseline?: KnownBackup;
  /** When an import, a stack's undo, a failover or the choice of another copy last replaced the data. */
  replacedAtMs?: number;
  /** The data from before the last restore is `replacedVolume` on `node`, or else still on `formerNode`. */
  lastRestore?: {
    atMs: number;
    node: NodeReference;
    replacedVolume?: string;
    formerNode?: NodeReference;
    /** Empty after an undo, and absent in format 6. */
    backupId?: string;
    /** The latest backup was restored, and no later one can be on its way, so the volume needs no new one. */
    isOfLatest?: true;
    /** An ID that volumes share if their replaced data is from the same instant. */
    moment?: string;
    /** A swap has begun, and the node has not confirmed it. The other fields may describe the restore before. */
    isUnconfirmed?: true;
  };
}

export const backupRecords = new FeatureTable<BackupRecord>({
  name: 'volume-backups/record',
  isStatus: true,
});

/** The newest backup that the target is known to have. Records of format 5 have no listing. */
export function latestOf(
  record: Pick<BackupRecord, 'listing' | 'lastBackup'> | undefined,
): KnownBackup | undefined {
  return record?.listing === undefined ? record?.lastBackup : record.listing.latest;
}
