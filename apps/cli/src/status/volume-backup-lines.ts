/** The latest backup and drill of each volume, for `enxame status` and `enxame volume backups`. Pure. */
import type { Operations } from '#libs/api-client';
import { formatSpan } from '#libs/model';
import { aligned } from '../output.js';

export type BackupState = Operations['listVolumeBackupStates']['response']['volumes'][number];

export const age = (at: string, nowMs: number): string =>
  `${formatSpan(Math.max(0, nowMs - Date.parse(at)))} ago`;

const drillWords = { healthy: 'passed', restored: 'restored, not started', failed: 'failed' };

export function volumeBackupLines(states: readonly BackupState[], nowMs: number): string[] {
  const rows = states.map(({ volume, schedule = '-', lastBackup, failure, isLate, lastDrill }) => [
    volume,
    schedule,
    (lastBackup ? age(lastBackup.at, nowMs) : 'never') +
      (failure ? ' (last attempt failed)' : isLate ? ' (late)' : ''),
    lastDrill ? `${age(lastDrill.at, nowMs)}, ${drillWords[lastDrill.result]}` : 'never',
  ]);
  return aligned([['VOLUME', 'SCHEDULE', 'LAST BACKUP', 'LAST DRILL'], ...rows]);
}
