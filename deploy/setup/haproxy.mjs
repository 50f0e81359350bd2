/**
 * `node haproxy.mjs TOOLS [--compile]` provides TOOLS/bin/haproxy, which the gateway of a clone runs.
 *
 * Compiling takes minutes, too long for a first `npm start`. So the default is Debian 13's own build, without our patches,
 * unpacked with its libraries. `--compile` is for the tests and the benchmarks, which must run what packages ship.
 */
import { chmodSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ownArchitecture } from '../package/architectures.mjs';
import { buildHaproxy } from '../package/haproxy-build.mjs';
import { run } from '../package/run.mjs';
import { downloadedFile, unpackPackages } from './other-release.mjs';

const debianPackages = [
  'haproxy',
  'libc6',
  'libcrypt1',
  'libgcc-s1',
  'libjemalloc2',
  'liblua5.4-0',
  'libopentracing-c-wrapper0t64',
  'libopentracing1',
  'libpcre2-8-0',
  'libssl3t64',
  'libstdc++6',
  'libzstd1',
  'zlib1g',
];

/**
 * Runs the program through Debian 13's loader. HAProxy reloads by executing its argv[0], so that must be this script. The paths
 * are relative, so the clone can be moved.
 */
const wrapper = `#!/bin/sh
root=\${0%/*}/../haproxy
exec "$root/haproxy" --library-path "$root/usr/lib/${ownArchitecture.triplet}" --argv0 "$0" "$root/usr/sbin/haproxy" "$@"
`;

const [tools = '', mode] = process.argv.slice(2);
const program = join(tools, 'bin/haproxy');

/** Replaces the program by renaming, because a local cluster may be running the old one. */
function install(content) {
  mkdirSync(join(tools, 'bin'), { recursive: true });
  writeFileSync(`${program}.new`, content);
  chmodSync(`${program}.new`, 0o755);
  run(`${program}.new`, ['-v']);
  renameSync(`${program}.new`, program);
}

function provideCompiled() {
  const compiled = readFileSync(join(buildHaproxy(), 'haproxy'));
  if (existsSync(program) && readFileSync(program).equals(compiled)) return 'present';
  install(compiled);
  return 'built';
}

function provideUnpacked() {
  if (existsSync(program)) return 'present';
  const root = join(tools, 'haproxy');
  rmSync(root, { recursive: true, force: true });
  unpackPackages('trixie', debianPackages, root, ownArchitecture.debian);
  // Rename the loader to `haproxy`, because `ps` names a process after the file that was executed.
  renameSync(
    downloadedFile(join(root, 'usr/lib', ownArchitecture.triplet), 'ld-linux'),
    join(root, 'haproxy'),
  );
  install(wrapper);
  return 'unpacked';
}

try {
  console.log(mode === '--compile' ? provideCompiled() : provideUnpacked());
} catch (error) {
  console.error(error.message.trimEnd().split('\n').slice(-15).join('\n'));
  process.exitCode = 1;
}
