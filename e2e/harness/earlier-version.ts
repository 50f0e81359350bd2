/** The programs of the previous release, for tests of upgrades. */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const ownTree = fileURLToPath(new URL('../../..', import.meta.url));

export const previousRelease = { version: '0.9.0', commit: '211ccacd' };

/** The files of an installation. The programs find them relative to their own path. */
const installed = [
  'package.json',
  'dist/programs',
  'libs/runtime/native/build/enxame-launcher',
  'libs/images/native/build/enxame-unpack',
  'libs/network/native/build/enxame-ports',
];

/** Builds the release if necessary, and returns the directory of its programs. The first call takes as long as a build. */
export function earlierVersion(): string {
  const script = join(ownTree, 'deploy/setup/earlier-version.mjs');
  return execFileSync(process.execPath, [script, previousRelease.commit, ...installed], {
    encoding: 'utf8',
  }).trim();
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
