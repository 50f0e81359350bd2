/** Backs up volumes of this node, each to its own repository. */
import {
  describeError,
  dumpFileName,
  EnxameError,
  type BackupJob,
  type BackupResult,
  type VolumeBackup,
  type BackupOwner,
} from '#libs/model';
import {
  abandonedIn,
  backupsIn,
  damagedSnapshots,
  expiredInSet,
  Repository,
  requireWhole,
  ResticError,
  tagsOf,
  type RepositoryAccess,
  type SetMember,
  type Snapshot,
} from '#libs/restic';
import { containerIdOf } from '#libs/rpc';
import type { ContainerRuntime, ContainerState, LocalVolume } from '#libs/runtime';
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { withCommandOutput } from './command-output.js';
import { checkSources, prepareSource, type Source, type UncheckedSource } from './prepare-source.js';
import { uploadFiles, type Upload, type UploadDependencies } from './upload-files.js';

export interface BackupDependencies extends UploadDependencies {
  runtime: Pick<ContainerRuntime, 'get' | 'exec'>;
  stateDir: string;
  lowerWeight: (pid: number) => void;
  nowMs(): number;
}

type Job = BackupJob<RepositoryAccess>;

/** A new backup that the target lists. */
type Confirmed = SetMember & { source: Source; snapshots: Snapshot[]; result: BackupResult };

const refusal = (message: string): EnxameError => new EnxameError('failed-precondition', message);

export async function backUp(
  deps: BackupDependencies,
  job: Job,
  signal: AbortSignal,
): Promise<BackupResult[]> {
  const cacheDirectory = join(deps.stateDir, 'backup-cache');
  const wantedSources = job.volumes.map((each) => ({
    ...each,
    volume: currentVolume(deps, each.name),
    repository: new Repository(each.repository, { signal, cacheDirectory, lowerWeight: deps.lowerWeight }),
  }));
  // Open the repositories first, so that an unreachable target or a wrong key never pauses the service.
  const sources: UncheckedSource[] = [];
  for (const source of wantedSources) sources.push(await prepareSource(source, job, deps.nowMs()));
  const containerOf = ({ taskId }: BackupOwner) => taskId && deps.runtime.get(containerIdOf(taskId));
  // Read the images now, because a task may be replaced during the upload.
  const images = new Map(sources.map(({ name, owner }) => [name, containerOf(owner)?.config.image]));
  // The check runs while the volumes are first scanned, because both take seconds if there are many files.
  const checked = checkSources(sources, job);
  const checkEnded = Promise.allSettled([checked]);
  let uploads: Upload[];
  try {
    // If a repository may be damaged, wait for its check before the scan. The check reads the whole repository, which
    // may take hours, and the scan's copies would take up space all that time.
    if (sources.some(({ isSuspect }) => isSuspect)) await checked;
    uploads =
      job.command === undefined
        ? await uploadFiles(deps, { sources, checked }, job, signal)
        : [await uploadOutput(deps, (await checked)[0]!, containerOf(job), job.command)];
  } catch (error) {
    await checkEnded;
    // Free space now. The daily prune runs only after a successful backup, so a failed upload would otherwise leave the
    // target full for every volume.
    if (error instanceof ResticError && error.kind === 'full')
      for (const { repository, isShared } of sources)
        if (!isShared) await repository.makeRoom(job.writer.id).catch(() => undefined);
    throw error;
  }
  const { isManual } = job;
  const set = { id: randomUUID(), volumes: uploads.map(({ source }) => source.name) };
  const lost = new Map<Source, string[]>();
  for (const upload of uploads) lost.set(upload.source, await lostBackupsAfter(upload));
  for (const { source, id, ...facts } of uploads) {
    const { labels, notes, createdAtMs: volumeCreatedAtMs } = source.volume;
    const { service, image: reference } = source.owner;
    const wanted = reference === undefined ? undefined : { reference };
    const image = images.get(source.name) ?? notes?.images?.[service ?? ''] ?? wanted;
    const manifest = { ...facts, ...source.place, set, isManual, labels, volumeCreatedAtMs, service, image };
    await source.repository.setTags(id, tagsOf({ ...manifest, isAccepted: source.isAccepted }));
  }
  const confirmed: Confirmed[] = [];
  for (const upload of uploads) confirmed.push(await confirm(upload, set.id, lost.get(upload.source)!));
  const expired = expiredInSet(confirmed);
  const results: BackupResult[] = [];
  for (const [index, each] of confirmed.entries()) results.push(await cleanUp(each, expired[index]!, job));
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
    (stdin) => source.repository.backup({ stdin, filename: dumpFileName, ...source.uploadOptions, atMs }),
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

/**
 * If the repository was damaged, returns the snapshots that the upload did not repair. Throws if the new snapshot is
 * among them.
 */
async function lostBackupsAfter({ source, id }: Upload): Promise<string[]> {
  if (!source.wasDamaged) return [];
  if (source.unrepaired !== undefined)
    return requireWhole(source.repository, id, source.unrepaired).then(() => []);
  const damaged = await damagedSnapshots(source.repository);
  if (damaged.some((start) => id.startsWith(start)))
    throw new ResticError('damaged', source.repository.location, 'even the new backup cannot be restored');
  return damaged;
}

/** Checks that the target lists the new backup, which does not count until then. */
async function confirm(
  { source, atMs, kind, sizeBytes, addedBytes, pauseMs }: Upload,
  setId: string,
  damaged: readonly string[],
): Promise<Confirmed> {
  const { name: volume, repository, keepsAllBelowBytes, unrepaired } = source;
  const snapshots = await repository.snapshots();
  const backups = backupsIn(snapshots);
  const made = backups.find(({ set }) => set?.id === setId);
  if (made === undefined) throw refusal(`the target does not list the new backup of volume ${volume}`);
  // A later backup means that the leader has given this job up. Stop, so that this job removes nothing.
  if (
    backups.some(
      ({ writer, sequence = 0 }) => writer?.id === made.writer?.id && sequence > (made.sequence ?? Infinity),
    )
  )
    throw refusal(`a later job has backed up volume ${volume} meanwhile`);
  const lostBackups = damaged.filter((start) => backups.some(({ id }) => id.startsWith(start)));
  const repair =
    unrepaired === undefined
      ? 'its repository was damaged, so the missing data was uploaded again'
      : `this backup is whole, but older ones are damaged: ${unrepaired}`;
  const notice = source.wasDamaged ? repair : source.notice;
  const result: BackupResult = {
    volume,
    backup: { atMs, kind, sizeBytes, addedBytes, pauseMs, sequence: made.sequence },
    ...(notice && { notice }),
    ...(lostBackups.length > 0 && { lostBackups }),
    ...(unrepaired && { unrepaired }),
  };
  const keep = lostBackups.length > 0 || unrepaired !== undefined ? [] : source.keep;
  return { source, snapshots, result, backups, made, keep, keepsAllBelowBytes };
}

async function cleanUp(
  { source: { repository, shouldPrune }, snapshots, result }: Confirmed,
  expired: readonly VolumeBackup[],
  { writer, isAppendOnly }: Job,
): Promise<BackupResult> {
  if (isAppendOnly || result.unrepaired !== undefined) return result;
  const unwanted = [...expired, ...abandonedIn(snapshots, writer.id)];
  try {
    await repository.forget(unwanted.map(({ id }) => id));
    if (shouldPrune && result.lostBackups === undefined) await repository.prune();
    return result;
  } catch (error) {
    return { ...result, cleanupError: describeError(error) };
  }
}
