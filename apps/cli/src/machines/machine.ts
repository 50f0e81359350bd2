/** Runs scripts as root on a machine, over ssh or locally. */
import { execFile } from 'node:child_process';
import { hostOf, runRemote } from '../ssh.js';
import { UserError } from '../user-error.js';
import { askForPassword } from './prompts.js';

export interface Machine {
  /** Address as the user typed it. */
  readonly host: string;
  /** Runs an `sh` script as root with `values` as its arguments. Returns its trimmed output; rejects with its error output. */
  run(script: string, values?: readonly string[], input?: Buffer | string): Promise<string>;
}

/** Runs a script as the user who logs in. */
type Shell = (script: string, values: readonly string[], input?: Buffer | string) => Promise<Buffer>;

interface RootAccess {
  /** Runs `sh` as root. */
  command: string;
  /** Sent ahead of the script's own input. */
  input: string;
}

const outputBytesMax = 64 * 1024 * 1024;
const passwordAttemptsMax = 3;
const accessProbe = `if [ "$(id -u)" = 0 ]; then echo root
elif ! command -v sudo > /dev/null; then echo no-sudo
elif sudo -n true 2> /dev/null; then echo sudo
else echo password; fi`;
/** With -k sudo always reads the password, so it can never end up in the script's input. */
const sudoWithPassword = "sudo -k -S -p '' sh";

const machines = new Map<string, Machine>();
/** Keyed by ssh arguments, so that `ana@m1` and `ssh://ana@m1` prompt for the password only once. */
const accesses = new Map<string, Promise<RootAccess>>();

/** `host` is `localhost`, `root@10.0.1.11`, `ssh://root@host:2222`, or a host from ssh's configuration. */
export function machineAt(host: string): Machine {
  const machine = machines.get(host) ?? createMachine(host);
  machines.set(host, machine);
  return machine;
}

export function sshArgumentsOf(host: string): string[] {
  if (!host.startsWith('ssh://')) return ['--', host];
  if (!URL.canParse(host)) throw new UserError(`"${host}" is not a valid address: use ssh://USER@HOST:PORT`);
  return hostOf(new URL(host));
}

/** `ana@` for `ssh://ana@m1`; empty if the address names no user. */
export const userPrefixOf = (host: string): string => /^(?:ssh:\/\/)?([^@/]+@)/.exec(host)?.[1] ?? '';

/** `m1` for `ssh://ana@m1:2222`. */
export const hostNameOf = (host: string): string => sshArgumentsOf(host).at(-1)!.replace(/^.*@/, '');

function createMachine(host: string): Machine {
  const destination = sshArgumentsOf(host);
  const shell: Shell =
    host === 'localhost'
      ? localShell
      : (script, values, input) => runRemote(destination, script, values, input);
  const key = destination.join(' ');
  return {
    host,
    async run(script, values = [], input = '') {
      if (!accesses.has(key)) accesses.set(key, findRootAccess(host, shell));
      const access = await accesses.get(key)!;
      const allInput = Buffer.concat([Buffer.from(access.input), Buffer.from(input)]);
      const output = await shell(`exec ${access.command} -c "$@"`, [script, 'enxame', ...values], allInput);
      return output.toString().trim();
    },
  };
}

async function findRootAccess(host: string, shell: Shell): Promise<RootAccess> {
  const kind = (await shell(accessProbe, [])).toString().trim();
  if (kind === 'root') return { command: 'sh', input: '' };
  if (kind === 'sudo') return { command: 'sudo -n sh', input: '' };
  if (kind === 'no-sudo')
    throw new UserError(`${host}: the login user is not root, and sudo is not installed. Log in as root.`);
  if (!process.stdin.isTTY) {
    throw new UserError(
      `${host}: sudo needs a password, but stdin is not a terminal. Run this command in a terminal, log in as root, or allow sudo without a password (NOPASSWD in sudoers).`,
    );
  }
  for (let attempt = 1; ; attempt++) {
    const input = `${await askForPassword(`sudo password for ${host}: `)}\n`;
    try {
      await shell(`exec ${sudoWithPassword} -c true`, [], input);
      return { command: sudoWithPassword, input };
    } catch (error) {
      if (attempt === passwordAttemptsMax || !(error instanceof UserError)) throw error;
      console.error(error.message.split('\n')[0]);
    }
  }
}

const localShell: Shell = (script, values, input) =>
  new Promise((resolve, reject) => {
    const options = { maxBuffer: outputBytesMax, encoding: 'buffer' } as const;
    const child = execFile('sh', ['-c', script, 'enxame', ...values], options, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout);
      const message =
        stderr.toString().trim() ||
        `a script that Enxame ran on this machine printed no error, but exited with code ${error.code}`;
      reject(new UserError(`localhost: ${message}`));
    });
    child.stdin?.on('error', () => undefined);
    child.stdin?.end(input);
  });

/** Calls the API of the machine's node. Works with every version of Enxame, and without the docker CLI. */
export async function callNode<T>(
  machine: Machine,
  method: 'GET' | 'POST' | 'DELETE',
  path: string,
  body?: unknown,
): Promise<T> {
  const answer = await machine.run(
    'enxame engine "$1" "$2"',
    [method, path],
    body === undefined ? '' : JSON.stringify(body),
  );
  return (answer === '' ? undefined : JSON.parse(answer)) as T;
}
