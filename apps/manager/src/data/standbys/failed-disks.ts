/**
 * An automatic standby also takes over if only a volume's own disk has failed or is gone. The home still works, so it stops the
 * tasks when it is told to, and its other services stay. Pure.
 */
import { describeLoss, isWanted, settingsOf, type Change, type ClusterView, type Task } from '#libs/model';
import {
  isLostVolume,
  promotions,
  recordedLossOf,
  referenceTo,
  resolveNode,
  standbys,
  volumeLocks,
  worstFaultOf,
  type Standby,
} from '#libs/orchestrator';
import { chooseSuccessor } from './failover-rules.js';
import { storePromotion } from './promotion-rules.js';
import { takesTasks } from './standby-nodes.js';
import type { VolumeGroup } from './volume-groups.js';
import type { Source } from './volume-sources.js';

const retryMs = 10_000;
/** Wait this long before a failover, because the disk may only be mounted late. */
const mountWaitMs = 25_000;

/**
 * A task that asks for an automatic failover and cannot start, because its home lacks the data. A volume that only
 * other services miss is no reason to give up the database's latest writes.
 */
export function taskWithoutData(
  view: ClusterView,
  { services, volumes }: VolumeGroup,
): Readonly<Task> | undefined {
  // The user is replacing the data, or must decide about it.
  const isReplaced = (name: string): boolean => {
    const { operation = 'backup' } = volumeLocks.rows(view).get(name) ?? {};
    return isLostVolume(view, name) || !['backup', 'promotion'].includes(operation);
  };
  if (volumes.some(isReplaced)) return undefined;
  const tasks = services
    .filter(({ spec }) => settingsOf(spec).standby.failover === 'auto')
    .map(({ id }) => view.tasksOfService(id).filter(isWanted))
    .filter((own) => own.every(({ status }) => status.state !== 'running'))
    .flat();
  return tasks.find(({ status }) => volumes.includes(status.volumeFault?.volume ?? ''));
}

/** Starts a failover if the home's disk has failed or is gone, or a handover, which loses nothing, if it has turned read-only. */
export function planDiskTakeover(
  view: ClusterView,
  group: VolumeGroup,
  { state, home: from }: Source,
  nowMs: number,
): Change | undefined {
  const { volumes, maxLossMs } = group;
  if (maxLossMs === undefined || (state !== 'usable' && state !== 'missing')) return undefined;
  const row = standbys
    .rows(view)
    .get(chooseSuccessor(view, group, view.nodes.get(from.id)!, nowMs).standbyId ?? '');
  const node = row?.node && resolveNode(view, row.node);
  if (row === undefined || !takesTasks(node)) return undefined;
  const triedAtMs = promotions.rows(view).get(row.id)?.updatedAtMs ?? -Infinity;
  if (Math.abs(nowMs - triedAtMs) < retryMs) return undefined;
  const request = { id: row.id, volumes, from, to: referenceTo(node) };
  const { loss } = recordedLossOf(view, volumes, from) ?? {};
  const waiting = loss && taskWithoutData(view, group);
  if (loss?.how === 'disk-failed' || (waiting && Math.abs(nowMs - waiting.updatedAtMs) >= mountWaitMs))
    return storePromotion(view, {
      ...request,
      cause: 'failover',
      isDataMissing: true,
      diskFault: describeLoss(loss!),
    });
  const isReadOnly =
    state === 'usable' && worstFaultOf(row) === undefined && row.copy?.readOnlyVolume !== undefined;
  return isReadOnly
    ? storePromotion(view, {
        ...request,
        cause: 'request',
        diskFault: `the disk of volume ${row.copy!.readOnlyVolume} has turned read-only there`,
      })
    : undefined;
}

/** True if a task has crashed since the last round. The next round then starts early, because only a round finds a failed disk. */
export function hasCrashedSince(
  view: ClusterView,
  { services, maxLossMs }: VolumeGroup,
  { copy }: Readonly<Standby>,
): boolean {
  return (
    maxLossMs !== undefined &&
    services.some(({ id }) =>
      view
        .tasksOfService(id)
        .some(({ status, version }) => status.state === 'failed' && version > (copy?.index ?? Infinity)),
    )
  );
}
