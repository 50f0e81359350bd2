/** Enxame as it is installed on a machine: its programs and their service. */
import { randomUUID } from 'node:crypto';
import {
  copyFileSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { run } from '../harness/cluster.js';

const repository = fileURLToPath(new URL('../../..', import.meta.url));
const target = '/usr/lib/enxame';
/** The Node.js that setup downloaded. */
export const nodeDirectory = join(repository, 'build/tools/node');
const programs = [
  'package.json',
  'dist/programs',
  'libs/runtime/native/build/enxame-launcher',
  'libs/runtime/native/build/enxame-runtime',
  'libs/images/native/build/enxame-unpack',
  'libs/network/native/build/enxame-ports',
  'libs/network/native/build/enxame-probe',
];

/**
 * Creates a root file system layer with the programs of a built tree. `source` defaults to this tree, and can select
 * another version.
 */
export function layOutPrograms(layer: string, source = repository): string {
  rmSync(layer, { recursive: true, force: true });
  for (const path of programs) {
    const to = join(layer, target, path);
    mkdirSync(dirname(to), { recursive: true });
    cpSync(join(source, path), to, { recursive: true });
  }
  const file = (path: string): string => {
    mkdirSync(dirname(join(layer, path)), { recursive: true });
    return join(layer, path);
  };
  cpSync(nodeDirectory, file('/opt/node'), { recursive: true });
  symlinkSync('/opt/node/bin/node', file('/usr/bin/node'));
  copyFileSync(join(repository, 'build/tools/bin/haproxy'), file(`${target}/bin/haproxy`));
  copyFileSync(join(repository, 'build/tools/bin/restic'), file(`${target}/bin/restic`));
  // As the package does it: dpkg replaces the link on a machine that installs docker.io.
  copyFileSync(join(repository, 'build/tools/bin/docker'), file(`${target}/bin/docker`));
  symlinkSync(`${target}/bin/docker`, file('/usr/bin/docker'));
  const command = readFileSync(join(repository, 'deploy/package/enxame'), 'utf8');
  writeFileSync(file('/usr/bin/enxame'), command.replace(`${target}/bin/node`, '/opt/node/bin/node'), {
    mode: 0o755,
  });
  for (const unit of readdirSync(join(source, 'deploy/package')).filter((name) => name.endsWith('.service')))
    copyFileSync(join(source, 'deploy/package', unit), file(`/usr/lib/systemd/system/${unit}`));
  return layer;
}

/** Repackages the same programs under another version number. Resolves with the new package's path. */
export async function relabelPackage(file: string, version: string, folder: string): Promise<string> {
  const tree = join(folder, 'package');
  const target = join(folder, `enxame_${version}_amd64.deb`);
  const script = `set -e
dpkg-deb -R "$1" "$2"
sed -i "s/^Version: .*/Version: $3/" "$2/DEBIAN/control"
echo "{\\"version\\": \\"$3\\"}" > "$2/usr/lib/enxame/dist/programs/build.json"
dpkg-deb --root-owner-group -Zzstd -z1 -b "$2" "$4" > /dev/null
rm -r "$2"`;
  const { code, stderr } = await run('sh', ['-c', script, 'sh', file, tree, version, target]);
  if (code !== 0) throw new Error(`no other package: ${stderr}`);
  return target;
}

/** The client's npm tarball, which `makePackage` builds too. */
export const clientPackageBeside = (packageFile: string): string =>
  packageFile.replace(/enxame_([^_]+)_amd64\.deb$/, 'enxame-client-$1.tgz');

/** Builds the amd64 .deb of this tree, and the client. Resolves with the path of the .deb. */
export const makePackage = async (): Promise<string> =>
  join(repository, `build/package/enxame_${await buildPackages('deb', 'client')}_amd64.deb`);

export const makeTarball = async (): Promise<string> =>
  join(repository, `build/package/enxame-${await buildPackages('tarball')}-amd64.tar.gz`);

/** Resolves with the packages' version. */
async function buildPackages(...kinds: string[]): Promise<string> {
  const command = [join(repository, 'deploy/package/main.mjs'), ...kinds, 'amd64'];
  // Test files run side by side, and all build in the same directory.
  const lock = join(repository, 'build/package.lock');
  // The test runner hides these certificates from other processes, but npm may need them to download Node.js.
  const certificates = process.env['ENXAME_TEST_EXTRA_CA_CERTS'];
  const prefix = certificates ? ['env', `NODE_EXTRA_CA_CERTS=${certificates}`] : [];
  // A stamp file names the test run that built these kinds last, so the files of one run share one build.
  const script = 'file=$0 id=$1; shift; grep -qsx "$id" "$file" || { "$@" && echo "$id" > "$file"; }';
  const stamp = join(repository, `build/package.${kinds.join('-')}`);
  const once = ['sh', '-c', script, stamp, process.env['ENXAME_TEST_RUN'] ?? randomUUID()];
  const { code, stderr } = await run('flock', [lock, ...once, ...prefix, process.execPath, ...command], {
    timeoutMs: 560_000,
  });
  if (code !== 0) throw new Error(`cannot build the package: ${stderr}`);
  return (JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8')) as { version: string }).version;
}
