/**
 * Routes that read a file from a backup, and that mark a backup to be kept permanently. Only managers may call them.
 */
import type { Route } from '#libs/docker-api';
import { EnxameError, nodeVolumes, type FileJob, type KeepJob, type VolumeBackup } from '#libs/model';
import { backupsIn, keepTag, Repository, type RepositoryAccess } from '#libs/restic';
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
        const { repository, backupId, path } = (await request.json()) as FileJob<RepositoryAccess>;
        const content = new PassThrough();
        const dumped = new Repository(repository, { signal: request.signal }).dump(backupId, path, content);
        // Wait for the first byte before responding, so that a wrong path gets an error instead of an empty file.
        await Promise.race([dumped, once(content, 'readable')]).catch((error: unknown) => {
          const isMissing = error instanceof Error && error.message.includes('not found in snapshot');
          throw isMissing
            ? new EnxameError('not-found', `the backup has no file or directory ${path}`)
            : error;
        });
        const output = response.stream(200, { 'Content-Type': 'application/octet-stream' });
        await Promise.all([dumped, pipeline(content, output)]).catch(() => output.destroy());
      },
    },
    slowRoute('POST', '/:name/keep', async (_name, request) =>
      keep((await request.json()) as KeepJob<RepositoryAccess>, request.signal),
    ),
  ];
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
