/** The ssh connection of an SFTP target. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { execFile, spawn } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import {
  closeSync,
  existsSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { failureOf, ResticError } from './restic-error.js';
import { sftpServerOf, type Target } from './target.js';

const loginWaitMs = 40_000;

/** Calls `use` with options for ssh. The files that they name are in memory and already deleted, so not even kill -9 leaves a key behind. */
export async function withSshOptions<T>(
  { privateKey, knownHosts = '' }: NonNullable<Target['ssh']>,
  use: (options: string[], knownHostsFile: string) => Promise<T>,
): Promise<T> {
  const descriptors: number[] = [];
  const fileOf = (content: string): string => {
    const path = `/dev/shm/enxame-${randomUUID()}`;
    const descriptor = openSync(path, 'wx', 0o600);
    descriptors.push(descriptor);
    unlinkSync(path);
    writeFileSync(descriptor, content);
    return `/proc/${process.pid}/fd/${descriptor}`;
  };
  try {
    const knownHostsFile = fileOf(knownHosts);
    const settings = [
      'BatchMode=yes',
      'ConnectTimeout=20',
      'ServerAliveInterval=15',
      'ControlPath=none',
      'StrictHostKeyChecking=yes',
      'UpdateHostKeys=no',
      'GlobalKnownHostsFile=none',
      `UserKnownHostsFile=${knownHostsFile}`,
    ].map((setting) => `-o${setting}`);
    const identity =
      privateKey === undefined ? [] : ['-Fnone', '-oIdentitiesOnly=yes', `-i${fileOf(privateKey)}`];
    return await use([...settings, ...identity], knownHostsFile);
  } finally {
    for (const descriptor of descriptors) closeSync(descriptor);
  }
}

function serverArguments(address: string): string[] {
  const { user, host = '', port } = sftpServerOf(address) ?? {};
  return [...(user ? ['-l', user] : []), ...(port ? ['-p', port] : []), '--', host.replace(/[[\]]/g, '')];
}

interface Job {
  /** By address: the options with which ssh uses the open connection. */
  connections: Map<string, Promise<string[]>>;
  ended: AbortController;
}

const currentJob = new AsyncLocalStorage<Job>();

/** All runs of restic inside `work` use one SSH connection. Servers and firewalls limit logins: ufw refuses the sixth in 30 s. */
export async function sharingConnections<T>(work: () => Promise<T>): Promise<T> {
  const job: Job = { connections: new Map(), ended: new AbortController() };
  try {
    return await currentJob.run(job, work);
  } finally {
    job.ended.abort();
  }
}

type RecentJob = Job & { users: number; timer?: NodeJS.Timeout };

/**
 * Like `sharingConnections`, for requests that follow each other, such as a backup and the listings before it. A
 * connection stays open for `idleMs`, and serves only requests with the same credentials.
 */
export class RecentConnections {
  readonly #jobs = new Map<string, RecentJob>();

  constructor(readonly idleMs: number) {}

  /** No later request joins a transfer's connection while the transfer lasts, because it would wait behind the data. */
  async use<T>(target: Target, work: () => Promise<T>, { isTransfer = false } = {}): Promise<T> {
    const key = JSON.stringify(target);
    const job: RecentJob = this.#jobs.get(key) ?? {
      connections: new Map(),
      ended: new AbortController(),
      users: 0,
    };
    const retire = (): void => void (this.#jobs.get(key) === job && this.#jobs.delete(key));
    if (isTransfer) retire();
    else this.#jobs.set(key, job);
    clearTimeout(job.timer);
    job.users++;
    try {
      const result = await currentJob.run(job, work);
      if (isTransfer && !this.#jobs.has(key)) this.#jobs.set(key, job);
      return result;
    } catch (error) {
      // The connection may hang, so the next request gets a new one.
      retire();
      throw error;
    } finally {
      if (--job.users === 0)
        job.timer = setTimeout(() => {
          retire();
          job.ended.abort();
        }, this.idleMs).unref();
    }
  }
}

/**
 * Returns the ssh options for using the job's shared connection. If that could not be opened, ssh opens its own
 * connection, and reports any error itself. One that has ended is opened again.
 */
export function sharedConnectionTo(target: Target): Promise<string[]> {
  const job = currentJob.getStore();
  if (job === undefined || job.ended.signal.aborted) return Promise.resolve([]);
  if (!job.connections.has(target.address))
    job.connections.set(
      target.address,
      openConnection(target, job.ended.signal, () => job.connections.delete(target.address)),
    );
  return job.connections.get(target.address)!;
}

function openConnection(
  { address, ssh = {} }: Target,
  signal: AbortSignal,
  onLost: () => void,
): Promise<string[]> {
  return withSshOptions(ssh, async (options) => {
    const directory = mkdtempSync('/dev/shm/enxame-ssh-');
    const socket = `-oControlPath=${directory}/socket`;
    const flags = ['-N', '-oControlMaster=yes', '-oControlPersist=no', socket, ...options];
    const master = spawn('setpriv', ['--pdeathsig', 'KILL', 'ssh', ...flags, ...serverArguments(address)], {
      env: { PATH: process.env.PATH },
      stdio: 'ignore',
      signal,
    });
    let hasEnded = false;
    const end = (): void => {
      hasEnded = true;
      rmSync(directory, { recursive: true, force: true });
    };
    master.on('error', end).on('exit', end);
    const untilMs = performance.now() + loginWaitMs;
    // ssh creates the socket once it has logged in.
    while (!existsSync(`${directory}/socket`) && performance.now() < untilMs) {
      if (hasEnded) return [];
      await sleep(20);
    }
    master.on('exit', onLost);
    return ['-oControlMaster=no', socket];
  });
}

/** Logs in to an SFTP target and records its host key, unless the user gave one. Later connections accept no other key. */
export async function withHostKey(target: Target): Promise<Target> {
  const { ssh } = target;
  if (ssh === undefined || ssh.knownHosts !== undefined) return target;
  return {
    ...target,
    ssh: { ...ssh, knownHosts: await logIn(target, ['-oStrictHostKeyChecking=accept-new']) },
  };
}

/** Logs in and returns the resulting known_hosts content. Throws ssh's error on failure. */
export async function logIn(
  { address, ssh = {} }: Target,
  overrides: readonly string[] = [],
): Promise<string> {
  const server = ['-s', ...serverArguments(address), 'sftp'];
  return withSshOptions(ssh, async (options, knownHostsFile) => {
    // For each setting, ssh uses the first value.
    const login = promisify(execFile)('ssh', [...overrides, ...options, ...server], {
      timeout: loginWaitMs,
      env: { PATH: process.env.PATH },
    });
    login.child.stdin?.end();
    await login.catch(({ code, stderr = '' }: { code?: unknown; stderr?: string }) => {
      if (code === 'ENOENT')
        throw new ResticError(
          'unreachable',
          address,
          'ssh is not installed. Install openssh-client on every node',
        );
      // Only 255 is ssh's own failure. Some servers end an empty SFTP session with another code.
      if (code === 255 || typeof code !== 'number') throw failureOf(address, 255, stderr);
    });
    return readFileSync(knownHostsFile, 'utf8');
  });
}

/** As `ssh-keygen -l` prints it. */
export function hostKeyFingerprint({ ssh }: Target): string | undefined {
  const key = / (AAAA\S+)/.exec(ssh?.knownHosts ?? '')?.[1];
  return key && `SHA256:${createHash('sha256').update(key, 'base64').digest('base64').replace(/=+$/, '')}`;
}
