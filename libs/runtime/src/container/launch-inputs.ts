/** Reads the inputs of a launch plan from the node's disk: resolves the user and prepares the mounts. */
import { requireAnswer } from '#libs/files';
import { EnxameError } from '#libs/model';
import { lstatSync } from 'node:fs';
import { mkdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { errorCode, unlessMissing } from '../files/errno.js';
import type { ContainerPaths } from '../plan/container-plan.js';
import { LayeredRoot } from '../plan/layered-root.js';
import { linkedSocket } from '../plan/recreated-sockets.js';
import { resolveUser, type ResolvedUser } from '../plan/users.js';
import type { ContainerConfig } from '../contract.js';
import { requireVolumesHere } from '../volumes/bound-volumes.js';
import { copyUp, withFolderInside } from '../volumes/copy-up.js';

const accountFileBytesMax = 4 * 1024 * 1024;

interface AccountFiles {
  passwd: string;
  group: string;
}

/** Account files of images, by their layers, which never change. */
const accountsOfImages = new Map<string, AccountFiles>();
const accountsOfImagesMax = 64;

/** Also reads the container's writable layer, because the container may have added a user. */
export function findUser(
  config: ContainerConfig,
  paths: ContainerPaths,
  user: string,
  groups: readonly string[],
): ResolvedUser {
  const hasOwn = lstatSync(join(paths.upperDir, 'etc'), { throwIfNoEntry: false }) !== undefined;
  const files = hasOwn
    ? accountFilesIn([paths.upperDir, ...config.rootLayers])
    : accountFilesOfImage(config.rootLayers);
  return resolveUser({ user, groups, ...files });
}

/** Finds a user in any folder that is a container's root. */
export function userIn(folder: string, user: string): ResolvedUser {
  return resolveUser({ user, groups: [], ...accountFilesIn([folder]) });
}

function accountFilesOfImage(layers: readonly string[]): AccountFiles {
  const key = layers.join(':');
  const known = accountsOfImages.get(key);
  if (known !== undefined) return known;
  const files = accountFilesIn(layers);
  const [oldest] = accountsOfImages.keys();
  if (accountsOfImages.size >= accountsOfImagesMax && oldest !== undefined) accountsOfImages.delete(oldest);
  accountsOfImages.set(key, files);
  return files;
}

function accountFilesIn(layers: readonly string[]): AccountFiles {
  const root = new LayeredRoot(layers);
  const read = (path: string): string => root.readFile(path, accountFileBytesMax)?.toString('utf8') ?? '';
  return { passwd: read('/etc/passwd'), group: read('/etc/group') };
}

/** Checks binds, and fills volumes that are mounted for the first time. */
export async function prepareMounts(config: ContainerConfig, stateDir: string): Promise<void> {
  for (const mount of config.mounts) {
    if (mount.type === 'tmpfs' || mount.type === 'image') continue;
    const socket = linkedSocket(mount, config);
    if (socket !== undefined) {
      // Create the socket's directory, because at boot its server may start later than the container.
      await mkdir(dirname(socket.source), { recursive: true });
      continue;
    }
    const kind = await requireAnswer(mount.source);
    if (kind !== 'directory' && mount.type === 'bind' && mount.createSource === true) {
      // Do not recreate a source that is missing because its volume has just moved to another node.
      await requireVolumesHere(config, stateDir);
      await makeSource(mount.source);
    }
    if ((await stat(mount.source).catch(unlessMissing)) === undefined) {
      throw new EnxameError(
        'invalid-argument',
        mount.type === 'bind'
          ? `invalid mount config for type "bind": bind source path does not exist: ${mount.source}`
          : `error while mounting volume '${mount.name}': failed to mount local volume: mount ${mount.source}: no such file or directory`,
      );
    }
    if (mount.type !== 'volume' || !mount.copyUp || mount.filesystem !== undefined) continue;
    await withFolderInside(mount.source, mount.subpath ?? '', (dataDir) =>
      copyUp({
        rootLayers: config.rootLayers,
        target: mount.target,
        dataDir,
        stagingDir: join(dirname(dirname(mount.source)), '.copying'),
      }),
    );
  }
}

async function makeSource(path: string): Promise<void> {
  try {
    await mkdir(path, { recursive: true });
  } catch (error) {
    if (errorCode(error) === 'EEXIST') return;
    throw new EnxameError(
      'failed-precondition',
      `error while creating mount source path '${path}': ${error instanceof Error ? error.message : String(error)}`,
      { cause: error },
    );
  }
}
