import { spawn } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { EnxameError, type FaultDomains } from '#libs/model';

const pollMs = 5;
/** The launcher's exit code when another process holds its lock. */
const lockedExitCode = 75;
const lockedRetryMs = 100;

/**
 * Starts a launcher that outlives this process, and connects to it. If two agents do so at once, the launcher's lock
 * lets only one launcher run, and both connect to it. An exiting launcher can still hold the lock after it has closed
 * its socket, so a start that finds the lock taken is retried.
 */
export async function startLauncher<C>(
  options: LauncherClientOptions,
  build: string,
  deadlineMs: number,
  tryConnect: () => Promise<C | undefined>,
): Promise<C> {
  await mkdir(dirname(options.socketPath), { recursive: true, mode: 0o700 });
  let attempt = spawnLauncher(options, build);
  for (;;) {
    const connection = await tryConnect();
    if (connection !== undefined) return connection;
    const { failure, isLocked } = attempt;
    if ((failure !== undefined && !isLocked) || Date.now() > deadlineMs) {
      throw new EnxameError(
        'unavailable',
        `cannot start ${options.binaryPath}: ${failure ?? 'it does not answer'}; see ${options.output === undefined ? options.logPath : 'the journal'}`,
      );
    }
    if (isLocked) attempt = spawnLauncher(options, build);
    await delay(isLocked ? lockedRetryMs : pollMs);
  }
}

/** Filled in when the process exits. */
interface Attempt {
  failure?: string;
  isLocked?: boolean;
}

function spawnLauncher(options: LauncherClientOptions, build: string): Attempt {
  const attempt: Attempt = {};
  const log = options.output ?? openSync(options.logPath, 'a', 0o600);
  try {
    const [command = options.binaryPath, ...args] = [
      ...(options.commandPrefix ?? []),
      options.binaryPath,
      options.socketPath,
      build,
      ...(options.homes?.() ?? []),
    ];
    const child = spawn(command, args, { detached: true, cwd: '/', stdio: ['ignore', log, log], env: {} });
    child.on('error', (error) => {
      attempt.failure = error.message;
    });
    child.on('exit', (code, signal) => {
      attempt.isLocked = code === lockedExitCode;
      attempt.failure = attempt.isLocked
        ? `another process holds ${options.socketPath}.lock`
        : `it exited with ${signal ?? `code ${code}`}`;
    });
    child.unref();
  } finally {
    if (options.output === undefined) closeSync(log);
  }
  return attempt;
}

export interface LauncherClientOptions {
  /** The C program. */
  binaryPath: string;
  /** Unix socket of this node's launcher, 107 bytes at most. */
  socketPath: string;
  /** Log of the launcher itself, which writes only when something is wrong. */
  logPath: string;
  /** Descriptor for its output instead of the file: systemd's journal. */
  output?: number;
  /** Wraps the command line that starts the launcher, e.g. `['nsenter', '--net=/run/netns/NAME']`. */
  commandPrefix?: readonly string[];
  /** Called when the launcher is killed because it hangs. */
  hung?: (() => void) | undefined;
  /** v1 cgroups for the launcher. Its children inherit them unless they join others. */
  homes?(): readonly string[];
  /**
   * Used to open the shared connection outside any fault domain, so that it does not belong to the first container that
   * needs it.
   */
  faults?: Pick<FaultDomains, 'outside'>;
}
