/** One run of restic. */
import { findRestic } from '#libs/configuration';
import { outsideVariables } from '#libs/http';
import { EnxameError } from '#libs/model';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { stat } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { finished, pipeline } from 'node:stream/promises';
import { failureOf, ResticError, resticFailureOf } from './restic-error.js';
import { watchSilence } from './silence.js';
import { logIn, sharedConnectionTo, withSshOptions } from './ssh.js';
import { variablesOf, type Target } from './target.js';

/** Everything that a node needs to use one repository. It is plain JSON and contains secrets. */
export interface RepositoryAccess {
  target: Target;
  /** The repository's path below the target. */
  name: string;
  password: string;
  /**
   * A file that must exist in a directory target. If a node cannot see it, the directory is not mounted there, and the
   * node would back up to its own disk.
   */
  marker?: string;
}

export interface ResticOptions {
  /** Kills restic. The call then throws the signal's reason. */
  signal?: AbortSignal | undefined;
  /** Where restic keeps a copy of the repository's index. The default is no cache. */
  cacheDirectory?: string | undefined;
  /** Overrides the time for which the target may stay silent. */
  silenceMs?: number;
  /** Called for each process that transfers data. */
  lowerWeight?: (pid: number) => void;
}

export interface RunOptions extends ResticOptions {
  cwd?: string;
  /** A directory that restic fills with files from the repository. See `confinedTo`. */
  restoresInto?: string;
  /** If this stream fails, restic is killed before it sees the end, so it stores no snapshot. */
  stdin?: Readable;
  /** `stdout` and `onLine` receive restic's output, which is then not returned. */
  stdout?: Writable;
  onLine?(line: string): void;
  /** Receives what restic printed as warnings, if it exits with 0. */
  onWarnings?(text: string): void;
  /** Receives all of restic's error output, in pieces. */
  onStderr?(chunk: string): void;
}

/**
 * These commands run at low priority, because they read or rewrite whole volumes while services run. A restore is not
 * among them, because a user is waiting for it.
 */
const backgroundCommands = ['backup', 'prune', 'check', 'repair'];
/** Only these commands get restic's full 15 minutes of retries, which are worth it only in the middle of a transfer. */
const transferCommands = [...backgroundCommands, 'restore', 'dump'];
const limits = {
  transfer: { silenceMs: 180_000, retries: Infinity },
  other: { silenceMs: 30_000, retries: 3 },
};
const lastingFailures = ['full', 'denied', 'no-repository'];
const stderrLengthMax = 16_384;

/** `args` begins with restic's command. Only exit code 0 is success. */
export async function runRestic(
  access: RepositoryAccess,
  args: readonly string[],
  options: RunOptions,
): Promise<string> {
  const { target, marker } = access;
  // If stdin fails before restic has started, `finished` reports the error later.
  options.stdin?.on('error', () => undefined);
  try {
    if (marker !== undefined && !(await stat(marker).catch(() => undefined)))
      throw new ResticError(
        'unreachable',
        target.address,
        `this node does not have ${marker}. Mount the same directory on every node`,
      );
    if (target.ssh === undefined) return await run(access, args, [], options);
    const shared = await sharedConnectionTo(target);
    return await withSshOptions(target.ssh, (ssh) =>
      run(access, args, ['-o', `sftp.args=${[...shared, ...ssh].join(' ')}`], options),
    );
  } catch (error) {
    options.stdin?.destroy();
    // Log in with ssh to get its error message, because restic often exits before it has passed that message on.
    if (target.ssh !== undefined && resticFailureOf(error) === 'failed')
      await logIn(target, await sharedConnectionTo(target));
    throw error;
  }
}

