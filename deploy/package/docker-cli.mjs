/**
 * The docker CLI that the package installs on machines without one: Debian 12 and Ubuntu only ship it together with dockerd.
 * Debian 13's build needs nothing but glibc 2.34, like the rest of the package.
 */
import { existsSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { unpackPackages } from '../setup/other-release.mjs';

/** Returns the directory into which Debian's package is unpacked. */
export function provideDockerCli(cache, { debian }) {
  const directory = join(cache, debian);
  if (existsSync(directory)) return directory;
  const unfinished = `${directory}.new`;
  rmSync(unfinished, { recursive: true, force: true });
  unpackPackages('trixie', ['docker-cli'], unfinished, debian);
  renameSync(unfinished, directory);
  return directory;
}
