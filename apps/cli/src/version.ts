/** `enxame --version --verbose`: the programs and C libraries that came with this installation. */
import { findHaproxy, productVersion } from '#libs/configuration';
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

interface Component {
  type: string;
  name: string;
  version: string;
  purl: string;
}

/**
 * The locations of the SBOM relative to the bundle: in the client package, in an npm package, and in the .deb and the
 * tarball. A source checkout has no SBOM.
 */
const sbomPlaces = ['sbom.cdx.json', '../package/sbom.cdx.json', '../../sbom.cdx.json'];

export function verboseVersion(): string {
  const sbom = sbomPlaces.map((place) => fileURLToPath(new URL(place, import.meta.url))).find(existsSync);
  const bundled = sbom === undefined ? haproxyOfClone() : programsIn(sbom);
  return [
    `enxame ${productVersion}`,
    ...(bundled.some(({ name }) => name === 'nodejs')
      ? []
      : [`nodejs ${process.versions.node} (not bundled)`]),
    ...bundled.map(({ name, version }) => `${name} ${version}`),
    ...(sbom === undefined ? [] : [`The npm packages are listed in ${sbom}`]),
  ].join('\n');
}

function programsIn(sbom: string): Component[] {
  const { components } = JSON.parse(readFileSync(sbom, 'utf8')) as { components: Component[] };
  return components.filter(({ type, purl }) => type === 'application' || !purl.startsWith('pkg:npm/'));
}

function haproxyOfClone(): Pick<Component, 'name' | 'version'>[] {
  const program = findHaproxy();
  if (program === undefined) return [];
  const [, version = 'of unknown version'] =
    /version (\S+)/.exec(String(spawnSync(program, ['-v']).stdout)) ?? [];
  return [{ name: 'haproxy', version }];
}
