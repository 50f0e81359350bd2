/** `enxame exec` and `enxame run`. */
import { pathOf, type Operations } from '#libs/api-client';
import type { TerminalSize } from '#libs/model';
import { spawnSync } from 'node:child_process';
import { currentEndpoint } from '../endpoint/endpoint.js';
import { printable } from '../output.js';
import { useChannel } from './open-channel.js';

type Options = Omit<Operations['runCommand']['request']['body'], 'command' | 'terminal'> & { tty: boolean };

export function exec(service: string, command: string[], options: Options): Promise<void> {
  return attach('execCommand', service, command, options);
}

export function run(service: string, command: string[], options: Options): Promise<void> {
  return attach('runCommand', service, command, options);
}

async function attach(
  operation: 'execCommand' | 'runCommand',
  id: string,
  command: string[],
  { tty, env = [], ...options }: Options,
): Promise<void> {
  const { stdin, stdout } = process;
  // Request a terminal only if stdin and stdout are both terminals. It changes line endings and mixes errors into the
  // output, which would ruin a redirected dump.
  const terminal = tty && stdin.isTTY && stdout.isTTY ? terminalSize() : undefined;
  const body = { ...options, command, terminal, env: env.flatMap(withValue) };
  stdout.on('error', ({ code }: NodeJS.ErrnoException) => process.exit(code === 'EPIPE' ? 141 : 1));
  const { code, error } = await useChannel(
    currentEndpoint(),
    pathOf(operation, { params: { id }, body }),
    body,
    {
      input: stdin,
      output: stdout,
      onStart(channel) {
        if (terminal === undefined) return;
        stdin.setRawMode(true);
        // Turn off the conversion of LF to CR LF, which Node's raw mode leaves on and which misplaces an editor's
        // cursor. Leaving raw mode restores the setting.
        spawnSync('stty', ['-onlcr'], { stdio: ['inherit', 'ignore', 'ignore'] });
        stdout.on('resize', () => channel.send({ type: 'resize', ...terminalSize() }));
      },
    },
  );
  if (terminal !== undefined) stdin.setRawMode(false);
  stdin.destroy();
  if (error !== undefined) console.error(`enxame: ${printable(error)}`);
  process.exitCode = code;
}

function terminalSize(): TerminalSize {
  return { rows: process.stdout.rows || 24, columns: process.stdout.columns || 80 };
}

/** As with docker, a name without a value takes its value from the current environment. */
function withValue(variable: string): string[] {
  if (variable.includes('=')) return [variable];
  return process.env[variable] === undefined ? [] : [`${variable}=${process.env[variable]}`];
}
