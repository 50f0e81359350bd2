/** Builds the C programs for either architecture, linked so that they run wherever the bundled Node.js does. */
import { spawnSync } from 'node:child_process';
import { copyFileSync, cpSync, existsSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { unpackPackages } from '../setup/other-release.mjs';
import { run } from './run.mjs';

/** The path of the packaged Node.js, which `enxame-runtime` runs to translate a container's configuration. */
const installedNode = '/usr/lib/enxame/bin/node';

export const programs = {
  runtime: ['enxame-launcher', 'enxame-runtime', 'enxame-init'],
  images: ['enxame-unpack'],
  network: ['enxame-ports', 'enxame-probe'],
};

/** Only enxame-unpack needs more than the C library: zstd is linked statically, and ISA-L is shipped next to it. */
const isal = 'libisal.so.2';

export function buildNativePrograms({ root, folder, architecture }) {
  const compiler = `${architecture.triplet}-gcc`;
  const foreign = isForeign(compiler) ? foreignLibraries(join(folder, 'libraries'), architecture) : undefined;
  const search =
    foreign === undefined ? '' : ` -I${foreign}/usr/include -L${foreign}/usr/lib/${architecture.triplet}`;
  for (const library of Object.keys(programs)) {
    const sources = join(root, 'libs', library, 'native');
    const target = join(folder, 'native', library);
    // Preserve timestamps, or make would rebuild everything.
    cpSync(sources, target, {
      recursive: true,
      preserveTimestamps: true,
      filter: (path) => path !== join(sources, 'build'),
    });
    const variables = [`CC=${compiler}${search}`];
    if (library === 'runtime') variables.push(`NODE=${installedNode}`);
    run('make', ['--silent', '-C', target, ...variables]);
  }
  const found =
    foreign === undefined
      ? run(compiler, [`-print-file-name=${isal}`]).trim()
      : join(foreign, 'usr/lib', architecture.triplet, isal);
  copyFileSync(realpathSync(found), join(folder, 'native/images/build', isal));
}

function isForeign(compiler) {
  const own = spawnSync('cc', ['-dumpmachine'], { encoding: 'utf8' }).stdout.trim();
  return run(compiler, ['-dumpmachine']).trim() !== own;
}

/** Unpacks Debian's libraries for the other architecture, without installing them. */
function foreignLibraries(folder, { debian, triplet }) {
  const complete = join(folder, 'complete');
  if (existsSync(complete)) return folder;
  const [, release] = /^VERSION_CODENAME=(.+)$/m.exec(readFileSync('/etc/os-release', 'utf8')) ?? [];
  unpackPackages(release, ['libisal2', 'libisal-dev', 'libzstd-dev'], folder, debian);
  // Remove this symlink, because its target is in a package that was not unpacked. zstd is linked statically anyway.
  rmSync(join(folder, 'usr/lib', triplet, 'libzstd.so'), { force: true });
  writeFileSync(complete, '');
  return folder;
}
