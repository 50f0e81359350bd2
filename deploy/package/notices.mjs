/** The licence notices and the software bill of materials (SBOM) of a package. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Debian's notices refer to these texts, which a machine that installs the tarball may not have. */
const commonLicense = /\/usr\/share\/common-licenses\/(?:Apache-2\.0|L?GPL-[23](?:\.1)?)/g;

export function noticesOf(components) {
  const notices = components.map(
    ({ name, version, license, notice }) => `${name} ${version} (${license})\n\n${notice.trim()}`,
  );
  const referenced = [...new Set(notices.join('\n').match(commonLicense))];
  const texts = referenced.map((file) => `${file}\n\n${readFileSync(file, 'utf8')}`);
  return `${[...notices, ...texts].join(`\n\n${'='.repeat(80)}\n`)}\n`;
}

/** Writes NOTICES and sbom.cdx.json (CycloneDX 1.5). The SBOM has no time or serial number, so that builds are reproducible. */
export function writeNotices(directory, product, components) {
  const distinct = [...new Map(components.map((component) => [component.purl, component])).values()];
  const sbom = {
    bomFormat: 'CycloneDX',
    specVersion: '1.5',
    version: 1,
    metadata: { component: { type: 'application', ...product } },
    components: distinct.map(({ name, version, license, purl, modules }) => ({
      type: ['nodejs', 'haproxy', 'docker-cli', 'restic'].includes(name) ? 'application' : 'library',
      name,
      version,
      purl,
      licenses: [{ expression: license }],
      components: modules?.map((module) => ({ type: 'library', ...module })),
    })),
  };
  writeFileSync(join(directory, 'sbom.cdx.json'), `${JSON.stringify(sbom, null, 1)}\n`, { mode: 0o644 });
  writeFileSync(join(directory, 'NOTICES'), noticesOf(distinct), { mode: 0o644 });
}

/**
 * Throws if the SBOMs, by architecture, give a bundled program two versions. Debian's suffix for a rebuild of one
 * architecture, such as `+b4`, is no difference.
 */
export function requireSamePrograms(sboms) {
  const versions = new Map();
  for (const [architecture, { components }] of Object.entries(sboms))
    for (const { name, version } of components.filter(({ type }) => type === 'application')) {
      const source = version.replace(/\+b\d+$/, '');
      const first = versions.get(name) ?? { architecture, source };
      if (first.source !== source)
        throw new Error(
          `${name} is ${first.source} for ${first.architecture}, but ${source} for ${architecture}. Delete its copies in ~/.cache/enxame and build/package, and try again`,
        );
      versions.set(name, first);
    }
}
