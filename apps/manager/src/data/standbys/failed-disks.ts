/**
 * An automatic standby also takes over if only a volume's own disk has failed. The home still works, so it stops the
 * tasks when it is told to, and its other services stay. Pure.
 */
import type { Change, ClusterView } from '#libs/model';
import {
  promotions,
  recordedLossOf,
  referenceTo,
  resolveNode,
  standbys,
  type NodeReference,
  type Standby,
} from '#libs/orchestrator';
import { chooseSuccessor } from './failover-rules.js';
import { storePromotion } from './promotion-rules.js';
import { takesTasks } from './standby-nodes.js';
import type { Source, VolumeGroup } from './volume-groups.js';

const retryMs = 10_000;

export const diskLoss = (volume: string, { hostname }: NodeReference): string =>
  `the disk of volume ${volume} has failed on ${hostname}`;
export const isDiskLoss = (failure: Standby['failure']): boolean =>
  failure?.error.startsWith('the disk of volume ') === true;

/** A disk that can still be read is handed over without a loss. */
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
  const { failure } = recordedLossOf(view, volumes, from) ?? {};
  if (isDiskLoss(failure))
    return storePromotion(view, {
      ...request,
      cause: 'failover',
      isDataMissing: true,
      diskFault: failure!.error,
    });
  const isReadOnly =
    state === 'usable' && row.failure === undefined && row.copy?.readOnlyVolume !== undefined;
  return isReadOnly
    ? storePromotion(view, {
        ...request,
        cause: 'request',
        diskFault: `the disk of volume ${row.copy!.readOnlyVolume} has turned read-only there`,
      })
    : undefined;
}

/** Only a round looks at the disks, so a crash brings the next one forward. */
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
