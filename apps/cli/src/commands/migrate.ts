import { migrate, type MigrateOptions } from '../migration/migrate.js';
import type { CliCommand } from './command.js';

export function addMigrateCommand(program: CliCommand): void {
  program
    .command('migrate')
    .description("Move containers and Swarm services from this machine's dockerd to Enxame, after a preview")
    .option('--from <socket>', 'Socket of dockerd', '/var/run/docker.sock')
    .option('--secret <name=file...>', 'Read a secret from a file, if no running container has its value')
    .option('--except <names...>', 'Services and containers to leave on dockerd')
    .option('--back', 'Undo the migration: run everything on dockerd again', false)
    .option('-y, --yes', 'Do not ask for confirmation', false)
    .example('sudo enxame migrate --except legacy-db')
    .example('sudo enxame migrate --back')
    .action((options: MigrateOptions) => migrate(options));
}
