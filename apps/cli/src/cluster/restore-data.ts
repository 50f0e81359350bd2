/** Brings images and volumes back to a restored node, and waits for the services. */
import { jsonLines, type ApiClient } from '#libs/api-client';
import { dumpFileName, type VolumeBackup } from '#libs/model';
import { imageFile, type ImageSnapshot, type Repository } from '#libs/restic';
import { PassThrough } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { retryDuringOutage } from '../retry-outage.js';
import { untilDone } from '../volumes/volume-backups.js';
import { ServiceWatch, type ServicesVerdict, type ShownService, type ShownTask } from './service-watch.js';
import type { VolumeFacts } from './volume-outcome.js';

const pollMs = 500;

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

export async function readVolumeFacts(api: ApiClient, name: string): Promise<VolumeFacts> {
  const { restoredBackupId } = await api.call('getVolumeData', { params: { name } });
  const state = (await api.call('listVolumeBackupStates')).volumes.find(({ volume }) => volume === name);
  return { restoredBackupId, isAccepted: state?.lastBackup !== undefined && state.doubt === undefined };
}

/** By volume: the losses that the cluster reports for the volumes of its services, and what to do about them. */
export async function readDoubts(api: ApiClient): Promise<[volume: string, text: string][]> {
  const { volumes } = await api.call('listVolumeBackupStates');
  return volumes.flatMap(({ volume, services, doubt, protection, restorable }) => {
    if (doubt === undefined || services.length === 0) return [];
    const command =
      restorable && protection !== 'vanished' ? `To restore: ${restorable.command}` : 'See: enxame status';
    return [[volume, `${doubt} ${command}`]];
  });
}

/** If the backup is a command's output, which only the user can load, returns its path. The volume is then still missing. */
export async function restoreVolume(
  api: ApiClient,
  volume: string,
  backup: VolumeBackup,
  node: string,
): Promise<string | undefined> {
  const body = { volumes: [volume], node, backupIds: [backup.id] };
  if (backup.kind === 'files') return void (await untilDone(api, await api.call('restoreVolumes', { body })));
  const as = `${volume}-dump-${backup.id.slice(0, 8)}`;
  if ((await directoryOf(api, as)) === undefined)
    await untilDone(api, await api.call('restoreVolumes', { body: { ...body, as } }));
  return `${await directoryOf(api, as)}/${dumpFileName}`;
}

async function directoryOf(api: ApiClient, volume: string): Promise<string | undefined> {
  const { Volumes: volumes } = await api.json<{ Volumes: { Name: string; Mountpoint: string }[] }>(
    'GET',
    '/volumes',
  );
  return volumes.find(({ Name }) => Name === volume)?.Mountpoint;
}

export async function waitForServices(
  api: ApiClient,
  isOld: (taskId: string) => boolean,
): Promise<ServicesVerdict> {
  const watch = new ServiceWatch(isOld, performance.now());
  for (;;) {
    await sleep(2 * pollMs);
    const [services, tasks] = await retryDuringOutage(() =>
      Promise.all([api.json<ShownService[]>('GET', '/services'), api.json<ShownTask[]>('GET', '/tasks')]),
    );
    const verdict = watch.judge(services, tasks, performance.now());
    if (verdict !== undefined) return verdict;
  }
}
