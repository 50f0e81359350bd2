/**
 * The product's version. It is read once, from the `build.json` next to the programs, or else from Enxame's
 * package.json.
 */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const productName = 'Enxame';
/**
 * The Docker Engine version whose API Enxame implements. Clients check it: Ansible requires at least 1.3, and
 * Testcontainers for Java 1.6.
 */
export const dockerVersion = '29.10.0';

/** The content of `dist/programs/build.json`. A released build has no commit. */
interface Build {
  version: string;
  commit?: string;
}

const ownFile = fileURLToPath(import.meta.url);
const build = readBuild(dirname(ownFile));
export const productCommit: string = build.commit ?? '';
export const productVersion: string = describeBuild(build);
export const productBuiltAtMs: number = statSync(ownFile).mtimeMs;
/** Version in `docker node ls`: a semantic version that differs between builds. */
export const engineVersion: string = engineVersionOf(productVersion);

/** Returns a semantic version, with the commit as build metadata. */
export function describeBuild({ version, commit }: Build): string {
  return commit === undefined ? version : `${version}+${commit}`;
}

/** A semantic version allows only one `+`, so the `+` in `version` becomes a dot. */
export function engineVersionOf(version: string): string {
  return `${dockerVersion}+enxame.${version.replace('+', '.')}`;
}

function readBuild(folder: string): Build {
  const file = join(folder, 'build.json');
  if (existsSync(file)) return JSON.parse(readFileSync(file, 'utf8')) as Build;
  for (let current = folder; current !== dirname(current); current = dirname(current)) {
    const manifest = join(current, 'package.json');
    if (!existsSync(manifest)) continue;
    const { name, version } = JSON.parse(readFileSync(manifest, 'utf8')) as Partial<Build> & {
      name?: string;
    };
    if (name === 'enxame' && version !== undefined) return { version };
  }
  throw new Error(
    `cannot determine the version: there is no build.json next to ${ownFile}, and no parent directory has the package.json of ${productName}`,
  );
}
