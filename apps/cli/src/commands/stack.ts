/** Commands for the deployments of stacks. */
import { wholeNumber, type CliCommand } from './command.js';
import { lazy } from './lazy.js';

const stacks = lazy(() => import('../stacks/stacks.js'));

export function addStackCommands(program: CliCommand): void {
  const stack = program.command('stack').description('Follow, cancel and undo the deployments of stacks');
  const command = (name: string, description: string): CliCommand =>
    stack
      .command(name)
      .description(description)
      .argument('<stack>', 'Stack name')
      .example(`enxame stack ${name} shop`);

  stack
    .command('ls')
    .description('List the stacks with their latest deployments')
    .option('--json', 'Print JSON', false)
    .example('enxame stack ls')
    .action(stacks.listStacks);

  command('status', 'Show the latest deployment. Exits 1 if it failed or was cancelled')
    .option('-w, --watch', 'Wait until the deployment ends or waits for promotion', false)
    .option('--json', 'Print JSON', false)
    .example('enxame stack status --watch shop')
    .action(stacks.showStatus);

  command('history', 'List the recent deployments, with what each one changed and whether it succeeded')
    .option('--json', 'Print JSON', false)
    .action(stacks.showHistory);

  command('cancel', 'Stop the running deployment, and roll back its unfinished updates')
    .option('--stop-jobs', 'Also stop running jobs, such as migrations', false)
    .action(stacks.cancel);

  command(
    'undo',
    'Return the whole stack to a deployment that succeeded. Named volumes stay as they are, unless you add --with-data',
  )
    .option('--to <number>', 'Deployment to return to, as listed by "enxame stack history"', wholeNumber)
    .option(
      '--with-data',
      'Also restore the snapshot that "enxame deploy --snapshot" took. The replaced data is kept',
      false,
    )
    .option(
      '--allow-errors',
      'Accept this release even if requests or checks fail, as for a maintenance page',
      false,
    )
    .option('--dry-run', 'Show what would change', false)
    .option('-y, --yes', 'Do not ask for confirmation', false)
    .option('-d, --detach', 'Start the undo and exit without waiting for it', false)
    .option('-m, --message <text>', 'Description for the history')
    .example('enxame stack undo shop --to 7 --yes')
    .example('enxame stack undo shop --with-data')
    .action(stacks.undo);
}
