/** The `enxame` command. Its help, shell completions and man page are generated from these definitions. */
import { productVersion } from '#libs/configuration';
import { addAlertCommands } from './commands/alert.js';
import { addAutoscaleCommand } from './commands/autoscale.js';
import { addBackupCommands } from './commands/backup.js';
import { CliCommand } from './commands/command.js';
import { addCronCommands } from './commands/cron.js';
import { addDebugCommands } from './commands/debug.js';
import { addDeployCommand } from './commands/deploy.js';
import { addDevCommands } from './commands/dev.js';
import { addExecCommands } from './commands/exec.js';
import { addGatewayCommands } from './commands/gateway.js';
import { addLogsCommand } from './commands/logs.js';
import { addMachineCommands } from './commands/machines.js';
import { addManualCommands } from './commands/manual.js';
import { addMigrateCommand } from './commands/migrate.js';
import { addNodeCommands } from './commands/node.js';
import { addRolloutCommands } from './commands/rollout.js';
import { addRebalanceCommand } from './commands/rebalance.js';
import { addStackCommands } from './commands/stack.js';
import { addStatusCommands } from './commands/status.js';
import { addTokenCommands } from './commands/tokens.js';
import { addVolumeCommands } from './commands/volume.js';
import { addPreviewCommands } from './commands/preview.js';

/** In the order of the help. */
const groups = {
  'Set up and maintain a cluster:': [addMachineCommands, addMigrateCommand],
  'Deploy and update services:': [
    addDeployCommand,
    addPreviewCommands,
    addStackCommands,
    addGatewayCommands,
    addRolloutCommands,
    addAutoscaleCommand,
    addCronCommands,
    addRebalanceCommand,
  ],
  'Watch and investigate:': [addStatusCommands, addLogsCommand, addAlertCommands, addExecCommands],
  'Keep data safe:': [addVolumeCommands, addBackupCommands],
  'Give access:': [addTokenCommands],
  'Run nodes on this machine:': [addDevCommands, addNodeCommands, addDebugCommands],
  'Help:': [addManualCommands],
};

export function createProgram(): CliCommand {
  const program = new CliCommand('enxame')
    .description('Run containers and clusters with the docker CLI, without dockerd.')
    .version(
      productVersion,
      '-v, --version',
      'Print the version. With --verbose, also list the bundled programs',
    )
    .helpOption('-h, --help', 'Print help')
    .commandsGroup('Help:')
    .helpCommand('help [command]', 'Print help for a command')
    .showHelpAfterError('Run "enxame --help" for usage.');
  for (const [heading, definitions] of Object.entries(groups)) {
    program.commandsGroup(heading);
    for (const add of definitions) add(program);
  }
  return program;
}

export const program = createProgram();
