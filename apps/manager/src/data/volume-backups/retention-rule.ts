/** Which backups a node may remove after it has made a new one. Pure. */
import { settingsOf, type BackupJob, type ClusterView } from '#libs/model';
import { areFailedDrillsOff, collapseLimitOf, referenceOf, servicesMounting } from '#libs/orchestrator';
import { servicesOf } from './connected-volumes.js';
import { faultsOf, stopsRetention } from './protection.js';
import { activeOperationsOn, recordOf, type BackupOperation } from './tables.js';

export function retentionOf(
  view: ClusterView,
  volume: string,
  {
    accepts,
    service = '',
    volumes = [volume],
  }: Partial<Pick<BackupOperation, 'accepts' | 'service' | 'volumes'>>,
  nowMs: number,
): Pick<BackupJob<unknown>['volumes'][number], 'keep' | 'keepsAllBelowBytes'> {
  const settings = servicesMounting(view, volume)
    .map(({ spec }) => settingsOf(spec).backup)
    .filter(({ schedule }) => schedule !== undefined);
  const stored = recordOf(view, volume);
  const isAccepted = accepts === volume;
  const record = stored && isAccepted ? { ...stored, doubt: undefined } : stored;
  const hasDrills = settings.length > 0 && !areFailedDrillsOff(view, volume, stored);
  const evidence = { hasTarget: true, record, missingAtMs: Infinity, lateAtMs: Infinity, hasDrills, nowMs };
  const keepsAll =
    faultsOf(evidence).some(stopsRetention) ||
    // An invalid label reads as the default, which might delete what the user meant to keep.
    settings.some(({ error }) => error !== undefined) ||
    // A restore that waits for this backup has already chosen a backup, which must not be removed.
    activeOperationsOn(view, [volume]).some(({ kind }) => kind === 'restore');
  if (keepsAll) return { keep: [] };
  const { command } = settingsOf(view.serviceByName(service)?.spec ?? {}).backup;
  return {
    // Another service's more frequent backups must not shorten the history that "keep the latest ten" gives this one.
    keep: settings.map(({ keep, schedule }) => {
      const exceptFor = servicesOf(view, { volumes, service }).flatMap(({ spec }) =>
        [schedule, undefined].includes(settingsOf(spec).backup.schedule) ? [] : spec.Name,
      );
      return exceptFor.length > 0 ? { ...keep, exceptFor } : keep;
    }),
    keepsAllBelowBytes: isAccepted
      ? 0
      : collapseLimitOf(referenceOf(record), command === undefined ? 'files' : 'command'),
  };
}
