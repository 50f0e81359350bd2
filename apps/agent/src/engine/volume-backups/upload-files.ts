/** Uploads the files of volumes, as they were at one instant. */
import { EnxameError, type BackupJob } from '#libs/model';
import type { Manifest } from '#libs/restic';
import type { VolumeStore } from '#libs/runtime';
import { readdir } from 'node:fs/promises';
import { Readable } from 'node:stream';
import type { Snapshots } from '../volumes/snapshots.js';
import type { Source, UncheckedSource } from './prepare-source.js';

export interface UploadDependencies {
  volumes: Pick<VolumeStore, 'get'>;
  snapshots: Pick<Snapshots, 'withView'>;
}

export type Upload = { source: Source; id: string } & Omit<
  Manifest,
  'isManual' | 'labels' | 'service' | 'image'
>;

export function uploadFiles(
  deps: UploadDependencies,
  { sources, checked }: { sources: readonly UncheckedSource[]; checked: Promise<Source[]> },
  { maxPauseMs }: Pick<BackupJob<unknown>, 'maxPauseMs'>,
  signal: AbortSignal,
): Promise<Upload[]> {
  const exclude = new Map(sources.map((source) => [source.name, source.exclude]));
  const request = { volumes: sources.map(({ name }) => name), exclude, maxPauseMs, signal, ready: checked };
  return deps.snapshots.withView(request, async ({ takenAtMs, pauseMs, volumes }) => {
    const replaced = sources.find(
      ({ name, volume }) => deps.volumes.get(name)?.createdAtMs !== volume.createdAtMs,
    );
    if (replaced !== undefined)
      throw new EnxameError(
        'failed-precondition',
        `volume ${replaced.name} was replaced or removed during the backup`,
      );
    const atMs = Math.floor(takenAtMs);
    const uploads: Upload[] = [];
    for (const source of await checked) {
      const {
        directory,
        root,
        files,
        bytes: sizeBytes,
        diskBytes,
      } = volumes.find(({ name }) => name === source.name)!;
      const isEmpty =
        files === 0 && (await readdir(directory, { withFileTypes: true })).every((entry) => entry.isSocket());
      const content = isEmpty
        ? { stdin: Readable.from(['The volume was empty.\n']), filename: 'empty' }
        : { directory, keepsPartial: true };
      const {
        id,
        addedBytes,
        files: storedFiles,
      } = await source.repository.backup({
        ...content,
        ...source.uploadOptions,
        atMs,
      });
      if (!isEmpty && storedFiles !== files)
        throw new EnxameError(
          'internal',
          `restic stored ${storedFiles} of the ${files} files of volume ${source.name}`,
        );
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
        root,
        isEmpty,
        ...(source.exclude?.length && { excluded: source.exclude }),
      });
    }
    return uploads;
  });
}
