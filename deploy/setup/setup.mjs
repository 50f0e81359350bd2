#!/usr/bin/env node
/**
 * Makes a fresh clone ready to run: Debian packages, Node.js, HAProxy, restic, npm packages, the C programs, the
 * TypeScript build and the demo image. Plain JavaScript without dependencies, because it runs before anything is
 * installed, also on Node.js 20.
 *
 * A step that finds its work done does nothing, so a second run takes about a second. The output of the commands that
 * `run` starts goes to `build/setup.log`; a failure names the step, its last lines and that file.
 */
import { execFile, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  appendFileSync,
  chmodSync,
  copyFileSync,
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { ownArchitecture } from '../package/architectures.mjs';
import { provideNode } from '../package/node-runtime.mjs';
import { provideRestic } from '../package/restic.mjs';
import { cachedDirectory } from './cache.mjs';
import { provideClients } from './clients.mjs';
import { unpackConda } from './conda.mjs';
import { provideOciValidation } from './oci-validation.mjs';
import { aptOptionsOf } from './other-release.mjs';
import {
  benchPackages,
  benchTools,
  browserPackage,
  condaPackages,
  debianKeyring,
  bundledProgramPackages,
  packagingPackages,
  releaseTestTools,
  runtimePackages,
  slowTestTools,
  testPackages,
  testTools,
} from './packages.mjs';

const root = fileURLToPath(new URL('../..', import.meta.url));
const buildDir = join(root, 'build');
const logFile = join(buildDir, 'setup.log');
const toolsBin = join(buildDir, 'tools', 'bin');
/** Setup links this Node.js into node_modules/.bin, which npm scripts and npx search first. */
const ownNode = join(buildDir, 'tools', 'node', 'bin', 'node');
const forBench = process.argv.includes('--for-bench');
const forPackage = process.argv.includes('--for-package');
const forRelease = process.argv.includes('--for-release-tests');
const forTests = forBench || forRelease || process.argv.includes('--for-tests');
// The quick tests need no test machines and no other clients, which take minutes to set up.
const forQuickTests = forTests || process.argv.includes('--for-quick-tests');
const packages = [
  ...runtimePackages,
  ...(inPath('apt-get') ? [debianKeyring, ...condaPackages] : []),
  ...(forQuickTests || forPackage ? bundledProgramPackages : []),
  ...(forQuickTests ? testPackages : []),
  ...(forTests ? [browserPackage] : []),
  ...(forBench ? benchPackages : []),
];
const tools = [
  ...(forQuickTests ? testTools : []),
  ...(forTests ? slowTestTools : []),
  ...(forRelease ? releaseTestTools : []),
  ...(forBench ? benchTools : []),
];
/** @type {[major: number, minor: number]} */
const nodeVersionMin = [20, 19];
/** @type {[name: string, program: string][]} */
const ownCommands = [
  ['node', 'build/tools/node/bin/node'],
  ['enxame', 'dist/programs/enxame.js'],
  ['enxame-runtime', 'libs/runtime/native/build/enxame-runtime'],
];

class StepFailure extends Error {}

function fail(message) {
  throw new StepFailure(message);
}

/** Runs a command and logs its output. If the command fails, throws a StepFailure with the last lines of the output. */
function run(command, args, { cwd = root, env = {} } = {}) {
  const result = spawnSync(command, args, {
    cwd,
    env: { ...process.env, ...env },
    encoding: 'utf8',
    maxBuffer: 64 * 1024 * 1024,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  return outputOf(command, args, result);
}

function outputOf(command, args, result) {
  const output = `${result.stdout ?? ''}${result.stderr ?? ''}`;
  appendFileSync(logFile, `\n$ ${command} ${args.join(' ')}\n${output}`);
  if (result.error) fail(`${command}: ${result.error.message}`);
  if (result.status !== 0) {
    fail(
      `${command} ${args.join(' ')} exited with code ${result.status}\n${output.trimEnd().split('\n').slice(-15).join('\n')}`,
    );
  }
  return result.stdout ?? '';
}

/** Like `run`, but other steps go on while the command runs. */
async function runAlongside(command, args) {
  const running = promisify(execFile)(command, args, { cwd: root, maxBuffer: 64 * 1024 * 1024 });
  running.child.stdin?.end();
  process.once('exit', () => running.child.kill());
  const { stdout, stderr, code = 0, message } = await running.catch((error) => error);
  // A code that is a string means that the command did not start.
  const error = typeof code === 'string' ? { message } : undefined;
  return outputOf(command, args, { stdout, stderr, status: code, error });
}

function inPath(command) {
  const folders = [...(process.env.PATH ?? '').split(delimiter), '/usr/sbin', '/sbin', '/usr/bin', '/bin'];
  return folders.map((folder) => join(folder, command)).find((file) => existsSync(file));
}

function requireNode() {
  const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
  const [needMajor, needMinor] = nodeVersionMin;
  if (major < needMajor || (major === needMajor && minor < needMinor)) {
    fail(`Node.js ${needMajor}.${needMinor} or newer is required, but this is ${process.versions.node}`);
  }
}

function requireRoot() {
  if (process.getuid?.() === 0) return;
  const script = process.env.npm_lifecycle_event ?? 'start';
  fail(
    `Enxame must run as root to create namespaces, mounts and cgroups.\nRun: sudo npm ${script === 'start' || script === 'test' ? script : `run ${script}`}`,
  );
}

/** Container images turn apt's cache off, and each call then spends two seconds on reading the lists. */
const aptCache = ['-o', `Dir::Cache::pkgcache=${join(buildDir, 'apt-cache.bin')}`];

let aptIsFresh = false;
function aptUpdate() {
  if (aptIsFresh) return;
  run('apt-get', ['update', '-q'], { env: { DEBIAN_FRONTEND: 'noninteractive' } });
  aptIsFresh = true;
}

function packageIsPresent(wanted) {
  return (
    wanted.commands.every((command) => inPath(command)) &&
    (wanted.files ?? []).every((file) => existsSync(file))
  );
}

function installDebianPackages(wanted) {
  const missing = wanted.filter((entry) => !packageIsPresent(entry));
  if (missing.length === 0) return 'present';
  for (const entry of missing) console.log(`    needs ${entry.name}: ${entry.why}`);
  if (!inPath('apt-get')) {
    fail(
      `apt-get is not available. Install these packages yourself, then try again: ${missing.map((entry) => `${entry.name} (${entry.commands.join(', ')})`).join('; ')}`,
    );
  }
  aptUpdate();
  // Wait for dpkg's lock, because a new machine is often running unattended upgrades.
  const options = ['-y', '-q', '--no-install-recommends', '-o', 'DPkg::Lock::Timeout=300'];
  run('apt-get', ['install', ...options, ...missing.map((entry) => entry.name)], {
    env: { DEBIAN_FRONTEND: 'noninteractive' },
  });
  return `installed ${missing.map((entry) => entry.name).join(', ')}`;
}

/** Returns whether this release has the package. A tool lists its package names for all supported releases. */
function isAvailable(name) {
  return run('apt-cache', [...aptCache, 'madison', name]).includes(' Packages');
}

function firstDependency(name) {
  if (name === undefined) return [];
  const listing = run('apt-cache', [...aptCache, 'depends', name]);
  return [...listing.matchAll(/^\s*Depends: (\S+)$/gm)].slice(0, 1).map((match) => match[1]);
}

/** Returns the files in `folder` that match a path such as `boot/vmlinuz-*`. Only a trailing `*` is supported. */
function filesLike(folder, path) {
  const [directory, name] = [join(folder, dirname(path)), basename(path)];
  if (!name.endsWith('*')) return existsSync(join(directory, name)) ? [join(directory, name)] : [];
  if (!existsSync(directory)) return [];
  const found = readdirSync(directory).filter((entry) => entry.startsWith(name.slice(0, -1)));
  return found.sort().map((entry) => join(directory, entry));
}

/** Unpacks a test-only program into build/tools, so that no service of it is ever installed or started. */
function provideTool(tool) {
  mkdirSync(toolsBin, { recursive: true });
  const link = join(toolsBin, tool.command);
  if (existsSync(link) && !(tool.ownLibraries && lstatSync(link).isSymbolicLink())) return;
  if (tool.conda) {
    const packages = [tool.conda, tool.beside ?? []].flat();
    const directory = cachedDirectory(tool.conda.name, packages, (result) => {
      for (const each of packages) unpackConda(each, result);
    });
    if (tool.beside) cpSync(directory, join(buildDir, 'tools', tool.command), { recursive: true });
    installProgram(join(directory, 'bin', tool.command));
    return;
  }
  const present = tool.preferPath ? inPath(tool.command) : undefined;
  if (present) {
    rmSync(link, { force: true });
    symlinkSync(present, link);
    return;
  }
  aptUpdate();
  const folder = join(buildDir, 'tools', tool.command);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const names = [...tool.debianPackages, ...firstDependency(tool.dependencyOf)].filter(isAvailable);
  if (names.length > 0)
    run('apt-get', [...aptCache, '-o', 'APT::Sandbox::User=root', 'download', '-q', ...names], {
      cwd: folder,
    });
  if (tool.otherRelease) {
    const options = aptOptionsOf(tool.otherRelease.name, 'deb', join(folder, 'apt'));
    run('apt-get', [...options, 'update', '-q']);
    run('apt-get', [...options, 'download', '-q', ...tool.otherRelease.packages], { cwd: folder });
    rmSync(join(folder, 'apt'), { recursive: true });
  }
  for (const file of readdirSync(folder).filter((name) => name.endsWith('.deb'))) {
    run('dpkg', ['-x', file, folder], { cwd: folder });
    rmSync(join(folder, file));
  }
  const program = tool.programs.flatMap((path) => filesLike(folder, path))[0];
  if (!program) fail(`cannot find ${tool.command} in the Debian package ${tool.debianPackages.join(' or ')}`);
  rmSync(link, { force: true });
  if (tool.ownLibraries) writeFileSync(link, wrapperOf(program, folder), { mode: 0o755 });
  else symlinkSync(program, link);
}

/** Replaces the program by renaming, because a local cluster may be running the old one. */
function installProgram(program) {
  const target = join(toolsBin, basename(program));
  if (existsSync(target) && readFileSync(target).equals(readFileSync(program))) return 'present';
  mkdirSync(toolsBin, { recursive: true });
  copyFileSync(program, `${target}.new`);
  renameSync(`${target}.new`, target);
  return 'unpacked';
}

function installRestic() {
  try {
    return installProgram(provideRestic(ownArchitecture).program);
  } catch (error) {
    if (forQuickTests) throw error;
    appendFileSync(logFile, `${error.message}\n`);
    return `not available, so backups to a target will not work: see ${logFile}`;
  }
}

/** Copies the Node.js that packages ship into the clone, because other users cannot read root's cache. */
function installNode() {
  const directory = dirname(dirname(ownNode));
  const stampFile = join(directory, 'source');
  try {
    const { files } = provideNode(ownArchitecture);
    if (existsSync(stampFile) && readFileSync(stampFile, 'utf8') === files) return 'present';
    rmSync(directory, { recursive: true, force: true });
    cpSync(files, directory, { recursive: true });
    chmodSync(ownNode, 0o755);
    const version = run(ownNode, ['--version']).trim();
    writeFileSync(stampFile, files);
    return `unpacked ${version}`;
  } catch (error) {
    if (forQuickTests) throw error;
    appendFileSync(logFile, `${error.message}\n`);
    rmSync(directory, { recursive: true, force: true });
    mkdirSync(dirname(ownNode), { recursive: true });
    symlinkSync(process.execPath, ownNode);
    return `not available, so this machine's ${process.version} is used: see ${logFile}`;
  }
}

/**
 * Returns a wrapper script for a program whose libraries were unpacked next to it, outside the system's search path.
 */
function wrapperOf(program, folder) {
  const libraries = ['usr/lib', 'lib'].map((path) => join(folder, path, 'x86_64-linux-gnu')).join(':');
  return `#!/bin/sh\nLD_LIBRARY_PATH='${libraries}' exec '${program}' "$@"\n`;
}

function provideTools() {
  for (const tool of tools) provideTool(tool);
  return `${tools.map((tool) => tool.command).join(', ')} in build/tools/bin`;
}

/** Runs `npm ci` unless this lock file is already installed. Compares the file's content, not its modification time. */
async function installNpmPackages() {
  const stampFile = join(root, 'node_modules', '.enxame-lock-sha256');
  const hash = createHash('sha256')
    .update(readFileSync(join(root, 'package-lock.json')))
    .digest('hex');
  const present = existsSync(stampFile) && readFileSync(stampFile, 'utf8') === hash;
  if (!present) await runAlongside('npm', ['ci', '--include=dev', '--no-audit', '--no-fund']);
  linkOwnCommands();
  if (!present) writeFileSync(stampFile, hash);
  return present ? 'present' : 'installed';
}

/**
 * Links the commands into node_modules/.bin, where `npx enxame` finds them. The `bin` file named in package.json exists
 * only in packages. If it existed in a clone, npx would install the project into its cache, which fails for everybody
 * but the clone's owner.
 */
function linkOwnCommands() {
  const folder = join(root, 'node_modules', '.bin');
  const present = readdirSync(folder);
  for (const [name, program] of ownCommands) {
    if (!present.includes(name)) symlinkSync(join('../..', program), join(folder, name));
  }
}

async function buildNative() {
  for (const library of ['runtime', 'images', 'network'])
    await runAlongside('make', ['--silent', '-C', `libs/${library}/native`]);
  return 'built';
}

async function buildTypeScript() {
  await runAlongside(ownNode, ['deploy/setup/build-typescript.mjs']);
  return 'built';
}

function buildDemoImage() {
  run(ownNode, ['deploy/demo/build-image.mjs']);
  return 'built';
}

/** Runs a setup script in a child process, concurrently with the other steps. Resolves with its output. */
async function runScript(name, ...args) {
  const running = promisify(execFile)(process.execPath, [join(root, 'deploy/setup', name), ...args]);
  process.once('exit', () => running.child.kill());
  return (await running).stdout.trim();
}

async function provideHaproxy() {
  try {
    return await runScript('haproxy.mjs', dirname(toolsBin), ...(forQuickTests ? ['--compile'] : []));
  } catch (error) {
    if (forQuickTests) throw error;
    appendFileSync(logFile, `${error.message}\n`);
    return `not available, so the HTTP gateway will not work: see ${logFile}`;
  }
}

/**
 * The stages run one after the other, and the steps of a stage at the same time. The asynchronous steps of a stage come
 * first, so that their commands are running while the others block this process.
 */
const stages = [
  [['Node.js', installNode]],
  [
    ['npm packages', installNpmPackages],
    ['restic', installRestic],
    ...(tools.length > 0 ? [['programs for tests', provideTools]] : []),
  ],
  [
    ['TypeScript', buildTypeScript],
    ['C programs', buildNative],
    ...(forTests
      ? [
          [
            'clients for tests',
            () => provideClients(join(buildDir, 'tools', 'clients'), aptUpdate, { forRelease }),
          ],
        ]
      : []),
  ],
  ...(forRelease
    ? [[['OCI validation', () => provideOciValidation(join(buildDir, 'tools', 'oci-validation'), aptUpdate)]]]
    : []),
  [['demo image', buildDemoImage]],
];

/** These run concurrently with all the stages. */
const longSteps = [
  ['HAProxy', provideHaproxy],
  ...(forTests
    ? [['machine for tests', () => runScript('machine-root.mjs', join(buildDir, 'tools', 'machine'))]]
    : []),
  ...(forBench
    ? [['WordPress', () => runScript('wordpress-root.mjs', join(buildDir, 'tools', 'wordpress'))]]
    : []),
];

/** Checks the Node.js version and root privileges before anything is written. Exits if a check fails. */
function requireGround() {
  try {
    requireNode();
    requireRoot();
  } catch (error) {
    if (!(error instanceof StepFailure)) throw error;
    console.error(error.message);
    process.exit(1);
  }
}

/** Every failure becomes a StepFailure that names the step. */
async function finish(step) {
  const [name, work] = step;
  const startedAt = performance.now();
  try {
    const outcome = await work();
    const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
    console.log(`  ${name.padEnd(20)} ${outcome} (${seconds} s)`);
  } catch (error) {
    appendFileSync(logFile, `${error.stack}\n`);
    fail(`"${name}": ${error.message}`);
  }
}

async function main() {
  requireGround();
  mkdirSync(buildDir, { recursive: true });
  if (existsSync(logFile) && statSync(logFile).size > 4 * 1024 * 1024) rmSync(logFile);
  appendFileSync(logFile, `\n=== set-up on ${new Date().toISOString()}\n`);
  console.log('Setting up');
  try {
    if (process.argv.includes('--cross-compiler'))
      return await finish(['cross compiler', () => installDebianPackages(packagingPackages)]);
    await finish(['Debian packages', () => installDebianPackages(packages)]);
    const alongside = Promise.all(longSteps.map(finish));
    // The `await` below reports a failure. Until then, it must not count as an unhandled rejection.
    alongside.catch(() => {});
    for (const stage of stages) await Promise.all(stage.map(finish));
    await alongside;
  } catch (error) {
    if (!(error instanceof StepFailure)) throw error;
    console.error(`\nSetup failed at step ${error.message}\n\nThe full output is in ${logFile}`);
    process.exit(1);
  }
}

await main();
