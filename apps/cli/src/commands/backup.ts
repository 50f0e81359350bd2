/** Commands that back up and restore the state of a cluster. */
import { Option } from 'commander';
import type { BackupOptions } from '../cluster/backup.js';
import type { RestoreOptions } from '../cluster/restore.js';
import { wholeNumber, type CliCommand } from './command.js';
import { lazy } from './lazy.js';

const { backup } = lazy(() => import('../cluster/backup.js'));
const { drill } = lazy(() => import('../cluster/drill.js'));
const { restore } = lazy(() => import('../cluster/restore.js'));

export function addBackupCommands(program: CliCommand): void {
  addTo(program);
  // Scripts written for earlier versions call `enxame cluster backup` and `enxame cluster restore`.
  addTo(program.command('cluster', { hidden: true }));
}

function addTo(parent: CliCommand): void {
  parent
    .command('backup')
    .description("Back up the cluster's state, including its keys. Run this command on a manager")
    .option('--to <destination>', 'Directory or ssh://USER@HOST/PATH in which to store backups')
    .option('--keep <count>', 'Number of recent backups to keep at the destination', wholeNumber, 7)
    .option('--daily', 'Repeat this backup every day. Requires --to')
    .option('--no-daily', 'Make this backup, then turn off daily backups. Requires --to')
    .addOption(
      new Option(
        '--output <file>',
        'Write one backup to this file. Without --to or --output, the backup is written to standard output',
      ).conflicts('to'),
    )
    .option(
      '--manager-socket <path>',
      'Path to the Unix socket of the manager process, manager.sock (default: the manager on this machine)',
    )
    .example('sudo enxame backup --to ssh://backup@10.0.1.20/srv/enxame --daily')
    .example('sudo enxame backup --output cluster.backup')
    .action((options: BackupOptions) => backup(options));

  parent
    .command('restore')
    .description('Restore a cluster from a backup. This machine becomes its only manager')
    .argument(
      '<backup>',
      'Backup file, directory or ssh://USER@HOST/PATH. For a directory, the newest backup is used',
    )
    .option('--drill', 'Only test that the backup can be restored; change nothing', false)
    .option('--state-dir <directory>', "Directory to restore into (default: this node's state directory)")
    .option(
      '--config <file>',
      'Node configuration file (default: config.json in the state directory if that file exists, otherwise /etc/enxame/config.json)',
    )
    .option('--take-over', 'Restore even if the original cluster is running, and take over its nodes', false)
    .example('sudo enxame restore --drill /mnt/backups')
    .example('sudo enxame restore ssh://backup@10.0.1.20/srv/enxame')
    .action(async (source: string, options: RestoreOptions & { drill: boolean }) =>
      console.log(await (options.drill ? drill(source) : restore(source, options))),
    );
}
