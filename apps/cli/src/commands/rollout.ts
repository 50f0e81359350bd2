/** Commands for rollouts and a service's history. */
import { withFullName } from '../service-name.js';
import { wholeNumber, type CliCommand } from './command.js';
import { lazy } from './lazy.js';

const { abort, promote, showHistory, showRollout, undo } = lazy(() => import('../rollouts/rollouts.js'));

export function addRolloutCommands(program: CliCommand): void {
  const rollout = program.command('rollout').description("Follow, promote and roll back a service's updates");
  const command = (name: string, description: string): CliCommand =>
    rollout
      .command(name)
      .description(description)
      .argument('<service>', 'Service name or ID')
      .option('--json', 'Print JSON', false)
      .example(`enxame rollout ${name} shop`);

  command('status', 'Show the progress of the latest rollout')
    .option(
      '-w, --watch',
      'Wait until the rollout ends. Exits 1 if it fails, is rolled back or is replaced by a later one',
      false,
    )
    .option(
      '--until-promotion',
      'Like --watch, but also exit 0 as soon as the rollout waits for promotion',
      false,
    )
    .option(
      '--id <id>',
      'Report on this rollout instead of the latest one. Exits 1 if it has ended without success',
    )
    .example('enxame rollout status --watch shop')
    .action(withFullName(showRollout));

  command(
    'promote',
    'Accept the new version: a canary skips its remaining steps, and a blue-green rollout switches traffic',
  )
    .option('--id <id>', 'Promote only if this is still the latest rollout')
    .action(withFullName(promote));

  command('abort', 'Stop an unfinished update and roll it back')
    .option('--id <id>', 'Abort only if this is still the latest rollout')
    .action(withFullName(abort));

  command(
    'history',
    "List the service's last ten revisions, with what each one changed and whether it succeeded",
  ).action(withFullName(showHistory));

  command('undo', 'Roll back to the last revision that succeeded, and wait. Exits 1 if the rollback fails')
    .option('-d, --detach', 'Do not wait for the rollback', false)
    .option('--to <number>', 'Revision to roll back to, as listed by "enxame rollout history"', wholeNumber)
    .example('enxame rollout undo shop --to 7')
    .action(withFullName(undo));
}
