/**
 * The engine ID that monitoring tools use to tell engines apart: `ID` in `docker info`. It is stored in the state
 * directory, under the same file name as in Docker.
 */
import { isMissing, replaceDurablySync } from '#libs/files';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Generates the ID at the first call. To change the ID, edit the file. */
export function engineIdOf(stateDir: string): string {
  const file = join(stateDir, 'engine-id');
  try {
    return readFileSync(file, 'utf8').trim();
  } catch (error) {
    // Return an empty ID, because `docker info` must still answer on a failed disk to report it.
    if (!isMissing(error)) return '';
  }
  const id = randomUUID();
  try {
    replaceDurablySync(file, id);
  } catch {
    // On a full disk, each call returns a new ID. That is better than failing `docker info`.
  }
  return id;
}
