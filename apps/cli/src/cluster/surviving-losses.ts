/** Finds the volumes that `enxame restore --from` leaves where they are, and that had lost their data before. */
import { writerOf, type Change, type ClusterView } from '#libs/model';
import { backupRecords, servicesMounting, type Doubt } from '#libs/orchestrator';
import type { OpenBackup } from './restore.js';
import { findVolumeBackup, type TargetBackups } from './target-backups.js';

type Losses = Map<string, Doubt>;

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
    const { doubt } =
      (await findVolumeBackup(source, state, id, { writer: writerOf(cluster) }).catch(() => undefined)) ?? {};
    if (doubt !== undefined) losses.set(id, doubt);
  }
  return losses;
}

/** Makes the restored cluster report these losses and those on record, also if it knows the target by another address. */
export function planDoubts(view: ClusterView, target: string, losses: Losses): Change[] {
  const records = backupRecords.rows(view);
  return [
    ...Array.from(records.all(), (record) =>
      backupRecords.patch(record, { target, doubt: losses.get(record.id) ?? record.doubt }),
    ),
    ...[...losses].flatMap(([id, doubt]) =>
      records.get(id) ? [] : backupRecords.put({ id, target, doubt }),
    ),
  ];
}
