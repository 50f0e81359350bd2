/** The programs of an earlier version, for tests of upgrades. */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const ownTree = fileURLToPath(new URL('../../..', import.meta.url));

export const previousRelease = { version: '0.9.0', commit: 'c4cb9a76' };
export const firstVersion = 'e70ca73';
export const lastWithoutFeatures = '20668e0d';
export const lastWithoutRecords = 'f585d491';

/** The files of an installation. The programs find them relative to their own path. */
const installed = [
  'package.json',
  'dist/programs',
  'libs/runtime/native/build/enxame-launcher',
  'libs/images/native/build/enxame-unpack',
  'libs/network/native/build/enxame-ports',
];

/**
 * Builds the commit if necessary, and returns the directory of its programs. The first call takes as long as a build.
 */
export function earlierVersion(commit: string): string {
  const script = join(ownTree, 'deploy/setup/earlier-version.mjs');
  return execFileSync(process.execPath, [script, commit, ...installed], { encoding: 'utf8' }).trim();
}

/**
 * Copies the programs of a built tree into a directory, replacing those that are there. Running processes keep their
 * old files.
 */
export function install(tree: string, folder: string): void {
  for (const path of installed) {
    if (!existsSync(join(tree, path))) continue;
    const target = join(folder, path);
    rmSync(target, { recursive: true, force: true });
    cpSync(join(tree, path), target, { recursive: true });
  }
}
