/**
 * Checks users' paths with a time limit, so that a hanging network share cannot block the process or its file calls.
 */
import { EnxameError } from '#libs/model';
import { execFile } from 'node:child_process';
import { lstat, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { isMissing } from './disk-error.js';

type Kind = 'directory' | 'file' | 'missing' | 'unreadable' | 'silent';

/** File systems that wait for a server or a program, perhaps for ever. */
const shareTypes =
  /^(nfs\d*$|cifs|smb|ceph|gfs2|ocfs2|lustre|gpfs|beegfs|glusterfs|9p|virtiofs|autofs|fuse(\.|blk|$))/;
const waitMsMin = 200;
/** Enough for an automount, or for a disk that must spin up. */
const answerMs = 20_000;

/** Checks in progress, by path. Callers share one, so that checks of a hanging path do not pile up. */
const pending = new Map<string, { answer: Promise<Kind>; sinceMs: number }>();

export async function kindOf(path: string, waitMs = answerMs): Promise<Kind> {
  const asking = pending.get(path) ?? {
    answer: ask(path).finally(() => pending.delete(path)),
    sinceMs: performance.now(),
  };
  pending.set(path, asking);
  return within(Math.max(waitMsMin, asking.sinceMs + waitMs - performance.now()), asking.answer);
}

/** Throws if the path hangs, but not if it is missing or unreadable. Call it before other file calls on the path. */
export async function requireAnswer(path: string, waitMs?: number): Promise<Kind> {
  const kind = await kindOf(path, waitMs);
  if (kind === 'silent')
    throw new EnxameError('unavailable', `the disk or network share at ${path} does not answer`);
  return kind;
}

/**
 * Runs the `stat` program for a path that may be on a share, because a hanging call would occupy one of Node.js's few
 * threads and keep the process from exiting.
 */
async function ask(path: string): Promise<Kind> {
  if (await mayBeOnShare(path))
    return new Promise((resolve, reject) => {
      const child = execFile(
        'stat',
        ['-Lc%F', '--', path],
        { env: { ...process.env, LC_ALL: 'C' } },
        (error, type, message) => {
          if (error === null) resolve(type.trim() === 'directory' ? 'directory' : 'file');
          // Only exit code 1 is about the path. Anything else means that `stat` could not run.
          else if (error.code !== 1) reject(error);
          else resolve(message.includes('No such file') ? 'missing' : 'unreadable');
        },
      );
      for (const handle of [child, child.stdin, child.stdout, child.stderr])
        (handle as { unref(): void } | null)?.unref();
    });
  return stat(path).then(
    (found) => (found.isDirectory() ? 'directory' : 'file'),
    (error: unknown) => (isMissing(error) ? 'missing' : 'unreadable'),
  );
}

/** Decides without accessing any share. A symbolic link counts as a share, because it may lead to one. */
async function mayBeOnShare(path: string): Promise<boolean> {
  const shares = (await readFile('/proc/self/mounts', 'utf8')).split('\n').flatMap((line) => {
    const [, target = '', type = ''] = line.split(' ');
    return shareTypes.test(type) && !target.startsWith('/proc/') ? target.replaceAll('\\040', ' ') : [];
  });
  if (shares.length === 0) return false;
  let prefix = '/';
  for (const name of path.split('/')) {
    prefix = join(prefix, name);
    if (shares.includes(prefix) || (await lstat(prefix).catch(() => undefined))?.isSymbolicLink())
      return true;
  }
  return false;
}

function within(ms: number, answer: Promise<Kind>): Promise<Kind> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(resolve, ms, 'silent');
    void answer.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
