/** `npm run bench -- backup` runs all of these sections. The full size needs 35 GB of disk. `VOLUME_MB` and `SNAPSHOTS` override the sizes. */
import { benchVolumeMove } from '../volume-move.js';
import { benchSecondBackup } from './second-backup.js';
import { benchSnapshots } from './snapshots.js';
import { benchTargets } from './targets.js';
import { postgres, sqlite, uploads } from './workloads.js';

export function backupBenches(isQuick: boolean): Record<string, () => Promise<void>> {
  const database = postgres(isQuick ? 2 : 50);
  const busy = { count: Number(process.env['SNAPSHOTS'] ?? (isQuick ? 5 : 50)), medianPauseMsMax: 500 };
  const unchanged = { count: 3, medianPauseMsMax: 200 };
  const volumeMb = Number(process.env['VOLUME_MB'] ?? (isQuick ? 1_000 : 10_000));
  const sections = {
    'backup-postgres': () => benchSnapshots(database, busy),
    'backup-sqlite': () => benchSnapshots(sqlite, busy),
    'backup-postgres-xfs': () => benchSnapshots(database, { ...busy, fileSystem: 'xfs' }),
    'backup-sqlite-xfs': () => benchSnapshots(sqlite, { ...busy, fileSystem: 'xfs' }),
    'backup-second': () => benchSecondBackup('ext4', volumeMb),
    'backup-second-xfs': () => benchSecondBackup('xfs', volumeMb),
    'backup-files': () =>
      benchSnapshots(uploads({ folders: isQuick ? 10 : 250, filesEach: 400, fileKb: 1 }), unchanged),
    'backup-large': () =>
      benchSnapshots(uploads({ folders: isQuick ? 2 : 100, filesEach: 10, fileKb: 10_000 }), unchanged),
    'backup-targets': () => benchTargets({ postgres: database, sqlite }),
    'volume-move': () => benchVolumeMove(isQuick),
  };
  const backup = async (): Promise<void> => {
    for (const section of Object.values(sections)) await section();
  };
  return { backup, ...sections };
}
