/** Copies a directory tree through GNU tar, with owners, modes, times, links, ACLs, extended attributes and holes. */
import { execFile, spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import type { Readable, Writable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { gunzipSync, gzipSync } from 'node:zlib';
import { diskFaultIn, EnxameError } from '#libs/model';

const preserve = ['--numeric-owner', '--acls', '--xattrs', '--xattrs-include=*', '--file=-'];
const extract = ['--extract', '--same-owner', '--same-permissions', '--warning=no-timestamp'];
const env = { PATH: process.env['PATH'] ?? '/usr/bin:/bin', LC_ALL: 'C' };

/** Does not end `output`, so that the caller can still report a failure to the reader. */
export async function packTree(directory: string, output: Writable, signal: AbortSignal): Promise<void> {
  const options = ['--create', '--format=posix', '--sparse', '--warning=no-file-ignored'];
  const tar = spawn('tar', [...options, ...preserve, `--directory=${directory}`, '.'], { env });
  tar.stdin.end();
  tar.stdout.pipe(output, { end: false });
  await finished(tar, signal);
}

/** Resolves when the files are on the disk. */
export async function unpackTree(directory: string, input: Readable, signal: AbortSignal): Promise<void> {
  const tar = spawn('tar', [...extract, ...preserve, `--directory=${directory}`], { env });
  // If tar exits early, its own message says why.
  tar.stdin.on('error', () => undefined);
  tar.stdout.resume();
  input.pipe(tar.stdin);
  try {
    await finished(tar, signal);
  } finally {
    // Drain the input, because the sender can read the response only if its request is not blocked.
    input.unpipe(tar.stdin).resume();
  }
  await syncTree(directory);
}

/**
 * Omits `--acls`, which stores user names that may have other IDs on another machine. ACLs are still copied, as
 * extended attributes.
 */
const topOnly = [...preserve.filter((option) => option !== '--acls'), '--no-recursion'];

/** The extended attributes of the directory itself, which restic leaves out. Undefined if it has none. */
export async function readTopAttributes(directory: string, signal: AbortSignal): Promise<string | undefined> {
  const tar = spawn('tar', ['--create', '--format=posix', ...topOnly, `--directory=${directory}`, '.'], {
    env,
  });
  // If tar fails, its own message says why.
  const output = buffer(tar.stdout).catch(() => Buffer.alloc(0));
  const [archive] = await Promise.all([output, finished(tar, signal)]);
  return archive.includes(' SCHILY.xattr.') ? gzipSync(archive).toString('base64') : undefined;
}

/** Call it after the directory has been filled, or the files would inherit its default ACL. */
export async function writeTopAttributes(
  directory: string,
  attributes: string | undefined,
  signal: AbortSignal,
): Promise<void> {
  if (attributes === undefined) return;
  const archive = gunzipSync(Buffer.from(attributes, 'base64'));
  const tar = spawn('tar', [...extract, ...topOnly, `--directory=${directory}`, '.'], { env });
  tar.stdin.on('error', () => undefined).end(archive);
  tar.stdout.resume();
  await finished(tar, signal);
}

export async function syncTree(directory: string): Promise<void> {
  await promisify(execFile)('sync', ['--file-system', directory], { env });
}

export async function diskUsage(directory: string, signal: AbortSignal): Promise<number> {
  const args = ['--summarize', '--block-size=1', directory];
  // Files of a running task come and go, which du reports as an error after printing the sum.
  const { stdout } = await promisify(execFile)('du', args, { env, signal }).catch(
    (error: { stdout?: string }) => ({ stdout: error.stdout ?? '' }),
  );
  return Number.parseInt(stdout, 10) || 0;
}

/**
 * Waits for the program to exit. Any output on stderr counts as a failure, because tar only warns about an extended
 * attribute that it cannot set, and continues on a full disk.
 */
export function finished(tar: ChildProcessWithoutNullStreams, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    let message = '';
    const kill = (): void => {
      tar.kill('SIGKILL');
      tar.stdout.destroy();
    };
    if (signal.aborted) kill();
    signal.addEventListener('abort', kill, { once: true });
    tar.stderr.setEncoding('utf8').on('data', (text: string) => {
      message += text;
      if (message.includes('\n')) kill();
    });
    tar.once('error', reject);
    tar.once('close', (code) => {
      signal.removeEventListener('abort', kill);
      if (code === 0 && message === '') return resolve();
      const [line = ''] = message.split('\n');
      const reason = line.replace(/Wrote only .*/, 'No space left on device');
      reject(
        new EnxameError('internal', reason || 'the copy was interrupted', { fault: diskFaultIn(reason) }),
      );
    });
  });
}
