/** The ssh connection of an SFTP target. */
import { execFile } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import { closeSync, openSync, readFileSync, unlinkSync, writeFileSync } from 'node:fs';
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

/** Logs in to an SFTP target and records its host key, unless the user gave one. Later connections accept no other key. */
export async function withHostKey(target: Target): Promise<Target> {
  const { ssh } = target;
  if (ssh === undefined || ssh.knownHosts !== undefined) return target;
  return {
    ...target,
    ssh: { ...ssh, knownHosts: await logIn(target, ['-oStrictHostKeyChecking=accept-new']) },
  };
}

/** Returns the known hosts afterwards, or throws ssh's reason. */
export async function logIn(
  { address, ssh = {} }: Target,
  overrides: readonly string[] = [],
): Promise<string> {
  const { user, host = '', port } = sftpServerOf(address) ?? {};
  const server = [
    ...(user ? ['-l', user] : []),
    ...(port ? ['-p', port] : []),
    '-s',
    '--',
    host.replace(/[[\]]/g, ''),
    'sftp',
  ];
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
