/**
 * `node earlier-version.mjs COMMIT PATH...` builds an earlier version from the repository's history, with today's npm packages.
 * Prints the cached directory that contains these paths of the build.
 */
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { run } from '../package/run.mjs';
import { cachedDirectory } from './cache.mjs';

const root = fileURLToPath(new URL('../..', import.meta.url));
const [commit = '', ...paths] = process.argv.slice(2);

/** @param {string} result */
function build(result) {
  const cwd = join(result, 'source');
  mkdirSync(cwd);
  // A shallow clone lacks the commit: `git fetch --unshallow` gets it.
  run('bash', ['-o', 'pipefail', '-c', 'git archive "$0" | tar -x -C "$1"', commit, cwd], { cwd: root });
  // A package that only the previous release imports must stay in devDependencies until the next release.
  symlinkSync(join(root, 'node_modules'), join(cwd, 'node_modules'));
  // Skip type checking, because the packages' types may have changed since that commit.
  run(process.execPath, ['node_modules/@typescript/native/bin/tsc', '-p', 'tsconfig.json', '--noCheck'], {
    cwd,
    env: { GOGC: '800', GOMEMLIMIT: '2GiB', ...process.env },
  });
  const bundle = `await (await import('./deploy/setup/bundle-programs.mjs')).bundlePrograms(process.cwd())`;
  run(process.execPath, ['--input-type=module', '--eval', bundle], { cwd });
  for (const library of ['runtime', 'images', 'network'])
    run('make', ['--silent', '-C', `libs/${library}/native`], { cwd });
  for (const path of paths)
    if (existsSync(join(cwd, path))) cpSync(join(cwd, path), join(result, path), { recursive: true });
  rmSync(cwd, { recursive: true });
}

const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'));
// This entry describes Enxame itself. Its version changes with every release, and does not affect the build.
delete packages[''];
console.log(cachedDirectory(`version-${commit}`, [paths, packages], build));
