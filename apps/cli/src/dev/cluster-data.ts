/** A local cluster's directory is beside those of this machine's own node, and must never be mistaken for one of them. */
import { existsSync, readdirSync, rmdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';

/** Everything that a local cluster creates in its directory, with temporary and rotated files. */
const ownEntry = /^(node-\d+$|\.?(cluster\.json|supervisor\.log))/;

export function foreignEntriesIn(directory: string): string[] {
  return existsSync(directory) ? readdirSync(directory).filter((name) => !ownEntry.test(name)) : [];
}

/** Removes the directory itself only if nobody else has put anything into it. */
export function removeClusterData(directory: string): void {
  // The record goes last, so that an interrupted removal can be repeated.
  const entries = readdirSync(directory).filter((name) => ownEntry.test(name));
  for (const name of entries.sort().reverse())
    rmSync(join(directory, name), { recursive: true, force: true });
  if (readdirSync(directory).length === 0) rmdirSync(directory);
}
