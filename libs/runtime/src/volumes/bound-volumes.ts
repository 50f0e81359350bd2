/** A container can reach a volume by a host path too. It must then stop, pause and be fenced like the volume's other users. */
import { kindOf } from '#libs/files';
import { EnxameError } from '#libs/model';
import { existsSync } from 'node:fs';
import { readdir, readFile, readlink, realpath } from 'node:fs/promises';
import { join, relative } from 'node:path';
import type { ContainerConfig, ContainerMount } from '../contract.js';
import { containsPath, originOf, readMounts } from './mounted-paths.js';
import { sealedAtMs } from './seals.js';
import type { LocalVolume } from './volume-options.js';
import { leftMarkerOf, recordFile } from './volume-store.js';

const answerMs = 1_000;
/** A seal expires after this long. The leader lifts it after a failed handover, but may be unreachable. */
const sealMsMax = 600_000;

export const volumesReachedBy = (mount: ContainerMount): string[] => [
  ...(mount.type === 'volume' ? [mount.name] : []),
  ...('inVolumes' in mount ? (mount.inVolumes ?? []) : []),
];

export const reachesAny = (
  { mounts }: Pick<ContainerConfig, 'mounts'>,
  volumes: readonly string[],
): boolean => mounts.flatMap(volumesReachedBy).some((name) => volumes.includes(name));

/** True if the volume must not be removed. A container that has stopped needs only the volumes that it names. */
export const needsVolume = (
  { phase, config }: { phase: string; config: Pick<ContainerConfig, 'mounts'> },
  name: string,
): boolean =>
  config.mounts.some((mount) => mount.type === 'volume' && mount.name === name) ||
  (phase !== 'exited' && reachesAny(config, [name]));

/** Sets `inVolumes`. A mount of all volumes, as monitoring tools have, belongs to none. */
export async function withBoundVolumes<T extends Pick<ContainerConfig, 'mounts'>>(
  config: T,
  stateDir: string,
): Promise<T> {
  const root = join(stateDir, 'volumes');
  const mounts = config.mounts.map(async (mount): Promise<ContainerMount> => {
    if (mount.type !== 'bind' && mount.type !== 'volume') return mount;
    const named = nameIn(root, mount.source);
    const found = named === undefined ? await findElsewhere(root, mount.source) : [named];
    const inVolumes = found.filter((name) => mount.type === 'bind' || name !== mount.name);
    return inVolumes.length > 0 || mount.inVolumes ? { ...mount, inVolumes } : mount;
  });
  return { ...config, mounts: await Promise.all(mounts) };
}

/** Changes when something is linked or mounted into a volume, which may give it more users. Empty for a plain one. */
export async function layoutOf(directory: string): Promise<string> {
  const path = await resolved(directory);
  const parts = (await readMounts()).filter(({ target }) => containsPath(path, target));
  return [path === directory ? '' : path, ...parts.map(({ origin }) => origin)].join();
}

/** Throws if one of the container's volumes has moved or is moving. The runtime checks this, so that restarts are covered too. */
export async function requireVolumesHere(
  { mounts, labels }: Pick<ContainerConfig, 'mounts'> & Partial<Pick<ContainerConfig, 'labels'>>,
  stateDir: string,
): Promise<void> {
  const root = join(stateDir, 'volumes');
  const uses = await Promise.all(
    mounts.flatMap((mount) =>
      volumesReachedBy(mount).map(async (name) => ({
        mount,
        name,
        notes: await notesOf(root, name),
      })),
    ),
  );
  for (const { mount, name, notes } of uses) {
    const isGone = existsSync(join(root, leftMarkerOf(name)))
      ? !existsSync(join(root, name, recordFile))
      : mount.type === 'bind' &&
        (await kindOf(join(root, name))) === 'missing' &&
        (await kindOf(mount.source)) === 'missing';
    if (isGone || (notes?.isClosed && notes.movedTo !== undefined))
      throw new EnxameError(
        'conflict',
        `cannot mount ${mount.target}: the data of volume ${name} is not on this node. See "enxame volume ls"`,
      );
  }
  const sealed = await sealedVolumesOf({ mounts }, stateDir);
  // Let the volumes' own tasks through: the leader holds them back, and starts them again if the handover fails.
  const isOwnTask =
    labels?.['com.docker.swarm.task.id'] !== undefined &&
    mounts.some((mount) => mount.type === 'volume' && sealed.includes(mount.name));
  if (sealed[0] !== undefined && !isOwnTask)
    throw new EnxameError('conflict', `volume ${sealed[0]} is moving to its standby's node`);
}

export async function sealedVolumesOf(
  { mounts }: Pick<ContainerConfig, 'mounts'>,
  stateDir: string,
): Promise<string[]> {
  const names = mounts.flatMap(volumesReachedBy);
  const times = await Promise.all(
    names.map((name) => sealedAtMs({ name, source: join(stateDir, 'volumes', name, '_data') })),
  );
  return names.filter((_, at) => Math.abs(Date.now() - (times[at] ?? -Infinity)) < sealMsMax);
}

/** Returns no notes if the record has another name, because the volume was then renamed and they no longer apply. */
async function notesOf(root: string, name: string): Promise<LocalVolume['notes']> {
  const record: Partial<LocalVolume> = await readFile(join(root, name, recordFile), 'utf8')
    .then(JSON.parse)
    .catch(() => ({}));
  return record.name === name ? record.notes : undefined;
}

/** Finds the volumes that contain `source` through a link or a mount, by comparing locations on the disks. */
async function findElsewhere(root: string, source: string): Promise<string[]> {
  const [mounts, directory] = [await readMounts(), await resolved(root)];
  const placeOf = (path: string): string => originOf(mounts, path);
  const path = await resolved(source);
  const place = placeOf(path);
  const found = nameIn(directory, path) ?? nameIn(placeOf(directory), place);
  if (found !== undefined) return [found];
  // Skip anonymous volumes: there can be very many, and nobody gives one a disk of its own.
  const names = (await readdir(directory).catch(() => [])).filter(
    (name) => !/^(\.|[0-9a-f]{64}$)/.test(name),
  );
  const owners = names.map(async (name) => {
    const data = join(directory, name, '_data');
    const isMounted = mounts.some(({ target }) => target === data);
    const link = isMounted ? undefined : await readlink(data).catch(() => undefined);
    const top = link ? await resolved(data) : data;
    const parts = mounts.flatMap(({ target, origin, isWritable }) =>
      isWritable && containsPath(top, target) ? origin : [],
    );
    return [placeOf(top), ...parts].some((each) => containsPath(each, place)) ? [name] : [];
  });
  return (await Promise.all(owners)).flat();
}

const nameIn = (root: string, path: string): string | undefined =>
  /^[^./][^/]*/.exec(relative(root, path))?.[0];

const resolved = (path: string): Promise<string> =>
  kindOf(path, answerMs)
    .then((kind) => (kind === 'silent' ? path : realpath(path)))
    .catch(() => path);
