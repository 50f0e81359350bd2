/**
 * Routes that read a file from a backup, and that mark a backup to be kept permanently. Only managers may call them.
 */
import type { Route } from '#libs/docker-api';
import {
  describeError,
  EnxameError,
  errorCodeOf,
  invalidArgument,
  nodeVolumes,
  type FileJob,
  type KeepJob,
  type VolumeBackup,
} from '#libs/model';
import {
  backupsIn,
  explainFailedRead,
  keepTag,
  Repository,
  sharingConnections,
  type RepositoryAccess,
} from '#libs/restic';
import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { slowRoute } from '../volumes/slow-route.js';

export function singleBackupRoutes(): Route[] {
  return [
    {
      method: 'POST',
      path: `${nodeVolumes}/:name/backup-file`,
      async handler(request, response) {
        const { repository: access, backupId, path } = (await request.json()) as FileJob<RepositoryAccess>;
        const content = new PassThrough();
        const repository = new Repository(access, { signal: request.signal });
        const dumped = repository.dump(backupId, path, content).catch(async (error: unknown) => {
          throw refusalOfPath(path, error) ?? (await explainFailedRead(repository, error));
        });
        // Wait for the first byte before responding, so that a wrong path gets an error instead of an empty file.
        await Promise.race([dumped, once(content, 'readable')]);
        const output = response.stream(200, {
          'Content-Type': 'application/octet-stream',
          Trailer: 'Failure',
        });
        const sent = pipeline(content, output, { end: false }).then(
          () => true,
          () => false,
        );
        try {
          await dumped;
          if (!(await sent)) return void output.destroy();
        } catch (error) {
          // Send the cause in a trailer. The manager then cuts its client's connection, and records any damage.
          const failure = { error: describeError(error), code: errorCodeOf(error) };
          output.addTrailers({ Failure: encodeURIComponent(JSON.stringify(failure)) });
        }
        output.end();
      },
    },
    slowRoute('POST', '/:name/keep', async (_name, request) => {
      const job = (await request.json()) as KeepJob<RepositoryAccess>;
      return sharingConnections(() => keep(job, request.signal));
    }),
  ];
}

function refusalOfPath(path: string, error: unknown): EnxameError | undefined {
  const message = describeError(error);
  const [, wanted, found] = /should be a (file|dir), but is a "(\w+)"/.exec(message) ?? [];
  if (wanted === 'file')
    return invalidArgument(
      `${path} is ${found === 'symlink' ? 'a symbolic link' : 'a special file'} in the backup. Get its directory instead${found === 'symlink' ? ', or the file that it points to' : ''}`,
    );
  if (wanted === undefined && !message.includes('not found in snapshot')) return undefined;
  const note = found === 'symlink' ? '. Symbolic links are not followed' : '';
  return new EnxameError('not-found', `the backup has no file or directory ${path}${note}`);
}

/**
 * restic rewrites the snapshot, so the result has a new ID. The result is verified, because `restic tag` can exit with
 * 0 without changing anything.
 */
async function keep(
  { repository: access, backup, isKept }: KeepJob<RepositoryAccess>,
  signal: AbortSignal,
): Promise<VolumeBackup> {
  const repository = new Repository(access, { signal });
  await repository.run(['tag', `--${isKept ? 'add' : 'remove'}=${keepTag}`, backup.id]);
  const same = backupsIn(await repository.snapshots()).filter(
    ({ atMs, line }) => atMs === backup.atMs && line === backup.line,
  );
  if (same.length > 0 && same.some((each) => each.isKept) === isKept)
    return same.find((each) => each.isKept) ?? same[0]!;
  throw new EnxameError('failed-precondition', 'the backup target did not store the change');
}
