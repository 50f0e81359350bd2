/**
 * Restores backups into new directories: next to the volume for a restore, or in scratch space for a drill. Neither
 * touches the volume.
 */
import { parseReference, TreeMirror, type ImageStore } from '#libs/images';
import {
  chooseVolumeBackup,
  EnxameError,
  errorCodeOf,
  type DrillJob,
  type DrillResult,
  type RestoreJob,
  type StagedRestore,
  type VolumeBackup,
} from '#libs/model';
import {
  backupsIn,
  explainFailedRead,
  readAll,
  Repository,
  ResticError,
  type RepositoryAccess,
} from '#libs/restic';
import type { VolumeStore } from '#libs/runtime';
import { chmod, chown } from 'node:fs/promises';
import type { Drills } from '../../tasks/drills.js';
import { requireSpace } from '../volumes/disk-space.js';
import { writeTopAttributes } from '../volumes/tree-archive.js';
import type { VolumeStaging } from '../volumes/volume-staging.js';

export interface RestoreDependencies {
  /** Lowers a process's priority. Used only for drills, because a user is waiting for a real restore. */
  lowerWeight: (pid: number) => void;
  volumes: Pick<VolumeStore, 'get'>;
  staging: Pick<VolumeStaging, 'fill' | 'discard'>;
  drills: Pick<Drills, 'run'>;
  images: Pick<ImageStore, 'find'>;
}

interface Chosen {
  name: string;
  repository: Repository;
  backup: VolumeBackup;
}

export async function stageRestore(
  { volumes, staging }: RestoreDependencies,
  name: string,
  job: RestoreJob<RepositoryAccess>,
  signal: AbortSignal,
): Promise<StagedRestore> {
  const repository = new Repository(job.repository, { signal });
  const backup = backupsIn(await repository.snapshots()).find(({ id }) => id === job.backupId);
  if (backup === undefined) throw new EnxameError('not-found', 'the chosen backup no longer exists');
  const digest = await staging.fill(name, async (directory) => {
    await restoreInto(directory, { name, repository, backup }, signal);
    if (job.mustBeNew && volumes.get(name) !== undefined)
      throw new EnxameError('conflict', `volume ${name} already exists`);
  });
  // A copy under a new name gets no labels, because they would make it look like the project's own volume.
  return { digest, labels: job.mustBeNew ? {} : backup.labels };
}

export async function drill(
  deps: RestoreDependencies,
  job: DrillJob<RepositoryAccess>,
  signal: AbortSignal,
): Promise<DrillResult> {
  const { volumes, writer } = job;
  const chosen: Chosen[] = [];
  for (const { name, repository: access } of volumes) {
    const repository = new Repository(access, { signal, lowerWeight: deps.lowerWeight });
    const { backup } = chooseVolumeBackup(name, backupsIn(await repository.snapshots()), { writer });
    chosen.push({ name, repository, backup });
  }
  try {
    return await tryOut(deps, job, chosen, signal);
  } catch (error) {
    // If the disk is full, only read the backups. A full disk says nothing about them, and a failed drill would stop
    // the removal of old backups.
    const isFull = error instanceof ResticError && error.kind === 'full';
    if (!isFull && errorCodeOf(error) !== 'resource-exhausted') throw error;
    for (const { repository, backup } of chosen) await readAll(repository, backup.id);
    return {
      result: 'restored',
      wasOnlyRead: true,
      detail:
        'the disk has no room for a copy. To test a restore, use "enxame volume restore --as NAME --node NODE"',
    };
  }
}

/** Restores the backups to scratch space, and starts the service's image on them if its health check can judge them. */
async function tryOut(
  { drills, images, staging }: RestoreDependencies,
  { volumes, revision, isJob, payloads }: DrillJob<RepositoryAccess>,
  chosen: readonly Chosen[],
  signal: AbortSignal,
): Promise<DrillResult> {
  const spec = revision?.taskTemplate.ContainerSpec;
  const isOutput = chosen.some(({ backup }) => backup.kind === 'command');
  if (revision === undefined || spec === undefined || isOutput || isJob) {
    for (const each of chosen) {
      const scratch = `drill-${each.backup.id}`;
      await staging.fill(scratch, (directory) => restoreInto(directory, each, signal));
      await staging.discard(scratch);
    }
    if (isOutput) return { result: 'restored', detail: "the backup is a command's output" };
    return {
      result: 'restored',
      detail: isJob
        ? 'the service is a job'
        : 'no service mounts the volume, or its backup command leaves the volume out',
    };
  }
  const { serviceName, registryAuth, taskTemplate } = revision;
  const { id, reference = spec.Image } =
    chosen.find(({ backup }) => backup.service === serviceName)?.backup.image ?? {};
  const ended = await drills.run(
    {
      // Prefer the image ID, because the tag may have moved to a version that cannot read these files.
      spec: { ...spec, Image: id !== undefined && images.find(id) !== undefined ? id : reference },
      serviceName,
      memoryBytes: taskTemplate.Resources?.Limits?.MemoryBytes,
      registryAuth:
        parseReference(reference).domain === parseReference(spec.Image).domain ? registryAuth : undefined,
      payload: (kind, payloadId) => payloads.find((each) => each.kind === kind && each.id === payloadId),
      volumes: volumes.map(({ name, target }) => ({ name, target })),
      signal,
    },
    async (directoryOf) => {
      for (const each of chosen) await restoreInto(directoryOf(each.name), each, signal);
    },
  );
  return ended.outcome === 'healthy' ? { result: 'healthy' } : { result: 'restored', detail: ended.reason };
}

/**
 * restic verifies the contents. The file count is checked too, because a database image would initialize an empty
 * directory and then look healthy.
 */
async function restoreInto(
  directory: string,
  { name, repository, backup }: Chosen,
  signal: AbortSignal,
): Promise<void> {
  await requireSpace(directory, backup.diskBytes, `restore volume ${name}`);
  if (!backup.isEmpty)
    await repository.restore(backup.id, directory).catch(async (error: unknown) => {
      throw await explainFailedRead(repository, error);
    });
  const { files, bytes } = await TreeMirror.measure(directory, signal);
  if (files !== backup.files || bytes !== backup.sizeBytes)
    throw new EnxameError(
      'data-damaged',
      `the backup of volume ${name} should have ${backup.files} files with ${backup.sizeBytes} bytes, but ${files} files with ${bytes} bytes were restored`,
    );
  if (backup.root === undefined) return;
  await chown(directory, backup.root.uid, backup.root.gid);
  await chmod(directory, backup.root.mode);
  await writeTopAttributes(directory, backup.root.attributes, signal);
}
