/**
 * Removes a local cluster's data. Its directory is next to the directories of this machine's own node, and may also hold
 * files of that node or of the user.
 */
import { existsSync, readdirSync, rmdirSync, rmSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { takenFolders } from './layout.js';

/** What a start leaves behind if it fails before it has stored the cluster's record. */
const earlyFiles = ['supervisor.log', 'supervisor.log.1', 'cluster.json.new'];

/** True if a new cluster would share the path with other files. */
export function holdsOtherData(path: string): boolean {
  if (!existsSync(path)) return false;
  return !statSync(path).isDirectory() || readdirSync(path).some((name) => !earlyFiles.includes(name));
}

/** Removes only what the cluster created, and returns the names of the entries that remain. */
export function removeClusterData(directory: string, nodeNames: readonly string[]): string[] {
  // Remove the record last, so that an interrupted purge can be repeated.
  for (const name of [...nodeNames, ...earlyFiles, 'underlay.nft', 'cluster.json'])
    rmSync(join(directory, name), { recursive: true, force: true });
  const others = readdirSync(directory).sort();
  // Keep the directory if the machine's node uses it too. A stored cluster may have such a name.
  if (others.length === 0 && !takenFolders.includes(basename(directory))) rmdirSync(directory);
  return others;
}
