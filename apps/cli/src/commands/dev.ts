/** Commands for local clusters: several nodes on one machine. */
import type { UpOptions } from '../dev/up.js';
import { wholeNumber, type CliCommand } from './command.js';
import { lazy } from './lazy.js';

const { down } = lazy(() => import('../dev/down.js'));
const { list } = lazy(() => import('../dev/list.js'));
const { up } = lazy(() => import('../dev/up.js'));

const detachHelp = 'Run in the background and return once the cluster is ready';
const telemetryHelp = 'Redis server for events and stats, as redis://HOST:PORT';

export function addDevCommands(program: CliCommand): void {
  program
    .command('start')
    .description('Start a local cluster named "dev" with 1 manager, 2 workers and a demo service')
    .option('-d, --detach', detachHelp, false)
    .option('--telemetry <url>', telemetryHelp)
    .example('enxame start --detach')
    .action((options: Pick<UpOptions, 'detach' | 'telemetry'>) =>
      up({
        name: 'dev',
        managers: 1,
        workers: 2,
        heartbeatMs: 1000,
        bare: false,
        demo: true,
        dashboard: true,
        ...options,
      }),
    );

  const dev = program.command('dev').description('Manage local clusters: several nodes on this machine');

  dev
    .command('up')
    .description('Start a local cluster')
    .option('--name <name>', 'Name of the cluster', 'dev')
    .option('--managers <count>', 'Number of managers', wholeNumber, 1)
    .option('--workers <count>', 'Number of workers', wholeNumber, 2)
    .option('--heartbeat-ms <period>', 'Heartbeat period of the nodes, in milliseconds', wholeNumber, 1000)
    .option('--telemetry <url>', telemetryHelp)
    .option(
      '--userns-remap <mapping>',
      'Map container user IDs to host IDs. Give a range such as 100000-165535, or "auto" for a separate range per container. As in dockerd, you can also give "default", USER or USER:GROUP',
    )
    .option(
      '--bare',
      'Start the nodes without forming a cluster, so that you can try "docker swarm init" and "docker swarm join"',
      false,
    )
    .option('--demo', 'Deploy the demo service', false)
    .option('-d, --detach', detachHelp, false)
    .example('enxame dev up --name test --managers 3 --workers 0 --detach')
    .action(up);

  dev
    .command('down')
    .description('Stop a local cluster')
    .option('--name <name>', 'Name of the cluster', 'dev')
    .option('--purge', "Also delete the cluster's data", false)
    .example('enxame dev down --name test --purge')
    .action(down);

  dev
    .command('ls')
    .description('List local clusters')
    .option('--json', 'Print JSON', false)
    .example('enxame dev ls')
    .action(list);
}
