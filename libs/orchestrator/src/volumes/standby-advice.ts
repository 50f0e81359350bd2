/** What a task that waits for a lost volume says about the volume's standby. Pure. */
import { withWarning, type ClusterView, type Task } from '#libs/model';
import { backupRecords } from './backup-records.js';
import { wasRestoredSince } from './replaced-volumes.js';
import { dataNodesOf, describeBackup, volumeDataOf } from './volume-data.js';

/** If the home has joined again under another ID, returns the command that removes its old entry. It then counts as the home again. */
export function rejoinOf(
  view: ClusterView,
  volume: string,
): { hostname: string; command: string } | undefined {
  const home = view.nodes.get(dataNodesOf(view, volume)[0]?.id ?? '');
  if (home?.status.state !== 'down') return undefined;
  const { hostname } = home.description;
  if (
    ![...view.nodes.all()].some(
      ({ status, description }) => status.state === 'ready' && description.hostname === hostname,
    )
  )
    return undefined;
  const demotion = home.spec.Role === 'manager' ? `docker node demote ${home.id} && ` : '';
  return { hostname, command: `${demotion}docker node rm ${home.id}` };
}

export function rejoinAdvice(view: ClusterView, volume: string): string | undefined {
  const rejoin = rejoinOf(view, volume);
  return (
    rejoin && `If ${rejoin.hostname} has joined again with its data, nothing is lost with: ${rejoin.command}`
  );
}

/** `opening` begins the sentence, as in "Promote its standby". Undefined if no standby can be promoted. */
export function standbyAdvice(view: ClusterView, volume: string, opening: string): string | undefined {
  const { backup, standby } = volumeDataOf(view, volume);
  if (standby === undefined) return undefined;
  const { hostname } = standby.node;
  if (standby.isTakingOver) return `The standby on ${hostname} is taking over by itself`;
  const rejoin = rejoinAdvice(view, volume);
  const advice = withWarning(
    `${rejoin ? `${rejoin}. Otherwise promote the standby` : opening} on ${hostname}: ${standby.command}`,
    standby,
  );
  if (backup === undefined) return advice;
  if (backup.atMs > (standby.stampedAtMs ?? standby.atMs))
    return `${advice}. Or restore ${describeBackup(backup)}, which is newer: ${backup.command}`;
  const { backupId } = backupRecords.rows(view).get(volume)?.lastRestore ?? {};
  return backupId && backupId === backup.id && wasRestoredSince(view, volume, standby)
    ? `${advice}. Or restore ${describeBackup(backup)} again: ${backup.command}`
    : advice;
}

/** Replaces a node's error about a missing volume with advice about the standby, which that node does not know of. */
export function taskErrorOf(view: ClusterView, { nodeId, status }: Readonly<Task>): string | undefined {
  const { error, volumeFault: fault } = status;
  if (fault === undefined || fault.movedTo !== undefined) return error;
  const advice = standbyAdvice(view, fault.volume, 'Promote its standby');
  const hostname = view.nodes.get(nodeId ?? '')?.description.hostname;
  return advice && hostname
    ? `waiting for volume ${fault.volume}, whose data is missing on ${hostname}. ${advice}`
    : error;
}
