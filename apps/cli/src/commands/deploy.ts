/** The command that deploys a Compose project. */
import { Option } from 'commander';
import type { DeployOptions } from '../deploy/options.js';
import { parseDuration } from './duration.js';
import { repeated, type CliCommand } from './command.js';

export function addDeployCommand(program: CliCommand): void {
  program
    .command('deploy')
    .description(
      'Build and deploy a Compose project, and wait for the result. Exits 1 if the deployment fails or a service is not up',
    )
    .option(
      '-f, --file <file>',
      'Compose file; repeat to merge several files (default: compose.yaml and its override file)',
      repeated,
    )
    .option(
      '-p, --project-name <name>',
      "Name of the stack (default: the name in the Compose file, or the directory's name)",
    )
    .option(
      '--project-directory <directory>',
      'Base directory for relative paths (default: the directory of the first Compose file)',
    )
    .option('--env-file <file>', 'Read variables from this file instead of .env; repeatable', repeated)
    .option('--profile <name>', 'Also deploy the services of this profile; repeatable', repeated)
    .option(
      '--dry-run',
      'Show what would change and whether the tasks would fit on the nodes, without deploying',
      false,
    )
    .option(
      '--json',
      'Print the planned changes and the service specs as JSON, without deploying. Add --yes to also deploy',
      false,
    )
    .option('-y, --yes', 'Do not ask for confirmation', false)
    .option(
      '--prune',
      'Remove services, networks, secrets and configs that are no longer in the project. Volumes are never removed',
      false,
    )
    .option('--build', 'Build images even if their sources are unchanged')
    .option('--no-build', 'Do not build; use existing images for services that have a build section')
    .option(
      '--binds-as-volumes',
      'Use named volumes instead of bind mounts for the directories and files that containers write to, such as ./data',
      false,
    )
    .option(
      '--copy-data',
      "With --binds-as-volumes, fill new volumes from the project's data directories without asking",
      false,
    )
    .addOption(
      new Option('--resolve-image <when>', 'When to resolve image tags to digests')
        .choices(['always', 'changed', 'never'])
        .default('always'),
    )
    .option('--with-registry-auth', 'Send your "docker login" credentials to the cluster', false)
    .option('-d, --detach', 'Start the deployment and exit without waiting for it', false)
    .addOption(
      new Option(
        '--on-failure <action>',
        'With rollback, a failure returns the whole stack to the last deployment that succeeded',
      )
        .choices(['stop', 'rollback'])
        .default('stop'),
    )
    .option(
      '--allow-commands',
      "Run the commands that print the project's secrets without asking. --yes does not allow them",
      false,
    )
    .option(
      '--allow-errors',
      'Accept this release even if requests or checks fail, as for a maintenance page',
      false,
    )
    .option(
      '--snapshot',
      'First take a snapshot of the pinned volumes, for "enxame stack undo --with-data". If that fails, nothing is deployed',
    )
    .option('--no-snapshot', 'Take no snapshot, even if a service has the label enxame.snapshot')
    .option('--preview <name>', 'Deploy a preview with this name, such as pr-42, instead of the stack itself')
    .option(
      '--expires <duration>',
      'With --preview: remove it this long after this deployment (default: 3d)',
      parseDuration,
    )
    .option('-m, --message <text>', 'Description for "enxame stack history"')
    .option(
      '--timeout <duration>',
      'Maximum time to wait, such as 10m. The deployment goes on afterwards',
      parseDuration,
    )
    .example('enxame deploy')
    .example('enxame deploy -f compose.yaml -f production.yaml --dry-run')
    .example('enxame deploy --yes --prune --on-failure rollback')
    // Loaded on demand, so that other commands do not pay for the YAML parser.
    .action(async (options: DeployOptions) => (await import('../deploy/deploy.js')).deploy(options));
}
