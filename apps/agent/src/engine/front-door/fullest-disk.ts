/** Chooses the disk for the node's health report. */
import { kindOf } from '#libs/files';
import type { NodeHealth } from '#libs/model';
import { stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';

/** The disk of the state directory, or that of its volumes if it is another one and has less room. */
export async function fullestDisk(stateDir: string): Promise<NodeHealth['disk']> {
  const measure = async (path: string): Promise<NodeHealth['disk']> => {
    const { bsize, blocks, bavail } = await statfs(path);
    return { path, bytes: blocks * bsize, freeBytes: bavail * bsize };
  };
  const [own, path] = [await measure(stateDir), join(stateDir, 'volumes')];
  try {
    if ((await kindOf(path, 0)) !== 'directory' || (await stat(path)).dev === (await stat(stateDir)).dev)
      return own;
    const other = await measure(path);
    return other.freeBytes < own.freeBytes ? other : own;
  } catch {
    // Fall back to the state directory's disk, so that a failed volumes disk does not fail the whole report.
    return own;
  }
}
