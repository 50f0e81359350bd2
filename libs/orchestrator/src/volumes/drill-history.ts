/** Remembers which backups have passed or failed a drill, and with which service. Pure. */
import { settingsOf, type ClusterView, type DrillResult } from '#libs/model';
import { latestOf, type BackupRecord, type KnownBackup, type PastDrill } from './backup-records.js';
import { servicesMounting } from './volume-users.js';

type Drilled = Pick<BackupRecord, 'drills' | 'lastDrill' | 'listing' | 'lastBackup'>;

const drillsMax = 10;

/** A backup has failed if any of the services that share the volume has failed on it. */
export function drillOfBackup(
  record: Pick<BackupRecord, 'drills'> | undefined,
  backup: Pick<KnownBackup, 'atMs'>,
): DrillResult['result'] | undefined {
  const own = record?.drills?.filter(({ backupAtMs }) => backupAtMs === backup.atMs) ?? [];
  return (own.find(({ result }) => result === 'failed') ?? own.at(-1))?.result;
}

/** The failures that no later drill of the same service has followed, oldest first. */
export function openFailuresIn(drills: readonly PastDrill[] = []): PastDrill[] {
  const last = new Map(drills.map((each) => [each.service, each]));
  return drills.filter((each) => each.result === 'failed' && last.get(each.service) === each);
}

/**
 * Whether the volume has scheduled backups, but the services that failed its drill have no drills any more. Their
 * failure then no longer counts, because no drill of theirs can end it.
 */
export function areFailedDrillsOff(view: ClusterView, volume: string, record: Drilled | undefined): boolean {
  const users = servicesMounting(view, volume);
  const scheduled = users.filter(({ spec }) => settingsOf(spec).backup.schedule !== undefined);
  const drilled = scheduled.filter(({ spec }) => settingsOf(spec).backup.drill !== undefined);
  if (drilled.length === 0) return scheduled.length > 0;
  const failed = openFailuresIn(record?.drills).map(({ service }) => service);
  // A stored failure may not name its service.
  if (failed.length === 0 || failed.includes('')) return false;
  // A service that was created after the failure may be the removed one under a new name.
  const isOneGone = failed.some((name) => !users.some(({ spec }) => spec.Name === name));
  return !drilled.some(
    ({ spec, createdAtMs }) =>
      failed.includes(spec.Name) || (isOneGone && createdAtMs > (record?.lastDrill?.atMs ?? 0)),
  );
}

/** Adds a drill, and drops old ones. The last backup that passed is never dropped, nor are the latest open failures. */
export function withDrill(before: readonly PastDrill[] | undefined, drill: PastDrill): PastDrill[] {
  const others = (before ?? []).filter(
    ({ backupAtMs, service }) => backupAtMs !== drill.backupAtMs || service !== drill.service,
  );
  const all = [...others, drill];
  const passed = all.findLast(({ result, backupAtMs }) => result === 'healthy' && backupAtMs !== undefined);
  const kept = [passed, ...openFailuresIn(all).slice(-drillsMax)];
  return all.filter((each, index) => kept.includes(each) || index >= all.length - drillsMax);
}

/**
 * Format 7 has no `drills`, and ends the last drill's `detail` with a line for each instead. This is no migration,
 * because `enxame restore --from` reads such records from the target.
 */
export function withDrillsOfDetail(record: Readonly<BackupRecord>): Readonly<BackupRecord> {
  const { lastDrill } = record;
  let { drills } = record;
  const detail = lastDrill?.detail?.replace(
    /\n?^Drill of the backup of (\S+Z)(?: for (\S+))?: (healthy|restored|failed)$/gm,
    (_line, at: string, service: string | undefined, result: PastDrill['result']) => {
      drills = withDrill(drills, { backupAtMs: Date.parse(at), service: service ?? '', result });
      return '';
    },
  );
  if (drills === record.drills) return record;
  return { ...record, drills, lastDrill: { ...lastDrill!, detail: detail || undefined } };
}

/**
 * Describes the failed drill that speaks against this backup: its own (`isOwn`), or else the last drill, if the backup
 * is of that time or later. What broke one backup usually breaks the next ones too.
 */
export function failedDrillOf(
  volume: string,
  record: Drilled | undefined,
  backup: Pick<KnownBackup, 'atMs'>,
): { text: string; isOwn: boolean } | undefined {
  const { lastDrill, drills = [] } = record ?? {};
  const own = drills.findLast(({ backupAtMs, result }) => backupAtMs === backup.atMs && result === 'failed');
  const isLast =
    lastDrill?.result === 'failed' &&
    backup.atMs >= Math.min(lastDrill.atMs, latestOf(record)?.atMs ?? Infinity);
  if (own === undefined && !isLast) return undefined;
  const reason = own?.error ?? (isLast ? lastDrill.detail?.split('\n')[0] : undefined);
  const what = own ? `this backup of ${volume} failed its drill` : `the last drill of ${volume} failed`;
  const passedAtMs = drills
    .flatMap(({ backupAtMs }) => backupAtMs ?? [])
    .findLast((atMs) => atMs !== backup.atMs && drillOfBackup(record, { atMs }) === 'healthy');
  const hint =
    passedAtMs === undefined
      ? ''
      : `The backup of ${new Date(passedAtMs).toISOString().replace(/\.\d+/, '')} passed one. `;
  return {
    isOwn: own !== undefined,
    text: `${what}${reason ? `: ${reason}` : ''}. ${hint}For other backups, see: enxame volume backups ${volume}`,
  };
}
