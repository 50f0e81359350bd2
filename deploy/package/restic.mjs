/**
 * The restic that stores backups: Debian 14's build, which runs on Debian 12. No other source has one version for both
 * architectures, except Debian 13, whose 0.18.0 cannot write to CIFS mounts.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { cachedDirectory } from '../setup/cache.mjs';
import { unpackConda } from '../setup/conda.mjs';
import { unpackPackages } from '../setup/other-release.mjs';

/** Only conda-forge's package has the licences of the Go modules that are linked into restic. */
const licensePackage = {
  name: 'restic',
  version: '0.18.1',
  build: 'ha8f183a_0',
  sha256: '1e2d4fe6361205cc1e40282284fe616f504999368f5bed1a5791b670a63f451c',
};

/** Returns the program's path, and its entry for the notices and the SBOM. */
export function provideRestic({ debian }) {
  const conda = cachedDirectory('restic-licenses', licensePackage, (result) =>
    unpackConda(licensePackage, result),
  );
  // Debian drops a build from its mirrors when it rebuilds restic, so the version is not pinned. apt checks Debian's signature.
  const directory = cachedDirectory(`restic-${debian}`, 'forky', (result) =>
    writeFileSync(join(result, 'version'), unpackPackages('forky', ['restic'], result, debian).restic),
  );
  const version = readFileSync(join(directory, 'version'), 'utf8');
  const copyright = readFileSync(join(directory, 'usr/share/doc/restic/copyright'), 'utf8');
  const component = {
    name: 'restic',
    version,
    license: 'BSD-2-Clause',
    purl: `pkg:deb/debian/restic@${encodeURIComponent(version)}`,
    notice: `${copyright}\n${licensesIn(join(conda, 'info/licenses'))}`,
  };
  return { program: join(directory, 'usr/bin/restic'), component };
}

/** Returns each distinct licence text once, headed by the names of the files that contain it. */
function licensesIn(directory) {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && /^(licen[cs]e|copying|notice)/i.test(entry.name))
    .map((entry) => join(entry.parentPath, entry.name));
  const names = new Map();
  for (const file of files.sort()) {
    const text = readFileSync(file, 'utf8');
    names.set(text, `${names.get(text) ?? ''}${relative(directory, file)}:\n`);
  }
  return [...names].map(([text, heading]) => `${heading}\n${text}`).join('\n');
}
