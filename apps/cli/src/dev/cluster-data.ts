/**
 * Removes a local cluster's data. Its directory is next to the directories of this machine's own node, and earlier
 * versions allowed it to have the same name as one of those.
 */
import { existsSync, readdirSync, rmSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { takenFolders } from './layout.js';

/** Matches the entries that a local cluster creates in its directory, including temporary and rotated files. */
const ownEntry = /^(node-\d+$|cluster\.json|supervisor\.log|underlay\.nft)/;

/** True if the path holds anything that a local cluster did not create, which a purge would delete. */
export function holdsOtherData(path: string): boolean {
  if (!existsSync(path)) return false;
  return !statSync(path).isDirectory() || readdirSync(path).some((name) => !ownEntry.test(name));
}

/** If the machine's node uses the directory too, removes only the cluster's own files. */
export function removeClusterData(directory: string): void {
  const paths = takenFolders.includes(basename(directory))
    ? readdirSync(directory)
        .filter((name) => ownEntry.test(name))
        .map((name) => join(directory, name))
    : [directory];
  for (const path of paths) rmSync(path, { recursive: true, force: true });
}
