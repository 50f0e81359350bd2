/** Describes what a manual backup would do, with the rules by which the leader will run it. Pure. */
import { formatDuration, settingsOf, type ClusterView } from '#libs/model';
import type { NodeReference } from '#libs/orchestrator';
import type { ActionPlanDto } from '../../api/action-plan.dto.js';
import { requireWritable } from '../backup/target-table.js';
import { runningTasksWith, sourceNodeOf } from './backup-sources.js';
import { maxPauseMsOf, servicesOf, type BackupSet } from './connected-volumes.js';
import { exclusionsOf } from './exclusions.js';
import { retentionOf } from './retention-rule.js';
import { activeOperationsOn } from './tables.js';

/** `found` lists the nodes that have a volume that the cluster has no record of. */
export function describeBackup(
  view: ClusterView,
  set: BackupSet,
  { found, nowMs }: { found: readonly NodeReference[]; nowMs: number },
): ActionPlanDto {
  requireWritable(view);
  const { volumes } = set;
  const node = sourceNodeOf(view, volumes, found);
  const service = view.serviceByName(set.service ?? '');
  const { command } = settingsOf(service?.spec ?? {}).backup;
  const running = servicesOf(view, set).filter((each) =>
    volumes.some((name) => runningTasksWith(view, each, [name]).length > 0),
  );
  const hasRetention = volumes.some((volume) => retentionOf(view, volume, set, nowMs).keep.length > 0);
  const names = volumes.join(' and ');
  return {
    effects: [
      command === undefined
        ? `The files of ${names} are copied from ${node.hostname} to the backup target.`
        : `The backup command runs in ${set.service} on ${node.hostname}, and its output is stored as the backup of ${names}.`,
      ...(command === undefined ? running : []).map(
        ({ spec }) =>
          `Service ${spec.Name} is paused for a moment, at most for ${formatDuration(maxPauseMsOf(view, set))}.`,
      ),
      hasRetention
        ? "Afterwards, old backups expire as the service's settings say."
        : 'No earlier backup is removed.',
    ],
    warnings: [
      ...(command !== undefined && running.length === 0
        ? [`the backup command needs a running task of ${set.service}`]
        : []),
      ...volumes.flatMap((volume) =>
        command === undefined && exclusionsOf(view, volume).length > 0
          ? `the backup of ${volume} leaves out ${exclusionsOf(view, volume).join(', ')}`
          : [],
      ),
      ...activeOperationsOn(view, volumes).map(
        ({ kind, volumes: others }) => `it waits for a ${kind} of ${others.join(' and ')}`,
      ),
    ],
  };
}
