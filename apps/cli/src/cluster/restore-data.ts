/** Brings images and volumes back to a restored node, and waits for the services. */
import { jsonLines, type ApiClient } from '#libs/api-client';
import { dumpFileName, formatBytes, type VolumeBackup } from '#libs/model';
import { imageFile, type ImageSnapshot, type Repository } from '#libs/restic';
import { PassThrough } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { retryDuringOutage } from '../retry-outage.js';
import { untilDone } from '../volumes/volume-backups.js';

const pollMs = 500;
const servicesWaitMs = 300_000;
const failuresMax = 3;
/** How long a task must run to count as started. The same as a rolling update's default monitor period. */
const steadyMs = 5_000;

export async function restoreImage(
  api: ApiClient,
  repository: Repository,
  { id }: ImageSnapshot,
): Promise<void> {
  const upload = new PassThrough();
  const load = async (): Promise<void> => {
    const { body } = await api.open('POST', '/images/load', {
      upload,
      headers: { 'content-type': 'application/x-tar' },
    });
    for await (const { error } of jsonLines<{ error?: string }>(body)) if (error) throw new Error(error);
  };
  await Promise.all([repository.dump(id, imageFile, upload), load()]).finally(() => upload.destroy());
}

export interface RestoredVolume {
  at: string;
  size: string;
  /** Set if the backup is a command's output, which only the user can load. The volume itself is still missing. */
  dumpFile?: string;
}

/** False for a volume that has its data already: restoring it again would discard newer writes. */
export async function isStillLost(api: ApiClient, volume: string): Promise<boolean> {
  // If an earlier run of this command was interrupted, the cluster may still be restoring the volume.
  while (
    (await api.call('listVolumeBackupStates')).volumes.some(
      (each) => each.volume === volume && each.running === 'restore',
    )
  )
    await sleep(pollMs);
  return (await api.call('getBackupTarget')).lostVolumes.includes(volume);
}

export async function restoreVolume(
  api: ApiClient,
  volume: string,
  backup: VolumeBackup,
  node: string,
): Promise<RestoredVolume> {
  const body = { volumes: [volume], node, backupIds: [backup.id] };
  const restored = { at: new Date(backup.atMs).toISOString(), size: formatBytes(backup.sizeBytes) };
  if (backup.kind === 'files') {
    await untilDone(api, await api.call('restoreVolumes', { body }));
    return restored;
  }
  const as = `${volume}-dump-${backup.id.slice(0, 8)}`;
  if ((await directoryOf(api, as)) === undefined)
    await untilDone(api, await api.call('restoreVolumes', { body: { ...body, as } }));
  return { ...restored, dumpFile: `${await directoryOf(api, as)}/${dumpFileName}` };
}

async function directoryOf(api: ApiClient, volume: string): Promise<string | undefined> {
  const { Volumes: volumes } = await api.json<{ Volumes: { Name: string; Mountpoint: string }[] }>(
    'GET',
    '/volumes',
  );
  return volumes.find(({ Name }) => Name === volume)?.Mountpoint;
}

interface ShownTask {
  ID: string;
  ServiceID: string;
  DesiredState: string;
  Status: { State: string };
}

/** Returns the IDs of the services that keep failing or are still not running after five minutes. */
export async function waitForServices(api: ApiClient, isOld: (taskId: string) => boolean): Promise<string[]> {
  const untilMs = performance.now() + servicesWaitMs;
  const seenRunningMs = new Map<string, number>();
  for (;;) {
    await sleep(2 * pollMs);
    const tasks = await retryDuringOutage(() => api.json<ShownTask[]>('GET', '/tasks'));
    const { down, isFinal } = judgeServices(
      onceSteady(
        tasks.filter(({ ID }) => !isOld(ID)),
        seenRunningMs,
        performance.now(),
      ),
    );
    if (isFinal || performance.now() > untilMs) return down;
  }
}

/**
 * Counts a task as starting until it has run for a while, because a program that cannot read the restored files often
 * exits a moment later. Adds to `seenRunningMs` when each task was first seen running.
 */
export function onceSteady(
  tasks: readonly ShownTask[],
  seenRunningMs: Map<string, number>,
  nowMs: number,
): ShownTask[] {
  return tasks.map((task) => {
    if (task.Status.State !== 'running') return task;
    if (!seenRunningMs.has(task.ID)) seenRunningMs.set(task.ID, nowMs);
    return nowMs - seenRunningMs.get(task.ID)! >= steadyMs
      ? task
      : { ...task, Status: { State: 'starting' } };
  });
}

export function judgeServices(tasks: readonly ShownTask[]): { down: string[]; isFinal: boolean } {
  const servicesOf = (test: (task: ShownTask) => boolean): string[] =>
    tasks.filter(test).map(({ ServiceID }) => ServiceID);
  const isUp = ({ Status }: ShownTask): boolean => ['running', 'complete'].includes(Status.State);
  const up = new Set(servicesOf(isUp));
  const failed = servicesOf(({ Status }) => ['failed', 'rejected'].includes(Status.State));
  const waiting = servicesOf((task) => !['shutdown', 'remove'].includes(task.DesiredState) && !isUp(task));
  return {
    // A failed task that is not restarted has no waiting replacement, but its service is down too.
    down: [...new Set([...waiting, ...failed.filter((id) => !up.has(id))])],
    isFinal: waiting.every((id) => failed.filter((each) => each === id).length > failuresMax),
  };
}
