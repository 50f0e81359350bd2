/**
 * Builds the validation programs of the OCI's runtime-tools, which check a runtime against each rule of the
 * specification. Debian ships only their sources. They are joined into one program that dispatches on argv[0], so the
 * linker runs once instead of sixty times.
 */
import { spawnSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { aptOptionsOf, downloadedFile } from './other-release.mjs';

/** The source archive is missing from Debian 12's repository. */
const sourceRelease = 'trixie';
const sourcePackage = 'golang-github-opencontainers-runtime-tools';
const importPath = 'github.com/opencontainers/runtime-tools';
const libraries = [
  'golang-github-google-uuid-dev',
  'golang-github-hashicorp-errwrap-dev',
  'golang-github-hashicorp-go-multierror-dev',
  'golang-github-mrunalp-fileutils-dev',
  'golang-github-opencontainers-selinux-dev',
  'golang-github-opencontainers-specs-dev',
  'golang-github-sirupsen-logrus-dev',
  'golang-github-urfave-cli-dev',
  'golang-gocapability-dev',
  'golang-golang-x-sys-dev',
];
/** The validator that runs inside the containers. */
const insider = 'runtimetest';

function run(command, args, options = {}) {
  const result = spawnSync(command, args, { encoding: 'utf8', timeout: 300_000, ...options });
  if (result.status === 0) return result.stdout;
  throw new Error(`${command} ${args[0]}: ${result.error?.message ?? result.stderr.trim().slice(-600)}`);
}

/** Unpacks the Go compiler and libraries without installing them. Returns GOROOT. */
function unpackCompiler(work) {
  const [version] =
    run('apt-cache', ['depends', 'golang-go']).match(/(?<=Depends: golang-)[\d.]+(?=-go)/) ?? [];
  if (version === undefined) throw new Error('apt cannot find the package golang-go');
  const names = [`golang-${version}-go`, `golang-${version}-src`, ...libraries];
  run('apt-get', ['-o', 'APT::Sandbox::User=root', 'download', '-q', ...names], { cwd: work });
  for (const file of readdirSync(work).filter((name) => name.endsWith('.deb')))
    run('dpkg', ['-x', join(work, file), work]);
  return join(work, 'usr/lib', `go-${version}`);
}

function unpackSources(work, target) {
  const options = aptOptionsOf(sourceRelease, 'deb-src', join(work, 'apt'));
  run('apt-get', [...options, 'update', '-q']);
  run('apt-get', [...options, 'source', '-q', '--download-only', '--tar-only', sourcePackage], { cwd: work });
  mkdirSync(target, { recursive: true });
  run('tar', ['-xf', downloadedFile(work, '.orig.tar.'), '-C', target, '--strip-components=1']);
}

/**
 * Turns each program into a Go package, and writes a main function that selects one by name. Returns the programs'
 * names.
 */
function joinPrograms(sources) {
  const joined = join(sources, 'joined');
  const programs = readdirSync(join(sources, 'validation')).filter((name) => !/^util$|^\./.test(name));
  const places = [
    ...programs.map((name) => [name, join('validation', name)]),
    [insider, join('cmd', insider)],
  ];
  for (const [name = '', place = ''] of places) {
    const target = join(joined, name);
    mkdirSync(target, { recursive: true });
    for (const file of readdirSync(join(sources, place)).filter((entry) => entry.endsWith('.go'))) {
      const text = readFileSync(join(sources, place, file), 'utf8');
      const changed = text
        .replace(/^package main$/m, 'package program')
        .replace(/^func main\(/m, 'func Main(');
      writeFileSync(join(target, file), changed);
    }
  }
  const lines = [
    'package main',
    'import (',
    '"os"',
    '"path/filepath"',
    ...places.map(([name]) => `p_${name} "${importPath}/joined/${name}"`),
    ')',
    'func main() {',
    'map[string]func(){',
    ...places.map(([name]) => `"${name}": p_${name}.Main,`),
    '}[filepath.Base(os.Args[0])]()',
    '}',
  ];
  writeFileSync(join(joined, 'main.go'), `${lines.join('\n')}\n`);
  return programs;
}

/**
 * Fills `folder` (build/tools/oci-validation) with the programs and the files that they expect in their working
 * directory.
 */
function build(folder) {
  const work = `${folder}.new`;
  rmSync(work, { recursive: true, force: true });
  mkdirSync(join(work, 'programs'), { recursive: true });
  const compilerWork = join(work, 'work');
  mkdirSync(compilerWork);
  const goroot = unpackCompiler(compilerWork);
  const gopath = join(compilerWork, 'usr/share/gocode');
  const sources = join(gopath, 'src', importPath);
  rmSync(sources, { recursive: true, force: true });
  unpackSources(compilerWork, sources);
  const tap = join(gopath, 'src/github.com/mndrix/tap-go');
  mkdirSync(tap, { recursive: true });
  copyFileSync(new URL('oci-validation/tap.go', import.meta.url), join(tap, 'tap.go'));
  const programs = joinPrograms(sources);
  const flags = ['-tags', 'urfave_cli_no_docs', '-ldflags', '-s -w', '-o', join(work, insider)];
  run(join(goroot, 'bin/go'), ['build', ...flags, './joined'], {
    cwd: sources,
    env: {
      PATH: process.env.PATH,
      GOROOT: goroot,
      GOPATH: gopath,
      GOCACHE: join(compilerWork, 'cache'),
      GO111MODULE: 'off',
      CGO_ENABLED: '0',
    },
  });
  for (const name of programs) symlinkSync(join('..', insider), join(work, 'programs', name));
  // The tests unpack the root file system some 150 times; uncompressed takes half the time.
  for (const name of readdirSync(sources).filter((entry) => entry.startsWith('rootfs-')))
    writeFileSync(join(work, name), gunzipSync(readFileSync(join(sources, name))));
  rmSync(compilerWork, { recursive: true, force: true });
  rmSync(folder, { recursive: true, force: true });
  renameSync(work, folder);
}

/** The validation suite is not available everywhere. Without it, its test is skipped with a message. */
export function provideOciValidation(folder, aptUpdate) {
  if (existsSync(join(folder, insider))) return 'present';
  try {
    aptUpdate();
    build(folder);
    return 'built';
  } catch (error) {
    return `not available: ${error.message}`;
  }
}
