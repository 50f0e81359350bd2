/** Commands for the node on this machine. */
import { refuseNodeCommand } from '../node/client-only.js';
import { runDaemon } from '../node/daemon.js';
import type { CliCommand } from './command.js';
import { lazy } from './lazy.js';

const { finishInstallation } = lazy(() => import('../node/installed.js'));
const { sweepNode } = lazy(() => import('../node/sweep.js'));

export function addNodeCommands(program: CliCommand): void {
  program.hook('preSubcommand', refuseNodeCommand);

  program
    .command('daemon')
    .description("Run this machine's node in the foreground, as the systemd service does")
    .option('--config <file>', 'Configuration file (default: /etc/enxame/config.json, if it exists)')
    .example('sudo enxame daemon --config ./config.json')
    .action(runDaemon);

  program
    .command('sweep')
    .description(
      "Stop this machine's node and its containers, and remove the node's network interfaces, firewall rules and mounts. Stored data is kept",
    )
    .example('sudo enxame sweep')
    .action(sweepNode);

  program
    .command('installed', { hidden: true })
    .option('--self-test', 'Run a test container', false)
    .action(finishInstallation);
}
