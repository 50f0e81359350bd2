/**
 * The `prepare` script in package.json. It builds the project for `npm pack`, and for `npm install git+...`, whose
 * clone has no build. npm also runs it for a plain `npm install` and for `npx enxame` in the project. It detects those
 * cases from the environment and builds nothing. With `--after`, this is the `postpack` script.
 */
import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ownArchitecture } from './architectures.mjs';
import { bundledPackages, goModulesIn, haproxyComponents, nativeLibraries } from './components.mjs';
import { buildHaproxy } from './haproxy-build.mjs';
import { writeNotices } from './notices.mjs';
import { provideRestic } from './restic.mjs';
import { run } from './run.mjs';

const root = fileURLToPath(new URL('../..', import.meta.url));
const manifest = join(root, 'package.json');
const savedManifest = join(root, 'dist/package.json.saved');

function build() {
  const cwd = root;
  // Run `npm ci` without npm's variables. They may carry --global, which would install the compiler outside the clone.
  if (!existsSync(join(root, 'node_modules/@typescript/native'))) {
    const env = Object.entries(process.env).filter(([name]) => !name.toLowerCase().startsWith('npm_'));
    run('npm', ['ci', '--include=dev', '--ignore-scripts', '--no-audit'], {
      cwd,
      env: Object.fromEntries(env),
    });
  }
  run(process.execPath, ['deploy/setup/build-typescript.mjs'], { cwd });
  try {
    for (const library of ['runtime', 'images', 'network'])
      run('make', ['--silent', '-C', `libs/${library}/native`], { cwd });
  } catch (cause) {
    throw new Error(
      `cannot compile the C programs. Install a compiler and libraries with: apt install make gcc libc6-dev linux-libc-dev libisal-dev libzstd-dev\n${cause.message}`,
    );
  }
  run(process.execPath, ['deploy/demo/build-image.mjs'], { cwd });
  const isal = 'libisal.so.2';
  const library = run('cc', [`-print-file-name=${isal}`]).trim();
  copyFileSync(realpathSync(library), join(root, 'libs/images/native/build', isal));
  // The package's `bin` file must not exist in a normal clone. Otherwise npx would install the project into its cache.
  mkdirSync(join(root, 'dist/package'), { recursive: true });
  writeFileSync(
    join(root, 'dist/package/enxame.js'),
    "#!/usr/bin/env node\nimport '../programs/enxame.js';\n",
    {
      mode: 0o755,
    },
  );
  // The C libraries' versions and licences come from dpkg. Without dpkg, the package is only for this machine's use.
  const components = [...bundledPackages(root), ...(existsSync('/var/lib/dpkg') ? nativeLibraries() : [])];
  try {
    const haproxy = buildHaproxy();
    components.push(...haproxyComponents(haproxy));
    cpSync(haproxy, join(root, 'dist/package/haproxy'), { recursive: true });
  } catch (error) {
    // Only warn, because everything but the gateway works without HAProxy. A machine without apt cannot build it.
    console.error(
      `Warning: cannot build HAProxy, so this package has no HTTP gateway. It needs: apt install debian-archive-keyring patch xz-utils\n${error.message}`,
    );
  }
  try {
    const { program, component } = provideRestic(ownArchitecture);
    components.push({ ...component, modules: goModulesIn(program) });
    cpSync(program, join(root, 'dist/package/restic/restic'));
  } catch (error) {
    console.error(
      `Warning: cannot download restic, so this package cannot use a backup target. It needs: apt install curl unzip zstd\n${error.message}`,
    );
  }
  const { name, version } = JSON.parse(readFileSync(manifest, 'utf8'));
  writeNotices(join(root, 'dist/package'), { name, version }, components);
}

/**
 * The programs are bundles, so an installation needs none of the dependencies. npm packs the clone's own package.json,
 * so that is changed until `postpack`. If packing is interrupted, the clone still builds.
 */
function hideDependencies() {
  const { dependencies, ...rest } = JSON.parse(readFileSync(manifest, 'utf8'));
  if (dependencies === undefined) return;
  copyFileSync(manifest, savedManifest);
  const devDependencies = { ...dependencies, ...rest.devDependencies };
  writeFileSync(manifest, `${JSON.stringify({ ...rest, devDependencies }, null, 2)}\n`);
}

function cleanUp() {
  if (existsSync(savedManifest)) copyFileSync(savedManifest, manifest);
  for (const path of [savedManifest, join(root, 'dist/package')])
    rmSync(path, { recursive: true, force: true });
}

// `npx enxame` in a clone links the project into npm's cache and runs this script. That must not trigger a build.
const { npm_package_resolved: resolved = 'null', npm_command: command } = process.env;
if (process.argv.includes('--after')) cleanUp();
else if (resolved !== 'null') {
  build();
  if (command === 'pack') hideDependencies();
}
