/** Packages of another Debian release than this machine's, unpacked and never installed: apt with lists of its own. */
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const key = '/usr/share/keyrings/debian-archive-keyring.gpg';

/**
 * Options for apt-get, which downloads into the folder it is run in. `folder`: for its lists. `kind`: `deb` for packages,
 * `deb-src` for their sources.
 */
export function aptOptionsOf(release, kind, folder) {
  for (const name of ['lists/partial', 'cache/archives/partial'])
    mkdirSync(join(folder, name), { recursive: true });
  const sources = join(folder, 'sources.list');
  writeFileSync(sources, `${kind} [signed-by=${key}] http://deb.debian.org/debian ${release} main\n`);
  return [
    `Dir::Etc::sourcelist=${sources}`,
    'Dir::Etc::sourceparts=/dev/null',
    `Dir::State::lists=${join(folder, 'lists')}`,
    `Dir::Cache=${join(folder, 'cache')}`,
    'APT::Sandbox::User=root',
  ].flatMap((option) => ['-o', option]);
}

/** The path of a file that apt has downloaded into `folder`. Its name contains a version that we do not know. */
export function downloadedFile(folder, namePart) {
  const name = readdirSync(folder).find((entry) => entry.includes(namePart));
  if (name === undefined) throw new Error(`apt downloaded no file named *${namePart}* into ${folder}`);
  return join(folder, name);
}
