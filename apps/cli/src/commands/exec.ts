/** Commands that run programs in a service and forward ports to it. */
import { InvalidArgumentError } from 'commander';
import { withFullName } from '../service-name.js';
import type { CliCommand } from './command.js';
import { lazy } from './lazy.js';

const { exec, run } = lazy(() => import('../exec/exec.js'));
const { forward } = lazy(() => import('../exec/forward.js'));

/**
 * Rejects a value that looks like code. If the user forgets `--`, the `-e` of `node -e CODE` is taken as ours, and a
 * bare `node` would run and exit with 0.
 */
export function addVariable(text: string, earlier: string[] = []): string[] {
  if (/^[^=]*[\s()'";]/.test(text)) throw new InvalidArgumentError('It must be NAME=VALUE.');
  return [...earlier, text];
}

export function addExecCommands(program: CliCommand): void {
  const command = (name: string, description: string): CliCommand =>
    program
      .command(name)
      .description(`${description}. Exits with the command's exit code`)
      .argument('<service>', 'Service name or ID')
      .option('-e, --env <name=value>', 'Set a variable. Can be repeated', addVariable)
      .option('-u, --user <user>', 'Run as this user')
      .option('-T, --no-tty', 'Use pipes even in a terminal')
      .showHelpAfterError(
        `Put "--" before the command: enxame ${name} SERVICE -- COMMAND. Input and a terminal need no option.`,
      );

  command('exec', "Run a command in one of a service's running tasks")
    .argument('<command...>', 'Program and arguments')
    .example('enxame exec shop_web -- sh')
    .action(withFullName(exec));

  command('run', "Run a command in a new task with a service's image, variables, secrets and networks")
    .argument('[command...]', "Program and arguments (default: the service's command)")
    .option('--entrypoint <program>', 'Replace the entrypoint. An empty value removes it')
    .option('--write', "Allow writing to the service's volumes, even while the service runs", false)
    .option('--latest', 'Use the latest version even if its rollout has not succeeded')
    .example('enxame run shop_web -- bin/rails console')
    .action(withFullName(run));

  program
    .command('forward')
    .description("Forward a TCP port on this machine's loopback address to a service")
    .argument('<service>', 'Service name or ID')
    .argument('<port>', "The task's port, or LOCAL:PORT. With 0 for LOCAL, a free port is chosen")
    .example('enxame forward shop_db 5432')
    .example('enxame forward shop_web 8080:80')
    .action(withFullName(forward));
}
