/** Runs scripts on other machines with the system's ssh, so that its configuration, keys, agent and jump hosts apply. */
import { spawn, spawnSync, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Duplex, PassThrough, type Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { UserError } from './user-error.js';

const connectTimeoutSeconds = 20;
/** Login scripts may print anything. Our script's output starts after this line. */
export const startMarker = '--- enxame output ---\n';
const loginOutputBytesMax = 1024 * 1024;

/** ssh could not log in, so the script did not start. */
export class LoginError extends UserError {}

/** Arguments of ssh for `ssh://USER@HOST:PORT`. */
export function hostOf(url: URL): string[] {
  if (url.password !== '')
    throw new UserError(`${url.host}: an ssh address cannot contain a password. Use an ssh key.`);
  const user = url.username === '' ? '' : `${decodeURIComponent(url.username)}@`;
  const port = url.port === '' ? [] : ['-p', url.port];
  return [...port, '--', `${user}${url.hostname.replace(/^\[|\]$/g, '')}`];
}

/** Runs an `sh` script with `values` as its arguments, and returns its output. Rejects with its error output. */
export async function runRemote(
  host: readonly string[],
  script: string,
  values: readonly string[],
  input?: Buffer | string,
): Promise<Buffer> {
  const { ssh, output, failure } = await startRemote(host, script, values);
  ssh.stdin.end(input);
  const [bytes, error] = await Promise.all([buffer(output), failure]);
  if (error !== undefined) throw error;
  return bytes;
}

/** The input and output of a script as one stream, which fails with the script's error output. */
export async function openRemoteStream(
  host: readonly string[],
  script: string,
  values: readonly string[],
): Promise<Duplex> {
  const { ssh, output, failure } = await startRemote(host, script, values);
  const stream = new Duplex({
    read: () => void output.resume(),
    // Ignore write errors. If the script has exited, its own message says more than EPIPE.
    write: (chunk: Buffer, _encoding, done) => void ssh.stdin.write(chunk, () => done()),
    final: (done) => void ssh.stdin.end(() => done()),
    destroy(error, done) {
      ssh.kill();
      output.resume();
      done(error);
    },
  });
  output.on('data', (chunk: Buffer) => stream.push(chunk) || stream.destroyed || output.pause());
  output.on('end', () => void failure.then((error) => (error ? stream.destroy(error) : stream.push(null))));
  return stream;
}

const noisyLogins = new Set<string>();

/** Whether a login script has printed to standard output. We skip such output, but the docker CLI does not. */
export const hasNoisyLogin = (host: readonly string[]): boolean => noisyLogins.has(host.join(' '));

interface RemoteScript {
  ssh: ChildProcessWithoutNullStreams;
  output: Readable;
  /** Resolves when ssh has exited; undefined if the script succeeded. */
  failure: Promise<UserError | undefined>;
}

const quoted = (word: string): string => `'${word.replaceAll("'", `'\\''`)}'`;

/** Resolves once the script has started. */
async function startRemote(
  host: readonly string[],
  script: string,
  values: readonly string[],
): Promise<RemoteScript> {
  const mark = `echo "${startMarker.trim()}"`;
  const command = ['sh', '-c', `${mark}; ${mark} >&2; ${script}`, 'enxame', ...values].map(quoted).join(' ');
  const ssh = spawn('ssh', [...optionsFor(host), ...host, command]);
  ssh.stdin.on('error', () => undefined);
  const started = once(ssh, 'spawn').catch((error: Error) => {
    throw new UserError(`cannot run ssh: ${error.message}. Install an OpenSSH client.`);
  });
  const exit = new Promise<number | null>((resolve) => ssh.once('close', resolve));
  let errors = '';
  ssh.stderr.setEncoding('utf8').on('data', (text: string) => {
    errors = (errors + text).slice(-loginOutputBytesMax);
  });
  const destination = host.at(-1) ?? '';
  const [start] = await Promise.all([skipLoginOutput(ssh.stdout), started]);
  if ('loginOutput' in start) {
    const code = await exit;
    throw new LoginError(explainLoginFailure(destination, `${start.loginOutput}\n${errors}`, code));
  }
  if (start.isNoisy) noisyLogins.add(host.join(' '));
  const failure = exit.then((code) => {
    const message =
      errors.split(startMarker).at(-1)?.trim() ||
      `a script that Enxame ran on this machine printed no error, but exited with code ${code}`;
    return code === 0 ? undefined : new UserError(`${destination}: ${message}`);
  });
  return { ssh, output: start.output, failure };
}

/** Returns what follows the start marker, or everything that was printed if the marker never comes. */
export function skipLoginOutput(
  source: Readable,
): Promise<{ output: Readable; isNoisy: boolean } | { loginOutput: string }> {
  return new Promise((resolve) => {
    let seen = Buffer.alloc(0);
    const search = (chunk: Buffer): void => {
      seen = Buffer.concat([seen.subarray(-loginOutputBytesMax), chunk]);
      const at = seen.indexOf(startMarker);
      if (at < 0) return;
      const output = new PassThrough();
      output.write(seen.subarray(at + startMarker.length));
      source.off('data', search).pipe(output);
      resolve({ output, isNoisy: at > 0 });
    };
    source.on('data', search).once('close', () => resolve({ loginOutput: seen.toString() }));
  });
}

export function explainLoginFailure(destination: string, output: string, code: number | null): string {
  // On cloud images, cloud-init replaces root's shell with this message.
  const user = /Please login as the user "([^"]+)"/i.exec(output)?.[1];
  if (user !== undefined) {
    const instead = `${user}@${destination.replace(/^.*@/, '')}`;
    return `${destination}: this machine only allows logging in as "${user}". Use ${instead} instead.`;
  }
  const reason = output.trim().replaceAll('\r', '') || `ssh exited with code ${code}`;
  const advice = loginAdvice.find(([pattern]) => pattern.test(reason))?.[1];
  return `cannot log in to ${destination}: ${reason}${advice === undefined ? '' : `\n${advice}`}`;
}

const loginAdvice: readonly [RegExp, string][] = [
  [/timed out|No route to host/i, 'Check that the machine is running and that its firewall allows ssh.'],
  [/Host key verification failed/, 'Log in once with ssh to check and accept its host key.'],
  [/Permission denied/, 'Check the user name, and that your ssh key is authorized on the machine.'],
];

function optionsFor(host: readonly string[]): string[] {
  const options = [
    `ConnectTimeout=${connectTimeoutSeconds}`,
    // Gives up on a machine that has been silent for a minute.
    'ServerAliveInterval=15',
    'ServerAliveCountMax=4',
    // A terminal would corrupt binary input and mix errors into the output.
    'RequestTTY=no',
    // Without a terminal, as in the daily backup, ssh must fail instead of asking for a password.
    ...(process.stdin.isTTY ? [] : ['BatchMode=yes']),
    // OpenSSH for Windows cannot share connections.
    ...(process.platform === 'win32'
      ? []
      : ['ControlMaster=auto', `ControlPath=${controlSocketOf(host)}`, 'ControlPersist=300']),
  ];
  return options.flatMap((option) => ['-o', option]);
}

let controlDirectory: string | undefined;
const connections = new Map<string, { host: readonly string[]; socket: string }>();

/**
 * Returns the socket through which all scripts for a machine share one login. Every login costs time, may prompt, and
 * counts against limits such as `ufw limit ssh`.
 */
function controlSocketOf(host: readonly string[]): string {
  if (controlDirectory === undefined) {
    // Not the user's temporary directory, which on macOS is too long for a socket path.
    controlDirectory = mkdtempSync('/tmp/enxame-ssh-');
    process.once('exit', closeConnections);
    process.once('SIGINT', () => process.exit(130)).once('SIGTERM', () => process.exit(143));
  }
  const key = host.join(' ');
  const connection = connections.get(key) ?? { host, socket: join(controlDirectory, `${connections.size}`) };
  connections.set(key, connection);
  return connection.socket;
}

/** Makes the next script log in again, which a change of the user's groups requires. */
export function disconnect(host: readonly string[]): void {
  const socket = connections.get(host.join(' '))?.socket;
  if (socket === undefined || !existsSync(socket)) return;
  spawnSync('ssh', ['-S', socket, '-O', 'exit', ...host], { stdio: 'ignore', timeout: 10_000 });
  rmSync(socket, { force: true });
}

function closeConnections(): void {
  for (const { host } of connections.values()) disconnect(host);
  if (controlDirectory !== undefined) rmSync(controlDirectory, { recursive: true, force: true });
}
