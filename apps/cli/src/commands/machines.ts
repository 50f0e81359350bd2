/** Commands that install, upgrade and remove machines over SSH. */
import { trafficEncryptions } from '#libs/model';
import { Option } from 'commander';
import { engineCommand } from '../machines/engine-command.js';
import type { RemovalOptions } from '../machines/remove.js';
import type { UpOptions } from '../machines/up.js';
import type { UpgradeOptions } from '../machines/upgrade.js';
import type { CliCommand } from './command.js';
import { lazy } from './lazy.js';

const { removeMachine } = lazy(() => import('../machines/remove.js'));
const { growCluster } = lazy(() => import('../machines/up.js'));
const { upgradeCluster } = lazy(() => import('../machines/upgrade.js'));

export function addMachineCommands(program: CliCommand): void {
  program
    .command('up')
    .description('Install Enxame on machines over SSH and join them into one cluster')
    .argument('<hosts...>', 'Machines to set up or add to the cluster, as USER@HOST')
    .option('--name <name>', 'Name of the Docker context for the cluster', 'enxame')
    .option('--package <file>', "The .deb package to install (default: the package for this CLI's version)")
    .addOption(
      new Option(
        '--encryption <mode>',
        'Whether to encrypt traffic between nodes. The default for a new cluster is auto, which encrypts traffic to and from public addresses',
      ).choices(trafficEncryptions),
    )
    .option('-y, --yes', 'Do not ask for confirmation', false)
    .example('enxame up root@10.0.1.11 root@10.0.1.12 root@10.0.1.13')
    .action((hosts: string[], options: UpOptions) => growCluster(hosts, options));

  program
    .command('upgrade')
    .description("Upgrade the cluster to this CLI's version, one node at a time. Containers keep running")
    .argument(
      '[hosts...]',
      'How to log in to the machines, as USER@HOST. Needed only if SSH cannot reach a machine at its cluster address',
    )
    .option(
      '--to <version>',
      "Version to install, which may be the previous release (default: this CLI's version)",
    )
    .addOption(new Option('--package <file>', 'The .deb package to install').conflicts('to'))
    .option(
      '--name <name>',
      'Docker context of the cluster (default: the current context if it points to another machine, otherwise "enxame")',
    )
    .option('-y, --yes', 'Do not ask for confirmation', false)
    .example('enxame upgrade')
    .example('enxame upgrade --to 0.9.0')
    .action((hosts: string[], options: UpgradeOptions) => upgradeCluster(hosts, options));

  program
    .command('machine')
    .description('Manage the machines of a cluster')
    .command('rm')
    .description('Drain a machine, remove it from its cluster and uninstall Enxame')
    .argument(
      '<host>',
      'Machine to remove, as USER@HOST. If the machine is down, you can give its node name or address instead',
    )
    .option(
      '--name <name>',
      'Docker context of the cluster (default: the current context if it points to another machine, otherwise "enxame")',
    )
    .option('--purge', "Also delete the machine's images, containers and volumes", false)
    .option('-y, --yes', 'Do not ask for confirmation', false)
    .example('enxame machine rm root@10.0.1.13')
    .action((host: string, options: RemovalOptions) => removeMachine(host, options));

  program.command('engine <method> <path>', { hidden: true }).action(engineCommand);
}
