/** What a task that waits for a lost volume says about the volume's standby. Pure. */
import { withWarning, type ClusterView, type Task } from '#libs/model';
import { backupRecords } from './backup-records.js';
import { wasRestoredSince } from './replaced-volumes.js';
import { describeBackup, volumeDataOf } from './volume-data.js';

/** `opening` begins the sentence, as in "Promote its standby". Undefined if no standby can be promoted. */
export function standbyAdvice(view: ClusterView, volume: string, opening: string): string | undefined {
  const { backup, standby } = volumeDataOf(view, volume);
  if (standby === undefined) return undefined;
  const { hostname } = standby.node;
  if (standby.isTakingOver) return `The standby on ${hostname} is taking over by itself`;
  const advice = withWarning(`${opening} on ${hostname}: ${standby.command}`, standby);
  if (backup === undefined) return advice;
  if (backup.atMs > (standby.stampedAtMs ?? standby.atMs))
    return `${advice}. Or restore ${describeBackup(backup)}, which is newer: ${backup.command}`;
  const { backupId } = backupRecords.rows(view).get(volume)?.lastRestore ?? {};
  return backupId && backupId === backup.id && wasRestoredSince(view, volume, standby)
    ? `${advice}. Or restore ${describeBackup(backup)} again: ${backup.command}`
    : advice;
}

/** A node that misses a volume knows nothing of its standby, and suggests only a restore or an empty volume. */
export function taskErrorOf(view: ClusterView, { nodeId, status }: Readonly<Task>): string | undefined {
  const { error, volumeFault: fault } = status;
  if (fault === undefined || fault.movedTo !== undefined) return error;
  const advice = standbyAdvice(view, fault.volume, 'Promote its standby');
  const hostname = view.nodes.get(nodeId ?? '')?.description.hostname;
  return advice && hostname
    ? `waiting for volume ${fault.volume}, whose data is missing on ${hostname}. ${advice}`
    : error;
}
