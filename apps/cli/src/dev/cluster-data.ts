/** A local cluster's directory is beside those of this machine's own node. Earlier versions let it have the name of one. */
import { readdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { takenFolders } from './layout.js';

/** What a local cluster creates in its directory, with temporary and rotated files. */
const ownEntry = /^(node-\d+$|cluster\.json|supervisor\.log|underlay\.nft)/;

/** From a directory that the machine's node uses too, it removes only the cluster's own files. */
export function removeClusterData(directory: string): void {
  const paths = takenFolders.includes(basename(directory))
    ? readdirSync(directory)
        .filter((name) => ownEntry.test(name))
        .map((name) => join(directory, name))
    : [directory];
  for (const path of paths) rmSync(path, { recursive: true, force: true });
}
