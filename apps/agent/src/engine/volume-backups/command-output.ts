/** Runs `enxame.backup.command` in a task's container. */
import { EnxameError, formatDuration } from '#libs/model';
import type { ContainerConfig, ContainerRuntime, ExecSession } from '#libs/runtime';
import { Readable } from 'node:stream';

/**
 * Turns pipefail on, or `pg_dump | gzip` would succeed when pg_dump fails. Uses bash if sh lacks it, as older dash
 * does.
 */
const script = `if (set -o pipefail) 2>/dev/null; then set -o pipefail
elif command -v bash >/dev/null; then exec bash -o pipefail -c "$1"; fi
eval "$1"`;
const plainWords = /^[\w./=:,@+ -]+$/;
/**
 * The longest that a command may print nothing. One that waits for a lock or a password would block all later backups.
 */
const silenceMsMax = 3_600_000;
const stderrLengthMax = 1_000;

/** The stream ends only after the command has printed something and exited with code 0, and fails otherwise. */
export async function withCommandOutput<T>(
  runtime: Pick<ContainerRuntime, 'exec'>,
  { id, env, workdir, user }: Pick<ContainerConfig, 'id' | 'env' | 'workdir' | 'user'>,
  command: string,
  read: (output: Readable) => Promise<T>,
): Promise<T> {
  const start = (argv: string[]): Promise<ExecSession> =>
    runtime.exec(id, { argv, env, workdir, user, tty: false, attachStdin: false, privileged: false });
  const session = await start(['/bin/sh', '-c', script, 'sh', command]).catch((error: unknown) => {
    // The image may have no shell, so run the command directly if it uses no shell syntax.
    if (plainWords.test(command)) return start(command.split(/ +/));
    throw error;
  });
  let stderr = '';
  session.stderr
    .setEncoding('utf8')
    .on('data', (text: string) => (stderr = (stderr + text).slice(-stderrLengthMax)));
  const failure = (what: string): EnxameError =>
    new EnxameError('failed-precondition', `the backup command ${what}\n${stderr}`.trim());
  let silence: NodeJS.Timeout | undefined;
  const silent = new Promise<never>((_resolve, reject) => {
    silence = setTimeout(
      () => reject(failure(`printed nothing for ${formatDuration(silenceMsMax)}`)),
      silenceMsMax,
    );
  });
  async function* chunks(): AsyncIterable<Buffer> {
    let isEmpty = true;
    for await (const chunk of session.stdout as AsyncIterable<Buffer>) {
      isEmpty = false;
      silence?.refresh();
      yield chunk;
    }
    const { exitCode } = await session.exited;
    if (exitCode !== 0) throw failure(`exited with code ${exitCode}`);
    if (isEmpty) throw failure('printed nothing. It must write the backup to its standard output');
  }
  try {
    return await Promise.race([read(Readable.from(chunks(), { objectMode: false })), silent]);
  } catch (error) {
    await session.kill('SIGKILL').catch(() => undefined);
    session.stdout.destroy();
    throw error;
  } finally {
    clearTimeout(silence);
  }
}
