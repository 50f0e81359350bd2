/**
 * The HAProxy that packages ship: Debian 13's source with Debian's patches and ours, compiled against Debian 12's libraries so that it
 * runs on every supported distribution. Lua and PCRE2 are linked statically; OpenSSL is the machine's, which keeps it updated.
 *
 * Compiling takes minutes, so all clones of a user share the result in ~/.cache/enxame. Each version of Enxame compiles
 * again, and so gets Debian's latest security fixes.
 */
import { createHash } from 'node:crypto';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
} from 'node:fs';
import { availableParallelism, homedir } from 'node:os';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { aptOptionsOf, downloadedFile, downloadFromMirror, unpackPackages } from '../setup/other-release.mjs';
import { ownArchitecture } from './architectures.mjs';
import { run } from './run.mjs';

const ownFile = fileURLToPath(import.meta.url);
const patchFolder = fileURLToPath(new URL('haproxy-patches', import.meta.url));
const ownPatches = readdirSync(patchFolder)
  .sort()
  .map((name) => join(patchFolder, name));
const recipeFiles = [ownFile, ...ownPatches];
const cache = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'enxame');
const libraries = ['liblua5.4-dev', 'liblua5.4-0', 'libpcre2-dev', 'libpcre2-8-0', 'libssl-dev', 'libssl3'];

/** Licence notices in the result, which must accompany the program. */
export const haproxyNotices = ['copyright.haproxy', 'copyright.lua', 'copyright.pcre2', 'GPL-2', 'LGPL-2.1'];

/** Returns a directory with the program `haproxy`, its notices, and `source.tar`, which the GPL requires us to publish with it. */
export function buildHaproxy(architecture = ownArchitecture) {
  // For a test that only checks the layout of a package: it compiles faster.
  const optimization = process.env.ENXAME_HAPROXY_UNOPTIMIZED === architecture.debian ? 'O0' : 'O2';
  const { version } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'));
  const recipeBytes = Buffer.concat(recipeFiles.map((file) => readFileSync(file)));
  const recipe = createHash('sha256').update(recipeBytes).digest('hex').slice(0, 12);
  const result = join(cache, `haproxy-${version}-${architecture.debian}-${optimization}-${recipe}`);
  if (existsSync(result)) return result;
  mkdirSync(cache, { recursive: true });
  const work = mkdtempSync(join(cache, 'unfinished-'));
  try {
    const revision = unpackSource(work);
    unpackPackages('bookworm', libraries, join(work, 'libraries'), architecture.debian);
    compile(work, architecture, optimization, revision);
    const collected = collect(work);
    // Another clone may have finished first.
    if (!existsSync(result)) renameSync(collected, result);
    return result;
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/** Downloads into `work`/source, and unpacks and patches in `work`/tree. Returns Debian's revision, such as `1+deb13u5`. */
function unpackSource(work) {
  const [source, tree] = [join(work, 'source'), join(work, 'tree')];
  for (const folder of [source, tree]) mkdirSync(folder);
  const options = aptOptionsOf('trixie', 'deb-src', join(work, 'apt'), { security: true });
  downloadFromMirror(options, ['source', '--download-only', 'haproxy'], source);
  run('tar', ['-xf', downloadedFile(source, '.orig.tar.'), '-C', tree, '--strip-components=1']);
  run('tar', ['-xf', downloadedFile(source, '.debian.tar.'), '-C', tree]);
  const series = readFileSync(join(tree, 'debian/patches/series'), 'utf8');
  for (const patch of series.match(/^[^#\s]+/gm) ?? [])
    run('patch', ['-p1', '-i', `debian/patches/${patch}`], { cwd: tree });
  // Without fuzz, so that the build fails if Debian has changed the same code.
  for (const patch of ownPatches) run('patch', ['-p1', '--fuzz=0', '-i', patch], { cwd: tree });
  return basename(downloadedFile(source, '.dsc'), '.dsc').replace(/^.*-/, '');
}

function compile(work, { triplet }, optimization, revision) {
  // Relative, because the program records its compiler flags and the build must be reproducible.
  const usr = '../libraries/usr';
  const variables = {
    TARGET: 'linux-glibc',
    CC: `${triplet}-gcc`,
    IGNOREGIT: 1,
    SUBVERS: `-${revision}+enxame`,
    USE_OPENSSL: 1,
    USE_PROMEX: 1,
    // The agent checks passwords.
    USE_LIBCRYPT: 0,
    USE_CRYPT_H: 0,
    USE_LUA: 1,
    LUA_INC: `${usr}/include/lua5.4`,
    LUA_LIB_NAME: ':liblua5.4.a',
    USE_PCRE2: 1,
    USE_PCRE2_JIT: 1,
    PCRE2DIR: usr,
    PCRE2_LDFLAGS: '-l:libpcre2-8.a',
    ARCH_FLAGS: '',
    OPT_CFLAGS: `-${optimization}`,
    // Debian's hardening flags.
    CFLAGS: `-fstack-protector-strong -D_FORTIFY_SOURCE=2 -I${usr}/include/${triplet}`,
    LDFLAGS: `-s -Wl,-z,relro,-z,now,--as-needed -L${usr}/lib/${triplet}`,
  };
  const assignments = Object.entries(variables).map(([name, value]) => `${name}=${value}`);
  run('make', [`-j${availableParallelism()}`, 'haproxy', ...assignments], { cwd: join(work, 'tree') });
}

function collect(work) {
  const result = join(work, 'result');
  mkdirSync(result);
  const files = {
    haproxy: 'tree/haproxy',
    'copyright.haproxy': 'tree/debian/copyright',
    'copyright.lua': 'libraries/usr/share/doc/liblua5.4-0/copyright',
    'copyright.pcre2': 'libraries/usr/share/doc/libpcre2-8-0/copyright',
    'GPL-2': 'tree/doc/gpl.txt',
    'LGPL-2.1': 'tree/doc/lgpl.txt',
  };
  for (const [name, path] of Object.entries(files)) copyFileSync(join(work, path), join(result, name));
  const source = join(work, 'source');
  // The GPL counts the script that controls compilation as source.
  for (const file of recipeFiles) copyFileSync(file, join(source, basename(file)));
  const sameBytes = ['--mtime=@0', '--owner=0', '--group=0', '--numeric-owner', '--mode=644'];
  run('tar', [...sameBytes, '-cf', join(result, 'source.tar'), ...readdirSync(source).sort()], {
    cwd: source,
  });
  return result;
}
