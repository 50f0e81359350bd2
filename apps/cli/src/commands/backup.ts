/** Commands that back up and restore the state of a cluster. */
import { Option } from 'commander';
import type { TargetOptions } from '../cluster/backup-target.js';
import type { BackupOptions } from '../cluster/backup.js';
import type { RestoreFromOptions } from '../cluster/restore-from.js';
import { UserError } from '../user-error.js';
import { wholeNumber, type CliCommand } from './command.js';
import { lazy } from './lazy.js';

const { backup } = lazy(() => import('../cluster/backup.js'));
const { backUpNow, printKey, removeTarget, setTarget, showTarget } = lazy(
  () => import('../cluster/backup-target.js'),
);
const { checkBackups, listLines, removeBackups } = lazy(() => import('../cluster/backup-lines.js'));
const { drill } = lazy(() => import('../cluster/drill.js'));
const { restoreFrom } = lazy(() => import('../cluster/restore-from.js'));
const { restore } = lazy(() => import('../cluster/restore.js'));

export function addBackupCommands(program: CliCommand): void {
  addTargetCommands(addBackup(program));
  addRestore(program);
}

function addBackup(parent: CliCommand): CliCommand {
  return parent
    .command('backup')
    .description("Back up the cluster's state, including its keys, or manage the backup target")
    .option(
      '--to <destination>',
      "Directory or ssh://USER@HOST[:PORT]/PATH in which to store backups. /~/PATH starts in the user's home",
    )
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
      'Path to the Unix socket of the manager process, manager.sock (default: the Docker context)',
    )
    .example('sudo enxame backup --to ssh://backup@10.0.1.20/srv/enxame --daily')
    .example('sudo enxame backup --output cluster.backup')
    .action((options: BackupOptions) => backup(options));
}

const credentialsHelp =
  'For S3, a file that sets AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. For SFTP, a private SSH key';

function addTargetCommands(parent: CliCommand): void {
  const target = parent
    .command('target')
    .description('Manage where backups of the cluster and its volumes are stored')
    .example('enxame backup target show');
  target
    .command('set')
    .description('Test a target, store backups there from now on, and print the recovery key')
    .argument('<target>', 's3:https://HOST/BUCKET, sftp:USER@HOST:/PATH, or a directory that all nodes share')
    .option('--credentials <file>', credentialsHelp)
    .option('--key-file <file>', 'File with the recovery key of a target that already has backups')
    .option('-q, --quiet', 'Print only the recovery key', false)
    .example('enxame backup target set s3:https://s3.example.com/bucket --credentials s3.env')
    .action((address: string, options: TargetOptions) => setTarget(address, options));
  target
    .command('show')
    .description("Show the target and the last backup of the cluster's state")
    .example('enxame backup target show')
    .action(() => showTarget());
  target
    .command('rm')
    .description('Stop backing up and forget the recovery key. No backup is deleted')
    .example('enxame backup target rm')
    .action(() => removeTarget());
  parent
    .command('now')
    .description("Back up the cluster's state and images to the target now")
    .example('enxame backup now')
    .action(() => backUpNow());
  parent
    .command('lines')
    .description('List the lines of backups at the target. Each cluster and each restore has its own')
    .argument('[volume]', "Volume name. Without one, list the lines of the cluster's state")
    .option('--json', 'Print JSON', false)
    .example('enxame backup lines shop_db')
    .action(listLines);
  parent
    .command('rm')
    .description('Delete an old line, or single backups, from the target')
    .argument('<id...>', 'Lines, or IDs of backups')
    .option('--volume <volume>', "Volume that they belong to (default: the cluster's state)")
    .option('-y, --yes', 'Do not ask for confirmation', false)
    .example('enxame backup rm --volume shop_db 3kq0f9x1m2ab.1')
    .action(removeBackups);
  parent
    .command('check')
    .description('Check backups for missing or damaged files now. The cluster does this daily')
    .argument('[volume]', "Volume name. Without one, check the cluster's state and images")
    .option('--all', 'Download and verify everything, instead of a sample', false)
    .example('enxame backup check shop_db')
    .action(checkBackups);
  parent
    .command('key')
    .description("Print the recovery key, or restic's password for one repository")
    .argument('[repository]', '"cluster" or volumes/VOLUME')
    .example('enxame backup key > recovery.key')
    .action((repository?: string) => printKey(repository));
}

function addRestore(parent: CliCommand): void {
  parent
    .command('restore')
    .description('Restore a cluster from a backup. This machine becomes its only manager')
    .argument(
      '[backup]',
      'Backup file, directory or ssh://USER@HOST/PATH. For a directory, the newest backup is used',
    )
    .option('--from <target>', "Restore the cluster's state, images and volumes from this backup target")
    .option('--credentials <file>', credentialsHelp)
    .option('--key-file <file>', "File with the target's recovery key")
    .option('--at <time>', 'Use the latest backups up to this time (ISO 8601), or at least this old (2h)')
    .option('--cluster <id>', 'Cluster to restore, if the target has backups of several')
    .option(
      '--line <line>',
      'Line to restore, if several clusters or restored copies have written to the target',
    )
    .option('--revoke-tokens', 'Revoke all API tokens in the backup', false)
    .addOption(
      new Option('--keep-tokens', 'Make the API tokens in the backup valid again').conflicts('revokeTokens'),
    )
    .option('--drill', 'Only test that the backup can be restored; change nothing', false)
    .addOption(
      new Option(
        '--rehearse',
        'Start a copy that writes no backups, sends no alerts, orders no certificates and runs no scheduled jobs',
      ).conflicts(['drill', 'takeOver']),
    )
    .option('--allow-outside', "Let a rehearsal's containers connect to the outside")
    .option('--state-dir <directory>', "Directory to restore into (default: this node's state directory)")
    .option(
      '--config <file>',
      'Node configuration file (default: config.json in the state directory if that file exists, otherwise /etc/enxame/config.json)',
    )
    .option('--take-over', 'Restore even if the original cluster is running, and take over its nodes', false)
    .example(
      'sudo enxame restore --from s3:https://s3.example.com/bucket --credentials s3.env --key-file recovery.key',
    )
    .example('sudo enxame restore --drill /mnt/backups')
    .example('sudo enxame restore ssh://backup@10.0.1.20/srv/enxame')
    .action(async (source: string | undefined, options: RestoreFromOptions & { from?: string }) => {
      const { from, credentials, keyFile, at, cluster, line, rehearse, allowOutside } = options;
      if (allowOutside && !rehearse) throw new UserError('--allow-outside needs --rehearse');
      if (from !== undefined && source === undefined) return restoreFrom(from, options);
      if (from !== undefined || source === undefined)
        throw new UserError('name either a backup file or directory, or a target with --from');
      if (credentials ?? keyFile ?? at ?? cluster ?? line ?? rehearse)
        throw new UserError(
          '--credentials, --key-file, --at, --cluster, --line and --rehearse need --from TARGET',
        );
      console.log(await (options.drill ? drill(source) : restore(source, options)));
    });
}
