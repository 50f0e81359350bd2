/** Backs up volumes of this node, each to its own repository. */
import { describeError, dumpFileName, EnxameError, type BackupJob, type BackupResult } from '#libs/model';
import { Repository, ResticError, type RepositoryAccess } from '#libs/restic';
import { containerIdOf } from '#libs/rpc';
import type { ContainerRuntime, ContainerState, LocalVolume, VolumeStore } from '#libs/runtime';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import type { Snapshots } from '../volumes/snapshots.js';
import { readTopAttributes } from '../volumes/tree-archive.js';
import { measureTree } from '../volumes/volume-tree.js';
import { backupsIn, incompleteTag, tagsOf, type Manifest } from './backup-tags.js';
import { withCommandOutput } from './command-output.js';
import { whyNotNext } from './succession.js';
import { expiredBackups } from './retention.js';

export interface BackupDependencies {
  volumes: Pick<VolumeStore, 'get'>;
  runtime: Pick<ContainerRuntime, 'get' | 'exec'>;
  snapshots: Pick<Snapshots, 'withSnapshot'>;
  stateDir: string;
  lowerWeight: (pid: number) => void;
  nowMs(): number;
}

type Job = BackupJob<RepositoryAccess>;
type Source = Omit<Job['volumes'][number], 'repository'> & { repository: Repository; volume: LocalVolume };
type Upload = { source: Source; id: string } & Omit<Manifest, 'isManual' | 'labels' | 'service' | 'image'>;

const refusal = (message: string): EnxameError => new EnxameError('failed-precondition', message);

export async function backUp(
  deps: BackupDependencies,
  job: Job,
  signal: AbortSignal,
): Promise<BackupResult[]> {
  const cacheDirectory = join(deps.stateDir, 'backup-cache');
  const sources = job.volumes.map((each) => ({
    ...each,
    volume: currentVolume(deps, each.name),
    repository: new Repository(each.repository, { signal, cacheDirectory, lowerWeight: deps.lowerWeight }),
  }));
  // This comes first, so that a dead target or a wrong key never pauses the service.
  for (const source of sources) await prepare(source, job);
  const container = job.taskId && deps.runtime.get(containerIdOf(job.taskId));
  let uploads: Upload[];
  try {
    uploads =
      job.command === undefined
        ? await uploadFiles(deps, sources, job, signal)
        : [await uploadOutput(deps, sources[0]!, container, job.command)];
  } catch (error) {
    // The daily prune follows only a good backup, so a failed upload would keep the target full for every volume.
    if (error instanceof ResticError && error.kind === 'full')
      for (const { repository } of sources) await repository.makeRoom().catch(() => undefined);
    throw error;
  }
  const { isManual, service } = job;
  const wanted = job.image === undefined ? undefined : { reference: job.image };
  for (const { source, id, ...facts } of uploads) {
    const { labels, notes, createdAtMs: volumeCreatedAtMs } = source.volume;
    const image = container?.config.image ?? notes?.images?.[service ?? ''] ?? wanted;
    const tags = tagsOf({ ...facts, isManual, labels, volumeCreatedAtMs, service, image });
    await source.repository.run(['tag', `--set=${tags.join()}`, id]);
  }
  const results: BackupResult[] = [];
  for (const upload of uploads) results.push(await confirmAndCleanUp(upload));
  return results;
}

function currentVolume({ volumes }: BackupDependencies, name: string): LocalVolume {
  const volume = volumes.get(name);
  if (volume === undefined)
    throw new EnxameError(
      'not-found',
      `volume ${name} is missing. Restore it, or give it up with "enxame volume forget ${name}"`,
    );
  const movedTo = volume.notes?.movedTo;
  if (movedTo !== undefined)
    throw refusal(`volume ${name} was moved to ${movedTo}, and this is only the old copy`);
  return volume;
}

async function prepare({ volume, repository, mayBeLocked }: Source, { isManual }: Job): Promise<void> {
  const latest = backupsIn(await repository.snapshots()).at(-1);
  if (latest === undefined) await repository.ensure();
  const objection = latest === undefined || isManual ? undefined : whyNotNext(volume, latest);
  if (objection !== undefined) throw refusal(objection);
  if (mayBeLocked) await repository.unlock();
}

function uploadFiles(
  deps: BackupDependencies,
  sources: readonly Source[],
  { maxPauseMs }: Job,
  signal: AbortSignal,
): Promise<Upload[]> {
  const request = { volumes: sources.map(({ name }) => name), maxPauseMs, signal };
  return deps.snapshots.withSnapshot(request, async ({ takenAtMs, pauseMs, volumes }) => {
    const replaced = sources.find(
      ({ name, volume }) => deps.volumes.get(name)?.createdAtMs !== volume.createdAtMs,
    );
    if (replaced !== undefined)
      throw refusal(`volume ${replaced.name} was replaced or removed during the backup`);
    const atMs = Math.floor(takenAtMs);
    const uploads: Upload[] = [];
    for (const source of sources) {
      const { directory, root } = volumes.find(({ name }) => name === source.name)!;
      const { files, bytes: sizeBytes, diskBytes } = await measureTree(directory, signal);
      const attributes = await readTopAttributes(directory, signal);
      const isEmpty =
        files === 0 && (await readdir(directory, { withFileTypes: true })).every((entry) => entry.isSocket());
      const content = isEmpty
        ? { stdin: Readable.from(['The volume was empty.\n']), filename: 'empty' }
        : { directory };
      const { id, addedBytes } = await source.repository.backup({ ...content, tags: [incompleteTag], atMs });
      uploads.push({
        source,
        id,
        kind: 'files',
        atMs,
        files,
        sizeBytes,
        diskBytes,
        addedBytes,
        pauseMs: Math.round(pauseMs),
        root: { ...root, attributes },
        isEmpty,
      });
    }
    return uploads;
  });
}

async function uploadOutput(
  deps: BackupDependencies,
  source: Source,
  container: ContainerState | undefined,
  command: string,
): Promise<Upload> {
  if (container?.phase !== 'running') throw refusal('the service has no running task for the backup command');
  const atMs = Math.floor(deps.nowMs());
  const { id, bytes, addedBytes } = await withCommandOutput(
    deps.runtime,
    container.config,
    command,
    (stdin) => source.repository.backup({ stdin, filename: dumpFileName, tags: [incompleteTag], atMs }),
  );
  return {
    source,
    id,
    kind: 'command',
    atMs,
    files: 1,
    sizeBytes: bytes,
    diskBytes: bytes,
    addedBytes,
    pauseMs: 0,
  };
}

/** A backup counts only once the target lists it: `restic tag` can exit with 0 although it has changed nothing. */
async function confirmAndCleanUp({
  source,
  atMs,
  kind,
  sizeBytes,
  addedBytes,
  pauseMs,
}: Upload): Promise<BackupResult> {
  const { name: volume, repository, keep, shouldPrune } = source;
  const snapshots = await repository.snapshots();
  const backups = backupsIn(snapshots);
  const made = backups.find((backup) => backup.atMs === atMs);
  if (made === undefined) throw refusal(`the target does not list the new backup of volume ${volume}`);
  const result = { volume, backup: { atMs, kind, sizeBytes, addedBytes, pauseMs } };
  const unwanted = [
    ...expiredBackups(backups, made, keep),
    ...snapshots.filter(({ tags }) => tags.includes(incompleteTag)),
  ];
  try {
    await repository.forget(unwanted.map(({ id }) => id));
    if (shouldPrune) await repository.prune();
    return result;
  } catch (error) {
    return { ...result, cleanupError: describeError(error) };
  }
}
