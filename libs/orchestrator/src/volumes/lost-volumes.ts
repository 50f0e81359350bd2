/**
 * Volumes whose data a restored cluster does not have yet. No task that mounts one is placed, and none is backed up: a database would
 * initialize the empty directory, and its backups would push out the good ones.
 */
import { FeatureTable, type Change, type ClusterView, type ObjectMeta } from '#libs/model';

export interface LostVolume extends ObjectMeta {
  /** The volume's name. */
  id: string;
  /** Set by a restore of several volumes until this one is swapped in: the time of the backup that matches the others. */
  backupAt?: string;
  /** The ID of that backup. Format 5 has only the time. */
  backupId?: string;
  /**
   * Set in place of `backupAt` by an undo of several volumes. `backupId` then holds the name of the set-aside volume to
   * bring back.
   */
  isUndo?: true;
  /** Set in place of `backupAt` by the undo of a stack: the command that finishes that undo. */
  command?: string;
  /**
   * The ID of the restore or undo that stopped the volume's tasks. A later operation that finishes the work keeps this
   * ID.
   */
  restoreId?: string;
}

export const lostVolumes = new FeatureTable<LostVolume>({ name: 'backup-target/lost-volume' });

export function isLostVolume(view: ClusterView, volume: string): boolean {
  return lostVolumes.rows(view).get(volume) !== undefined;
}

/**
 * Clears the volume's lost mark. Include this in every transaction that restores a volume's data, or in which the user
 * abandons the data.
 */
export function planFound(view: ClusterView, volume: string): Change[] {
  return isLostVolume(view, volume) ? [lostVolumes.delete(volume)] : [];
}
