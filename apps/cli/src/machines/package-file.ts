/** Finds the .deb package for an architecture. */
import { productVersion } from '#libs/configuration';
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readFileOf, UserError } from '../user-error.js';
import { packageFolder } from './machine-facts.js';
import type { Target } from './upgrade-plan.js';

/**
 * The version without its `+COMMIT` suffix, so a release and the commits that follow it have the same package version.
 */
export const packageVersion = productVersion.replace(/\+.*/, '');

/**
 * Returns a function that finds the package for an architecture. `given` is the file from --package, which fits every
 * architecture unless its name ends in one. Without it, the usual directories are searched.
 */
export function packageFinder(
  given?: string,
  version = packageVersion,
): (architecture: string) => string | undefined {
  if (given !== undefined) {
    if (!existsSync(given)) throw new UserError(`--package: ${given} does not exist`);
    const own = /_(amd64|arm64)\.deb$/.exec(basename(given))?.[1];
    return (architecture) => (own === undefined || own === architecture ? given : undefined);
  }
  const programs = fileURLToPath(new URL('.', import.meta.url));
  const cache = join(homedir(), '.cache/enxame');
  const folders = [
    programs,
    resolve(programs, '../../build/package'),
    process.cwd(),
    resolve('build/package'),
    cache,
    packageFolder,
  ];
  return (architecture) =>
    folders
      .map((folder) => join(folder, `enxame_${version}_${architecture}.deb`))
      .find((file) => existsSync(file));
}

/** Version in a package's name: `enxame_1.2.3_amd64.deb`. */
export function versionOfPackage(given?: string): string {
  return /^enxame_([^_]+)_/.exec(basename(given ?? ''))?.[1] ?? packageVersion;
}

/** The version to install: `to`, or else that of the given package, or else this program's. */
export function targetOf({ package: given, to }: { package?: string; to?: string }): Target {
  const version = to ?? versionOfPackage(given);
  const find = packageFinder(given, version);
  const known = new Map<string, { file: string; sum: string }>();
  return {
    version,
    build: given === undefined && version === packageVersion ? productVersion : version,
    packageFor(architecture) {
      const file = find(architecture);
      if (file === undefined) return undefined;
      const found = known.get(file) ?? {
        file,
        sum: createHash('sha256').update(readFileOf(file)).digest('hex'),
      };
      known.set(file, found);
      return found;
    },
  };
}
