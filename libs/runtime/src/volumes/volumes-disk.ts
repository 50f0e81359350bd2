/** Remembers that the volumes have a disk of their own, so that a start without it is noticed. */
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { LocalVolume } from './volume-options.js';

const markerIn = (stateDir: string): string => join(stateDir, 'volumes-disk');

/** `device` is that of the volumes' directory. Ignores a failed write, so that the node starts on a full disk. */
export async function noteVolumesDisk(stateDir: string, device: number): Promise<void> {
  if (device !== (await stat(stateDir)).dev)
    await writeFile(markerIn(stateDir), randomUUID()).catch(() => undefined);
}

/** Undefined unless the disk is missing. The ID stays the same until the disk has been back. */
export async function diskAbsenceOf(stateDir: string): Promise<string | undefined> {
  if (!existsSync(markerIn(stateDir))) return undefined;
  if ((await stat(join(stateDir, 'volumes'))).dev !== (await stat(stateDir)).dev) return undefined;
  return readFile(markerIn(stateDir), 'utf8').catch(() => undefined);
}

export async function whyNoVolumesDisk(stateDir: string): Promise<string | undefined> {
  return (await diskAbsenceOf(stateDir)) === undefined
    ? undefined
    : `the disk of ${join(stateDir, 'volumes')} is not mounted. Mount it. If it is lost, first promote the standbys of its volumes. Only then remove ${markerIn(stateDir)}, because tasks then use any old files in that directory`;
}

/** True for files that the missing disk usually hides, such as those that were copied to it when it was new. */
export async function isUnderMountPoint({
  source,
  notes,
  driver,
  options,
}: Pick<LocalVolume, 'source' | 'notes' | 'driver' | 'options'>): Promise<boolean> {
  if ((driver ?? options) !== undefined) return false;
  const absence = await diskAbsenceOf(dirname(dirname(dirname(source))));
  return absence !== undefined && absence !== notes?.diskAbsence;
}
