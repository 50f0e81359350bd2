/** Commands for previews. `enxame deploy --preview` creates one. */
import { parseBytes, previewAllowances } from '#libs/model';
import { InvalidArgumentError, Option } from 'commander';
import { repeated, wholeNumber, type CliCommand } from './command.js';
import { lazy } from './lazy.js';

const { disablePreviews, enablePreviews, listPreviews, removePreviews, resetPreview } = lazy(
  () => import('../previews/previews.js'),
);

const projectOption = [
  '-p, --project-name <name>',
  'Project, if you can use the previews of several',
] as const;

function size(text: string): number {
  const bytes = parseBytes(text);
  if (bytes === undefined) throw new InvalidArgumentError('It must be a size such as 512m or 2g.');
  return bytes;
}

export function addPreviewCommands(program: CliCommand): void {
  const preview = program
    .command('preview')
    .description('Manage previews of branches, which "enxame deploy --preview" creates');

  preview
    .command('enable')
    .description('Allow previews of a project, or replace its policy. Existing previews keep theirs')
    .argument('<project>', 'Name of the Compose project')
    .requiredOption('--domain <domain>', "Domain of the previews' host names")
    .option('--data-from <stack>', 'Stack whose volumes each preview gets a copy of (default: none)')
    .option('--max <number>', 'Most previews at a time (default: 5)', wholeNumber)
    .option('--memory <size>', 'Highest memory limit of a task (default: 1g)', size)
    .addOption(
      new Option('--allow <things...>', 'What previews may have, which is otherwise dropped').choices(
        previewAllowances,
      ),
    )
    .option(
      '--login <who>',
      'Protect the routes with a login for these people, such as group:staff, instead of a password',
    )
    .option('--require-scrub', 'Refuse a preview without a job that has the label enxame.preview.scrub=true')
    .option('--scrub-image <image>', 'Image of a scrub that the cluster runs on each copy')
    .option('--scrub-command <command>', "That scrub's shell command")
    .option(
      '--scrub-volume <key>',
      'Volume to copy and mount in /volumes for that scrub. The others start empty. Can be repeated',
      repeated,
    )
    .example('enxame preview enable shop --domain preview.example.net --data-from shop')
    .action(enablePreviews);

  preview
    .command('disable')
    .description('Allow no more previews of a project')
    .argument('<project>', 'Name of the Compose project')
    .example('enxame preview disable shop')
    .action(disablePreviews);

  preview
    .command('ls')
    .description('List the previews')
    .option('--json', 'Print JSON, with the passwords', false)
    .example('enxame preview ls')
    .action(listPreviews);

  preview
    .command('reset')
    .description("Replace a preview's data with a fresh copy, and repeat its last deployment")
    .argument('<name>', 'Name of the preview')
    .option(...projectOption)
    .example('enxame preview reset pr-42')
    .action(resetPreview);

  preview
    .command('rm')
    .description('Remove previews with their data')
    .argument('<names...>', 'Names of the previews')
    .option(...projectOption)
    .example('enxame preview rm pr-42')
    .action(removePreviews);
}
