/** The restic that stores backups: conda-forge's static build for amd64, pinned by checksum, and Debian 13's build for arm64. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { cachedDirectory } from '../setup/cache.mjs';
import { unpackConda } from '../setup/conda.mjs';
import { unpackPackages } from '../setup/other-release.mjs';

const amd64 = {
  name: 'restic',
  version: '0.18.1',
  build: 'ha8f183a_0',
  sha256: '1e2d4fe6361205cc1e40282284fe616f504999368f5bed1a5791b670a63f451c',
};

/** Returns the program's path, and its entry for the notices and the SBOM. */
export function provideRestic({ debian }) {
  const conda = cachedDirectory('restic-amd64', amd64, (result) =>
    writeFileSync(join(result, 'purl'), unpackConda(amd64, result)),
  );
  // Only conda-forge's package has the licences of the Go modules that are linked into restic, so both builds ship those.
  const common = {
    name: 'restic',
    license: 'BSD-2-Clause',
    notice: licensesIn(join(conda, 'info/licenses')),
  };
  if (debian === 'amd64') {
    const purl = readFileSync(join(conda, 'purl'), 'utf8');
    return { program: join(conda, 'bin/restic'), component: { ...common, version: amd64.version, purl } };
  }
  // Debian drops a build from its mirrors when it rebuilds restic, so the version is not pinned. apt checks Debian's signature.
  const directory = cachedDirectory('restic-arm64', 'trixie', (result) =>
    writeFileSync(join(result, 'version'), unpackPackages('trixie', ['restic'], result, debian).restic),
  );
  const version = readFileSync(join(directory, 'version'), 'utf8');
  const notice = `${readFileSync(join(directory, 'usr/share/doc/restic/copyright'), 'utf8')}\n${common.notice}`;
  const purl = `pkg:deb/debian/restic@${encodeURIComponent(version)}`;
  return { program: join(directory, 'usr/bin/restic'), component: { ...common, version, purl, notice } };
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