async function run(
  access: RepositoryAccess,
  args: readonly string[],
  flags: string[],
  options: RunOptions,
): Promise<string> {
  const { signal, stdin, cwd, cacheDirectory, restoresInto } = options;
  const location = `${access.target.address}/${access.name}`;
  const isBackground = backgroundCommands.includes(args[0] ?? '');
  const limit = transferCommands.includes(args[0] ?? '') ? limits.transfer : limits.other;
  const { silenceMs = limit.silenceMs } = options;
  const env = {
    ...variablesOf(access.target),
    ...outsideVariables(),
    PATH: process.env.PATH,
    TZ: 'UTC',
    RESTIC_REPOSITORY: location,
    RESTIC_PASSWORD: access.password,
    ...(options.onLine && { RESTIC_PROGRESS_FPS: '1' }),
    ...(isBackground && { GOMAXPROCS: String(Math.ceil(availableParallelism() / 2)) }),
  };
  const cache = cacheDirectory === undefined ? ['--no-cache'] : ['--cache-dir', cacheDirectory];
  // Removes the caches of repositories that have not been used for 30 days. Other commands' output must stay pure JSON.
  if (cacheDirectory !== undefined && args[0] === 'prune') cache.push('--cleanup-cache');
  signal?.throwIfAborted();
  const child = spawn(
    'setpriv',
    [
      '--pdeathsig',
      'KILL',
      ...(restoresInto ? confinedTo(restoresInto) : []),
      ...commandOf(isBackground),
      ...cache,
      ...flags,
      ...args,
    ],
    { cwd, env },
  );
  await once(child, 'spawn');
  if (limit === limits.transfer) options.lowerWeight?.(child.pid!);

  let stderr = '';
  let stop: (reason: unknown) => void;
  const stopped = new Promise<never>((_resolve, reject) => (stop = reject));
  const onAbort = (): void => stop(signal?.reason);
  signal?.addEventListener('abort', onAbort);
  if (signal?.aborted) onAbort();
  child.stderr.setEncoding('utf8').on('data', (chunk: string) => {
    options.onStderr?.(chunk);
    stderr = (stderr + chunk).slice(-stderrLengthMax);
    const retries = stderr.split('retrying after').length - 1;
    if (retries === 0) return;
    const failure = failureOf(location, 1, stderr);
    if (retries >= limit.retries || lastingFailures.includes(failure.kind)) stop(failure);
  });
  // If restic stops reading, its exit code says why.
  child.stdin.on('error', () => undefined);
  if (stdin === undefined) child.stdin.end();
  else {
    stdin.pipe(child.stdin, { end: false });
    finished(stdin, { writable: false }).then(
      () => child.stdin.end(),
      (error: unknown) => stop(error),
    );
  }
  const waitsForCaller = (): boolean =>
    (!child.stdin.writableEnded && !child.stdin.writableNeedDrain) ||
    options.stdout?.writableNeedDrain === true;
  const endWatch = watchSilence(child.pid!, silenceMs, waitsForCaller, () =>
    stop(
      failureOf(location, 1, stderr, {
        otherwise: new ResticError('unreachable', location, `no answer within ${silenceMs / 1000} s`),
      }),
    ),
  );
  const closed = once(child, 'close');
  try {
    const [output] = await Promise.race([Promise.all([readOutput(child.stdout, options), closed]), stopped]);
    if (child.signalCode !== null) throw new ResticError('killed', location, child.signalCode);
    if (child.exitCode !== 0) throw failureOf(location, child.exitCode, stderr, { command: args[0] });
    options.onWarnings?.(stderr);
    return output;
  } finally {
    endWatch();
    signal?.removeEventListener('abort', onAbort);
    // Wait for restic to exit, because the caller may delete its files next. The wait is limited, because a dead
    // network mount can delay even SIGKILL.
    if (child.kill('SIGKILL'))
      await once(child, 'exit', { signal: AbortSignal.timeout(5_000) }).catch(() => undefined);
    child.stdout.destroy();
  }
}

/**
 * Returns the command line that starts restic. Each wrapper execs the next program, so there is only one process.
 * `choom` keeps restic from inheriting the agent's protection from the OOM killer.
 */
function commandOf(isBackground: boolean): string[] {
  const program = findRestic();
  if (program === undefined)
    throw new EnxameError(
      'failed-precondition',
      'restic is missing from this installation of Enxame. Install the package again, or in a clone run: npm run setup',
    );
  const priority = isBackground ? ['nice', '-n10', 'ionice', '--ignore', '-c2', '-n7'] : [];
  return ['choom', '-n', '500', '--', ...priority, program];
}

/**
 * Returns a wrapper whose program can create links and devices in the directory, but cannot follow or open them. A worker
 * can forge its volumes' backups, and restic before 0.20 would write through such a backup's links, as root.
 */
export function confinedTo(directory: string): string[] {
  const script = 'mount -n --bind -o nosymfollow,nodev "$0" "$0" && exec "$@"';
  return ['unshare', '--mount', '--propagation', 'slave', 'sh', '-c', script, directory];
}

async function readOutput(output: Readable, { stdout, onLine }: RunOptions): Promise<string> {
  if (stdout !== undefined) await pipeline(output, stdout, { end: false });
  else if (onLine !== undefined) for await (const line of createInterface(output)) onLine(line);
  else return text(output);
  return '';
}
