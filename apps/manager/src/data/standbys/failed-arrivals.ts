/** No check foresees every mount or setting that a node refuses, so volumes go back if a service cannot start on their new home. Pure. */
import { failedAtStart, isWanted, type ClusterView, type Service } from '#libs/model';
import { isNode, type Promotion, type Standby } from '#libs/orchestrator';
import { latestPromotionOf } from './promotion-rules.js';
import type { VolumeGroup } from './volume-groups.js';

const returnMsMax = 3_600_000;
const failuresMin = 2;

function cannotStart(
  view: ClusterView,
  { id, revisionId }: Readonly<Service>,
  { to, createdAtMs }: Readonly<Promotion>,
): boolean {
  // A later version would fail on the former home too.
  if ((view.revisions.get(revisionId)?.createdAtMs ?? Infinity) > createdAtMs) return false;
  const tasks = view.tasksOfService(id).filter((task) => task.revisionId === revisionId);
  if (!tasks.some(isWanted) || tasks.some(({ status }) => status.state === 'running')) return false;
  const failed = tasks.filter(
    ({ nodeId, status, updatedAtMs }) =>
      isNode(view, to, nodeId) &&
      updatedAtMs >= createdAtMs &&
      (status.state === 'rejected' || status.message === failedAtStart),
  );
  return failed.length >= failuresMin;
}

/** True if this standby is on the former home, and should take the volumes back. That is tried only once. */
export function mustReturn(
  view: ClusterView,
  group: VolumeGroup,
  { node, failure }: Readonly<Standby>,
  nowMs: number,
): boolean {
  const last = latestPromotionOf(view, group.volumes[0]!);
  if (last?.state !== 'done' || last.isReturn || nowMs - last.updatedAtMs > returnMsMax) return false;
  return (
    failure === undefined &&
    isNode(view, node, last.from.id) &&
    group.services.some((each) => cannotStart(view, each, last))
  );
}
