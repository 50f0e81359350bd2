/**
 * A volume is sealed from the last round of a handover on, because later writes would not reach the new home. The seal is
 * an empty file, so that it fits on a full disk. It has the volume's name, so that it ends when the volume is set aside.
 */
import { rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { LocalVolume } from './volume-options.js';

type Place = Pick<LocalVolume, 'name' | 'source'>;

const sealOf = ({ name, source }: Place): string => join(dirname(source), `sealed-${name}`);

/** Ignores errors, so that a disk that takes no writes does not prevent a handover. */
export const setSealed = (volume: Place, isSealed: boolean): Promise<void> =>
  (isSealed ? writeFile(sealOf(volume), '') : rm(sealOf(volume))).catch(() => undefined);

export const sealedAtMs = (volume: Place): Promise<number | undefined> =>
  stat(sealOf(volume)).then(
    ({ mtimeMs }) => Math.floor(mtimeMs),
    () => undefined,
  );
