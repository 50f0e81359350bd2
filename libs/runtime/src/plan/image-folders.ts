/** The directories that hold a container's changes to an image mount. */
import { createHash } from 'node:crypto';
import { dirname, join } from 'node:path';

export interface OverlayFolders {
  upperDir: string;
  workDir: string;
  mountPoint: string;
}

const nameLength = 16;

/** `own` has the container's own upper directory. `target` is the mount's path, which is unique per mount. */
export function imageFolders(own: Pick<OverlayFolders, 'upperDir'>, target: string): OverlayFolders {
  const name = createHash('sha256').update(target).digest('hex').slice(0, nameLength);
  const folder = join(dirname(own.upperDir), 'images', name);
  return { upperDir: join(folder, 'diff'), workDir: join(folder, 'work'), mountPoint: join(folder, 'root') };
}
