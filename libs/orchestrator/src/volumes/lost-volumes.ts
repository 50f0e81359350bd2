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
  /** Set instead by an undo of several volumes. */
  isUndo?: true;
}

export const lostVolumes = new FeatureTable<LostVolume>({ name: 'backup-target/lost-volume' });

export function isLostVolume(view: ClusterView, volume: string): boolean {
  return lostVolumes.rows(view).get(volume) !== undefined;
}

/** Belongs in every transaction that gives a volume its data, or in which the user gives the data up. */
export function planFound(view: ClusterView, volume: string): Change[] {
  return isLostVolume(view, volume) ? [lostVolumes.delete(volume)] : [];
}
