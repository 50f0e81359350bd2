/** While an update cannot start, the earlier version goes on writing, so the standby must protect that one. Pure. */
import { isJob, type ClusterView, type Service } from '#libs/model';
import { resolveNode, type Standby } from '#libs/orchestrator';
import { missingImagesOf } from './image-errors.js';
import { whyOneCannotRun } from './standby-nodes.js';
import { isStraddling } from './stray-volumes.js';
import { servingVersionOf } from './volume-groups.js';

/** The version that a takeover starts instead. An update from after the last round may be meant for that takeover. */
export function fallbackOf(
  view: ClusterView,
  service: Readonly<Service>,
  row: Readonly<Standby>,
): Readonly<Service> | undefined {
  const [serving, node] = [servingVersionOf(view, service), row.node && resolveNode(view, row.node)];
  const isEarlier = (view.revisions.get(service.revisionId)?.version ?? Infinity) <= (row.copy?.index ?? 0);
  if (!serving || !node || !isEarlier || isJob(service.spec)) return undefined;
  const isUnfit =
    missingImagesOf(row, [service]).length > 0 ||
    isStraddling(view, service) ||
    whyOneCannotRun(view, [service], node);
  return isUnfit && !whyOneCannotRun(view, [serving], node) ? serving : undefined;
}
