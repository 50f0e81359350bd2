/** Remembers that the volumes have a disk of their own, so that a start without it is noticed. */
import { existsSync } from 'node:fs';
import { stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

const markerIn = (stateDir: string): string => join(stateDir, 'volumes-disk');

/** `device` is that of the volumes' directory. A full disk must not keep the node from starting. */
export async function noteVolumesDisk(stateDir: string, device: number): Promise<void> {
  if (device !== (await stat(stateDir)).dev) await writeFile(markerIn(stateDir), '').catch(() => undefined);
}

export async function whyNoVolumesDisk(stateDir: string): Promise<string | undefined> {
  const folder = join(stateDir, 'volumes');
  if (!existsSync(markerIn(stateDir)) || (await stat(folder)).dev !== (await stat(stateDir)).dev)
    return undefined;
  return `the disk of ${folder} is not mounted. Mount it, or to go on without it, remove ${markerIn(stateDir)}`;
}
