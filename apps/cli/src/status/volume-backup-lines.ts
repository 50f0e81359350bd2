/** The latest backup and drill of each volume, for `enxame status` and `enxame volume backups`. Pure. */
import type { Operations } from '#libs/api-client';
import { formatSpan } from '#libs/model';
import { aligned } from '../output.js';

export type BackupState = Operations['listVolumeBackupStates']['response']['volumes'][number];

export const age = (at: string, nowMs: number): string =>
  `${formatSpan(Math.max(0, nowMs - Date.parse(at)))} ago`;

export const drillWords = { healthy: 'passed', restored: 'restored, not started', failed: 'failed' };

export const drillOutcome = ({ result, wasOnlyRead }: NonNullable<BackupState['lastDrill']>): string =>
  wasOnlyRead ? 'verified, not restored' : drillWords[result];

const doubtWords: Record<string, string> = {
  replaced: ' (the volume is new since the good one)',
  collapsed: ' (much smaller than before)',
  vanished: ' (the target has lost backups)',
  damaged: ' (damaged)',
  unknown: ' (cannot read the target)',
  future: ' (dated in the future)',
};

export function volumeBackupLines(states: readonly BackupState[], nowMs: number): string[] {
  const rows = states.map(
    ({ volume, schedule = '-', lastBackup, restorable, failure, isLate, protection, lastDrill }) => [
      volume,
      schedule,
      (lastBackup
        ? age(lastBackup.at, nowMs)
        : restorable
          ? `${age(restorable.at, nowMs)}, found at the target`
          : 'never') +
        (doubtWords[protection ?? ''] ?? (failure ? ' (last attempt failed)' : isLate ? ' (late)' : '')),
      lastDrill ? `${age(lastDrill.at, nowMs)}, ${drillOutcome(lastDrill)}` : 'never',
    ],
  );
  return aligned([['VOLUME', 'SCHEDULE', 'LAST BACKUP', 'LAST DRILL'], ...rows]);
}
