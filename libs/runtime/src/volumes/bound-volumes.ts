/** A container can reach a volume by a host path too. It must then stop, pause and be fenced like the volume's other users. */
import { kindOf } from '#libs/files';
import { EnxameError } from '#libs/model';
import { readdir, readFile, readlink, realpath } from 'node:fs/promises';
import { join, relative } from 'node:path';
import type { ContainerConfig, ContainerMount } from '../contract.js';
import { containsPath, originOf, readMounts } from './mounted-paths.js';
import type { LocalVolume } from './volume-options.js';
import { recordFile } from './volume-store.js';

const answerMs = 1_000;

export const volumesReachedBy = (mount: ContainerMount): string[] => [
  ...(mount.type === 'volume' ? [mount.name] : []),
  ...('inVolume' in mount && mount.inVolume !== undefined ? [mount.inVolume] : []),
];

export const reachesAny = (
  { mounts }: Pick<ContainerConfig, 'mounts'>,
  volumes: readonly string[],
): boolean => mounts.flatMap(volumesReachedBy).some((name) => volumes.includes(name));

/** Sets `inVolume`. A mount of all volumes, as monitoring tools have, belongs to none. */
export async function withBoundVolumes<T extends Pick<ContainerConfig, 'mounts'>>(
  config: T,
  stateDir: string,
): Promise<T> {
  const root = join(stateDir, 'volumes');
  const mounts = config.mounts.map(async (mount): Promise<ContainerMount> => {
    if (mount.type !== 'bind' && mount.type !== 'volume') return mount;
    const inVolume = nameIn(root, mount.source) ?? (await findElsewhere(root, mount.source));
    return inVolume === undefined || volumesReachedBy(mount).includes(inVolume)
      ? mount
      : { ...mount, inVolume };
  });
  return { ...config, mounts: await Promise.all(mounts) };
}

/** Once a volume has moved, no start may use its old copy or create its directory anew, not even by a restart policy. */
export async function requireVolumesHere(
  { mounts }: Pick<ContainerConfig, 'mounts'>,
  stateDir: string,
): Promise<void> {
  for (const mount of mounts)
    for (const name of volumesReachedBy(mount)) {
      const folder = join(stateDir, 'volumes', name);
      const record: Partial<LocalVolume> = await readFile(join(folder, recordFile), 'utf8')
        .then(JSON.parse)
        .catch(() => ({}));
      const isOld = record.name === name && record.notes?.isClosed && record.notes.movedTo !== undefined;
      const isGone =
        mount.type === 'bind' &&
        (await kindOf(folder)) === 'missing' &&
        (await kindOf(mount.source)) === 'missing';
      if (isOld || isGone)
        throw new EnxameError(
          'conflict',
          `cannot mount ${mount.target}: the data of volume ${name} is not on this node. See "enxame volume ls"`,
        );
    }
}

/** Links and mounts give a directory several paths, so this compares places on the disks. */
async function findElsewhere(root: string, source: string): Promise<string | undefined> {
  const [mounts, directory] = [await readMounts(), await resolved(root)];
  const placeOf = (path: string): string => originOf(mounts, path);
  const path = await resolved(source);
  const place = placeOf(path);
  const found = nameIn(directory, path) ?? nameIn(placeOf(directory), place);
  if (found !== undefined) return found;
  // Anonymous volumes can be very many, and nobody gives one a disk of its own.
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
    return [placeOf(top), ...parts].some((each) => containsPath(each, place)) ? name : undefined;
  });
  return (await Promise.all(owners)).find(Boolean);
}

const nameIn = (root: string, path: string): string | undefined =>
  /^[^./][^/]*/.exec(relative(root, path))?.[0];

const resolved = (path: string): Promise<string> =>
  kindOf(path, answerMs)
    .then((kind) => (kind === 'silent' ? path : realpath(path)))
    .catch(() => path);
