/**
 * The programs of an earlier version, built from the repository's history with today's packages, and kept in build/.
 */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const ownTree = fileURLToPath(new URL('../../..', import.meta.url));

/** What the programs find by their own place. */
const installed = [
  'package.json',
  'dist/programs',
  'libs/runtime/native/build/enxame-launcher',
  'libs/images/native/build/enxame-unpack',
  'libs/network/native/build/enxame-ports',
];

function run(command: string, args: readonly string[], cwd: string): void {
  const { status, stderr, stdout } = spawnSync(command, args, { cwd, encoding: 'utf8' });
  if (status !== 0) throw new Error(`${command} ${args.join(' ')} ended with ${status}\n${stdout}${stderr}`);
}

/** Gives the folder of its programs. The first time takes as long as a build does. */
export function earlierVersion(commit: string): string {
  const folder = join(ownTree, 'build/versions', commit);
  if (existsSync(folder)) return folder;
  const source = `${folder}.source`;
  rmSync(source, { recursive: true, force: true });
  mkdirSync(source, { recursive: true });
  // A clone without its history has no such commit: `git fetch --unshallow` brings it.
  run('bash', ['-o', 'pipefail', '-c', `git archive ${commit} | tar -x -C '${source}'`], ownTree);
  // Packages that earlier versions alone import, as sorted-btree, stay among the devDependencies for this.
  symlinkSync(join(ownTree, 'node_modules'), join(source, 'node_modules'));
  // Packages may have other types by now.
  const compile = ['node_modules/@typescript/native/bin/tsc', '-p', 'tsconfig.json', '--noCheck'];
  run(process.execPath, compile, source);
  const bundle = `(await import('./deploy/setup/bundle-programs.mjs')).bundlePrograms(process.cwd())`;
  run(process.execPath, ['--input-type=module', '--eval', `await ${bundle}`], source);
  for (const library of ['runtime', 'images', 'network'])
    run('make', ['--silent', '-C', `libs/${library}/native`], source);
  install(source, `${folder}.new`);
  renameSync(`${folder}.new`, folder);
  rmSync(source, { recursive: true, force: true });
  return folder;
}

/** Puts the programs of a built tree into a folder, in place of those that are there. Running ones keep theirs. */
export function install(tree: string, folder: string): void {
  for (const path of installed) {
    if (!existsSync(join(tree, path))) continue;
    const target = join(folder, path);
    rmSync(target, { recursive: true, force: true });
    cpSync(join(tree, path), target, { recursive: true });
  }
}
