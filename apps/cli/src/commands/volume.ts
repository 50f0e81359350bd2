/** Commands for volumes across nodes. */
import type { CliCommand } from './command.js';
import { addVolumeBackupCommands } from './volume-backups.js';
import { lazy } from './lazy.js';

const { cancelMove, forgetVolume, listVolumes, moveVolumes, useVolume } = lazy(
  () => import('../volumes/volumes.js'),
);
const { promoteVolume } = lazy(() => import('../volumes/standbys.js'));
const { removeVolumes } = lazy(() => import('../volumes/remove-volumes.js'));
const { exportVolume, importVolume } = lazy(() => import('../volumes/archives.js'));

export function addVolumeCommands(program: CliCommand): void {
  const volume = program.command('volume').description('List, back up, restore, move and remove volumes');

  volume
    .command('ls')
    .description('List the volumes on all nodes, with their sizes, what uses them and their standbys')
    .option('--json', 'Print JSON', false)
    .example('enxame volume ls')
    .action(listVolumes);

  addVolumeBackupCommands(volume);

  volume
    .command('move')
    .description(
      'Move a volume, its tasks and their other volumes to another node. The tasks stop only for the last changes. The source volume is kept',
    )
    .argument('<volume...>', 'Volumes to move')
    .requiredOption('--to <node>', 'Target node')
    .option('--from <node>', 'Source node, if several nodes have the volume')
    .option(
      '--replace',
      'Replace a non-empty volume of the same name on the target node. The replaced volume is kept under another name',
      false,
    )
    .example('enxame volume move shop_db --to node-2')
    .action(moveVolumes);

  volume
    .command('promote')
    .description(
      "Make a volume's standby its home, and move its services there. Says what would be lost, and asks",
    )
    .argument('<volume>', 'Volume name')
    .option('-y, --yes', 'Do not ask. This also confirms that a node that is down is switched off', false)
    .example('enxame volume promote shop_db')
    .action(promoteVolume);
  volume
    .command('cancel')
    .description('Cancel the promotion, move, backup, drill or restore of a volume')
    .argument('<volume>', 'Volume name')
    .example('enxame volume cancel shop_db')
    .action(cancelMove);

  volume
    .command('import')
    .description(
      'Fill a volume from a directory or a tar archive on this machine. Earlier files are kept under another name',
    )
    .argument('<volume>', 'Volume to create or replace')
    .argument('<source>', 'Directory, tar archive (plain, gzip or zstd), or - for an archive on stdin')
    .option('--node <node>', 'Node that gets the data (default: the node that has the volume)')
    .option(
      '--owner <uid[:gid]>',
      "Owner of a directory's files in the volume (default: the same as on this machine)",
    )
    .option('-y, --yes', 'Replace existing files without asking', false)
    .example('enxame volume import shop_uploads ./uploads --owner 1000')
    .action(importVolume);

  volume
    .command('export')
    .description('Save a snapshot of a volume as a tar archive, while its tasks keep running')
    .argument('<volume>', 'Volume name')
    .option('-o, --output <file>', 'File to write (default: stdout)')
    .option('--node <node>', 'Node to read from, if several nodes have the volume')
    .example('enxame volume export shop_db -o shop_db.tar')
    .action(exportVolume);

  volume
    .command('rm')
    .description(
      'Remove volumes, or copies that Enxame has kept, from whichever node has them. Says what is lost, and asks',
    )
    .argument('<volume...>', 'Volumes to remove')
    .option('--node <node>', 'Node to remove them from, if several nodes have a volume of that name')
    .option('-y, --yes', 'Do not ask for confirmation', false)
    .example('enxame volume rm shop_db-replaced-20260102030405')
    .action(removeVolumes);
  volume
    .command('use')
    .description("Make all tasks use one node's copy of a pinned volume. No data is copied or deleted")
    .argument('<volume>', 'Volume name')
    .requiredOption('--on <node>', 'Node that has the copy')
    .option('-y, --yes', 'Do not ask for confirmation', false)
    .example('enxame volume use shop_db --on node-2')
    .action(useVolume);

  volume
    .command('forget')
    .description(
      "Forget which node has a volume's data, so that tasks can start on another node with an empty volume. No data is deleted",
    )
    .argument('<volume>', 'Volume name')
    .option('-y, --yes', 'Do not ask for confirmation', false)
    .example('enxame volume forget shop_db')
    .action(forgetVolume);
}
