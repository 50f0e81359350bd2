/** Runs the commands that print a project's secrets, once the user has allowed them. */
import { ComposeError, payloadBytesMax, type OutputOf, type SecretCommand, type Stack } from '#libs/compose';
import { isUtf8 } from 'node:buffer';
import { spawnSync } from 'node:child_process';
import { askYesOrNo } from '../machines/prompts.js';
import { printable } from '../output.js';
import { UserError } from '../user-error.js';

const timeoutMsDefault = 60_000;

/** Converts once without the secrets, which finds the commands that are needed, and the project's errors before any has run. */
export async function convertWithSecrets(
  convert: (outputOf: OutputOf) => Stack,
  { allowCommands }: { allowCommands?: boolean },
): Promise<Stack> {
  const needed = new Map<string, SecretCommand>();
  const stack = convert((command) => {
    needed.set(command.key, command);
    return Buffer.from('unknown');
  });
  if (needed.size === 0) return stack;
  const shown = (word: string): string => (/^[\w./:=@-]+$/.test(word) ? word : JSON.stringify(word));
  console.error('The project gets secrets from these commands on this machine:');
  for (const { key, argv } of needed.values())
    console.error(printable(`  ${key}: ${argv.map(shown).join(' ')}`));
  if (!allowCommands && !process.stdin.isTTY)
    throw new UserError(
      'cannot ask whether to run them, because stdin is not a terminal: add --allow-commands',
    );
  if (!allowCommands && !(await askYesOrNo('Run them?')))
    throw new UserError('cancelled; nothing was changed');
  const outputs = new Map([...needed].map(([key, command]) => [key, secretFrom(command)]));
  return convert(({ key }) => outputs.get(key)!);
}

/** The command keeps the terminal, so that it can ask for a passphrase. */
export function secretFrom(
  { key, at, argv: [program = '', ...args], directory: cwd }: SecretCommand,
  timeout = timeoutMsDefault,
): Buffer {
  const { stdout, status, signal, error } = spawnSync(program, args, {
    cwd,
    timeout,
    killSignal: 'SIGKILL',
    maxBuffer: payloadBytesMax.secret,
    stdio: [process.stdin.isTTY ? 'inherit' : 'ignore', 'pipe', 'inherit'],
  });
  const fail = (what: string): never => {
    throw new ComposeError(at, `the command of secret ${key} ${what}. Nothing was changed`);
  };
  const { code } = (error ?? {}) as NodeJS.ErrnoException;
  if (code === 'ETIMEDOUT') fail(`did not finish within ${timeout / 1000} s`);
  if (code === 'ENOBUFS') fail(`printed more than ${payloadBytesMax.secret / 1024} kB`);
  if (error)
    fail(
      code === 'ENOENT'
        ? `needs ${program}, which is not installed. No shell runs the command`
        : `cannot start: ${error.message}`,
    );
  if (status !== 0) fail(signal ? `was ended by ${signal}` : `exited with code ${status}`);
  // Remove the line end after a password. Keys of several lines and binary data must stay as they are.
  const line = isUtf8(stdout) ? /^([^\n\0]*?)\r?\n$/.exec(stdout.toString())?.[1] : undefined;
  const secret = line === undefined ? stdout : Buffer.from(line);
  return secret.length > 0 ? secret : fail('printed nothing');
}
