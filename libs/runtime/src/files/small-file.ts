/** Files of a few bytes that are written in place. */
import { diskError } from '#libs/files';
import { writeFileSync } from 'node:fs';

/** Synchronous, because waking a thread pool worker would take ten times as long. */
export function writeSmallFile(path: string, data: string, mode = 0o600): void {
  try {
    writeFileSync(path, data, { mode });
  } catch (error) {
    throw diskError(error, path);
  }
}
