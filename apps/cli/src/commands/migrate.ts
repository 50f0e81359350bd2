import type { MigrateOptions } from '../migration/migrate.js';
import type { CliCommand } from './command.js';
import { lazy } from './lazy.js';

const { migrate } = lazy(() => import('../migration/migrate.js'));

export function addMigrateCommand(program: CliCommand): void {
  program
    .command('migrate')
    .description(
      "Move containers and Swarm services from this machine's dockerd to Enxame. Shows a preview first",
    )
    .option('--from <socket>', "Path to dockerd's socket", '/var/run/docker.sock')
    .option(
      '--secret <name=file...>',
      "Read a Swarm secret's value from a file. Required if no running container mounts the secret",
    )
    .option('--except <names...>', 'Services and containers to leave on dockerd')
    .option('--back', 'Undo the migration: run everything on dockerd again', false)
    .option('-y, --yes', 'Do not ask for confirmation', false)
    .example('sudo enxame migrate --except legacy-db')
    .example('sudo enxame migrate --back')
    .action((options: MigrateOptions) => migrate(options));
}
