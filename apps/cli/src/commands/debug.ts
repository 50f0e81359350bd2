/** Commands that show the internals of a manager. */
import type { CliCommand } from './command.js';
import { lazy } from './lazy.js';

const { showLoops } = lazy(() => import('../status/loops.js'));
const { inspect } = lazy(() => import('../raft/inspect.js'));

export function addDebugCommands(program: CliCommand): void {
  program
    .command('debug')
    .description('Inspect the internals of a node')
    .command('loops')
    .description(
      "List the leading manager's control loops. For each loop, show when it last ran, what triggered it and any error",
    )
    .option('--json', 'Print JSON', false)
    .example('enxame debug loops')
    .action(showLoops);

  program
    .command('raft')
    .description("Inspect a manager's Raft log")
    .command('inspect')
    .description('Show the contents of a Raft data directory. Works even while the manager is running')
    .argument('<directory>', "The manager's Raft data directory")
    .option(
      '--key <file>',
      'File with the keys that decrypt the Raft data (default: storage-keys.json next to the Raft data directory)',
    )
    .option(
      '--entries [from-to]',
      'Also print the log entries. To print only some, give a range such as 100-120',
    )
    .option('--json', 'Print JSON', false)
    .example('sudo enxame raft inspect /var/lib/enxame/raft --entries 100-120')
    .action(inspect);
}
