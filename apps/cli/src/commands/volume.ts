/** Commands for volumes across nodes. */
import { cancelMove, forgetVolume, listVolumes, moveVolumes } from '../volumes/volumes.js';
import type { CliCommand } from './command.js';

export function addVolumeCommands(program: CliCommand): void {
  const volume = program.command('volume').description('List volumes across nodes and move them');

  volume
    .command('ls')
    .description('List the volumes of all nodes, with their size and users')
    .option('--json', 'Print JSON', false)
    .example('enxame volume ls')
    .action(listVolumes);

  volume
    .command('move')
    .description("Stop a volume's tasks, copy it to another node and start them there. The source is kept")
    .argument('<volume...>', 'Volumes to move')
    .requiredOption('--to <node>', 'Target node')
    .option('--from <node>', 'Source node, if several nodes have the volume')
    .option(
      '--replace',
      'If the target already has the volume with data, keep that under another name',
      false,
    )
    .example('enxame volume move shop_db --to node-2')
    .action(moveVolumes);

  volume
    .command('cancel')
    .description('Cancel a move and start the tasks again on the source')
    .argument('<volume>', 'Volume that is being moved')
    .example('enxame volume cancel shop_db')
    .action(cancelMove);

  volume
    .command('forget')
    .description(
      "Forget which node has a volume's data, so that its tasks may run elsewhere. Deletes no data",
    )
    .argument('<volume>', 'Volume name')
    .example('enxame volume forget shop_db')
    .action(forgetVolume);
}
