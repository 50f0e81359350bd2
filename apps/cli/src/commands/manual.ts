/** Commands that print shell completions and the man page. */
import { Argument } from 'commander';
import { completion, shells, type Shell } from '../manual/completion.js';
import { manPage } from '../manual/man-page.js';
import type { CliCommand } from './command.js';

export function addManualCommands(program: CliCommand): void {
  program
    .command('completion')
    .description('Print a shell completion script')
    .addArgument(new Argument('<shell>', 'The shell').choices(shells))
    .example('source <(enxame completion bash)')
    .action((shell: Shell) => void process.stdout.write(completion(program, shell)));

  program.command('man-page', { hidden: true }).action(() => void process.stdout.write(manPage(program)));
}
