/** Finds the volumes that `enxame restore --from` leaves where they are, and that had lost their data before. */
import { writerOf, type Change, type ClusterView, type VolumeBackup } from '#libs/model';
import { backupRecords, servicesMounting } from '#libs/orchestrator';
import type { OpenBackup } from './restore.js';
import { findVolumeBackup, type TargetBackups } from './target-backups.js';

type Losses = Map<string, { loss: string; larger: VolumeBackup | undefined }>;

/** Reads the target, because a loss may be newer than the state. `restored` are the volumes that get a backup. */
export async function findSurvivingLosses(
  source: TargetBackups,
  { state, cluster }: OpenBackup,
  restored: readonly string[],
): Promise<Losses> {
  const losses: Losses = new Map();
  for (const { id } of backupRecords.rows(state).all()) {
    if (restored.includes(id) || servicesMounting(state, id).length === 0) continue;
    // The restore does not need these backups, and the cluster reports those that it cannot read.
    const { loss, larger } =
      (await findVolumeBackup(source, state, id, { writer: writerOf(cluster) }).catch(() => undefined)) ?? {};
    if (loss !== undefined) losses.set(id, { loss, larger });
  }
  return losses;
}

/** Makes the restored cluster report these losses and those on record, also if it knows the target by another address. */
export function planDoubts(view: ClusterView, target: string, losses: Losses): Change[] {
  const records = backupRecords.rows(view);
  return [
    ...Array.from(records.all(), (record) => backupRecords.patch(record, { target })),
    ...[...losses].flatMap(([id, { larger }]) => {
      if (larger === undefined || records.get(id) !== undefined) return [];
      const { atMs, kind, sizeBytes, sequence } = larger;
      const good = { id: larger.id, atMs, kind, sizeBytes, ...(sequence && { sequence }) };
      return backupRecords.put({ id, target, doubt: { kind: 'collapsed', good } });
    }),
  ];
}
