/**
 * Creates the subdirectories and initial files in the volumes of `enxame deploy --binds-as-volumes`. Existing content
 * is never replaced.
 */
import { firstFilesDirectory, invalidArgument, volumePathsLabel, type Mount } from '#libs/model';
import type { ContainerFile, ContainerMount } from '#libs/runtime';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';

const { O_RDONLY, O_DIRECTORY, O_NOFOLLOW } = fs.constants;

export function isFirstFile({ path }: ContainerFile): boolean {
  return path.startsWith(`${firstFilesDirectory}/`);
}

/** Synchronous, so that tasks which share a volume never see it half filled. A task's files are limited to a few megabytes. */
export function prepareProjectVolumes(
  asked: readonly Mount[],
  mounted: readonly ContainerMount[],
  files: readonly ContainerFile[],
): void {
  for (const { Source, VolumeOptions } of asked) {
    const volume = mounted.find((mount) => mount.type === 'volume' && mount.name === Source);
    if (volume?.type !== 'volume' || volume.driver !== undefined || volume.filesystem !== undefined) continue;
    const prefix = `${firstFilesDirectory}/${volume.name}/`;
    const own = files
      .filter(({ path }) => path.startsWith(prefix))
      .map((file) => ({ ...file, path: file.path.slice(prefix.length) }));
    const paths = VolumeOptions?.Labels?.[volumePathsLabel]?.split(',').map(decodeURIComponent) ?? [];
    if (own.length + paths.length > 0) fill(volume.source, paths, own);
  }
}

/** A volume that has content gets only the missing `paths`: a file that the program has deleted must not come back. */
function fill(volume: string, paths: readonly string[], files: readonly ContainerFile[]): void {
  const invalid = paths.find((path) => path.split('/').some((name) => ['', '.', '..'].includes(name)));
  if (invalid !== undefined)
    throw invalidArgument(`label ${volumePathsLabel}: "${invalid}" is not a relative path within the volume`);
  // This directory exists until all initial files are in the volume, so that the next task finishes an interrupted
  // copy.
  const pending = `${volume}.filling`;
  const isNew = isEmpty(volume) || fs.existsSync(pending);
  if (!isNew && paths.every((path) => fs.existsSync(join(volume, path)))) return;
  const staging = isNew ? pending : `${volume}.adding`;
  fs.mkdirSync(staging, { recursive: true, mode: 0o700 });
  for (const file of files) stageFile(staging, file);
  for (const path of paths) stageDirectory(join(staging, path));
  if (isNew) fs.chmodSync(volume, 0o777);
  for (const path of isNew ? [...fs.readdirSync(staging), ...paths] : paths)
    moveIfMissing(staging, volume, path.split('/'));
  fs.rmSync(staging, { recursive: true });
}

function isEmpty(path: string): boolean {
  const directory = fs.opendirSync(path);
  try {
    return directory.readSync() === null;
  } finally {
    directory.closeSync();
  }
}

/** Writable for all, because many images switch to a user that only their entrypoint knows. */
function stageDirectory(path: string): void {
  if (fs.existsSync(path)) return;
  stageDirectory(dirname(path));
  fs.mkdirSync(path);
  fs.chmodSync(path, 0o777);
}

/** Adds write permission wherever the mode has read permission. */
function stageFile(staging: string, { path, data, mode, uid, gid }: ContainerFile): void {
  const file = join(staging, path);
  stageDirectory(dirname(file));
  fs.writeFileSync(file, data, { flush: true });
  fs.chownSync(file, uid, gid);
  fs.chmodSync(file, (mode & 0o777) | ((mode & 0o444) >> 1));
}

/** Walks by file descriptors and follows no symlinks, because a container may be changing the volume. */
function moveIfMissing(from: string, to: string, [name, ...rest]: readonly string[]): void {
  if (name === undefined) return;
  const directory = fs.openSync(to, O_RDONLY | O_DIRECTORY | O_NOFOLLOW);
  try {
    const entry = `/proc/self/fd/${directory}/${name}`;
    const found = fs.lstatSync(entry, { throwIfNoEntry: false });
    if (found === undefined) fs.renameSync(join(from, name), entry);
    else if (found.isDirectory()) moveIfMissing(join(from, name), entry, rest);
  } finally {
    fs.closeSync(directory);
  }
}
