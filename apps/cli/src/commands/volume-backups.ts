/** The subcommands of `enxame volume` for backups. */
import type { CliCommand } from './command.js';
import { lazy } from './lazy.js';

const { backUpVolume, drillVolume, listBackups, restoreVolumes } = lazy(
  () => import('../volumes/volume-backups.js'),
);
const { getFromBackup, keepBackup } = lazy(() => import('../volumes/single-backup.js'));

export function addVolumeBackupCommands(volume: CliCommand): void {
  volume
    .command('backup')
    .description("Back up a volume now, together with its service's other volumes. The service keeps running")
    .argument('<volume>', 'Volume name')
    .option(
      '--accept',
      'Accept data that looks like a loss, so that its older backups may expire again',
      false,
    )
    .example('enxame volume backup shop_db')
    .action(backUpVolume);

  volume
    .command('backups')
    .description("List a volume's backups, and show its last drill")
    .argument('[volume]', 'Volume name. Without one, show the latest backup of each volume')
    .option('--json', 'Print JSON', false)
    .example('enxame volume backups shop_db')
    .action(listBackups);

  volume
    .command('drill')
    .description(
      "Test a volume's latest backup: restore it to scratch space, and start the service's image on it without a network",
    )
    .argument('<volume>', 'Volume name')
    .example('enxame volume drill shop_db')
    .action(drillVolume);

  volume
    .command('restore')
    .description(
      'Restore a volume from a backup and restart its tasks. The present data is kept under another name',
    )
    .argument('<volume...>', 'Volumes to restore together')
    .option(
      '--at <time>',
      'Use the latest backup up to this time (UTC unless it has an offset), or at least this old, such as 2h',
    )
    .option('--line <line>', "Line of backups to use (default: this cluster's own). See: enxame backup lines")
    .option('--id <ids>', 'Use the backup with this ID. For several volumes, separate their IDs with commas')
    .option('--undo', 'Bring back the data that the last restore has replaced', false)
    .option(
      '--to <names>',
      'With --undo: bring back this VOLUME-replaced-TIME instead. Separate several with commas',
    )
    .option('--as <name>', 'Restore into a new volume, and leave the service alone')
    .option('--node <node>', "Node to restore on (default: the volume's node, or another if that is gone)")
    .option('-y, --yes', 'Do not ask for confirmation', false)
    .example('enxame volume restore shop_db')
    .example('enxame volume restore shop_db --at 2026-03-29T14:00 --as shop_db-before')
    .example('enxame volume restore shop_db --undo')
    .action(restoreVolumes);

  volume
    .command('get')
    .description('Get a file out of a backup, or a directory as a tar archive')
    .argument('<volume>', 'Volume name')
    .argument('<path>', 'Path from the top of the volume')
    .option('-o, --output <file>', 'File to write (default: stdout)')
    .option('--id <id>', 'Use the backup with this ID (default: the latest)')
    .option('--at <time>', 'Use the latest backup up to this time, or at least this old, such as 2h')
    .example('enxame volume get shop_uploads 2026/logo.png -o logo.png')
    .action(getFromBackup);

  volume
    .command('keep')
    .description('Keep a backup for good, whatever the retention says')
    .argument('<volume>', 'Volume name')
    .argument('<id>', 'ID of the backup, from "enxame volume backups"')
    .option('--release', 'Let the backup expire again', false)
    .example('enxame volume keep shop_db 4f2a9c1e')
    .action(keepBackup);
}
