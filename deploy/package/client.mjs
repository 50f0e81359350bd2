#!/usr/bin/env node
/**
 * `npm run package:client`: the `enxame` command alone, as an npm tarball for laptops and CI. Building and installing it need
 * only Node.js: no root, no compiler and no Linux.
 */
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bundledPackages } from './components.mjs';
import { writeNotices } from './notices.mjs';
import { run } from './run.mjs';

const root = fileURLToPath(new URL('../..', import.meta.url));

/** Packs the programs that were built last. Returns the tarball's path. */
export function makeClientPackage(output) {
  const { version, license, engines } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  mkdirSync(output, { recursive: true });
  const files = mkdtempSync(join(output, 'client-'));
  try {
    const command = readdirSync(join(root, 'dist/programs')).filter((name) => name.startsWith('enxame'));
    for (const name of [...command, 'build.json'])
      copyFileSync(join(root, 'dist/programs', name), join(files, name));
    copyFileSync(join(root, 'LICENSE'), join(files, 'LICENSE'));
    writeNotices(files, { name: 'enxame-client', version }, bundledPackages(root, { clientOnly: true }));
    const description = 'The enxame command, for managing Enxame clusters from another machine';
    const manifest = { name: 'enxame-client', version, description, license, engines, type: 'module' };
    writeFileSync(join(files, 'package.json'), JSON.stringify({ ...manifest, bin: { enxame: 'enxame.js' } }));
    const name = npm(['pack', '--silent'], files).trim();
    renameSync(join(files, name), join(output, name));
    return join(output, name);
  } finally {
    rmSync(files, { recursive: true });
  }
}

/** On Windows npm is a batch file, which needs a shell. */
const npm = (args, cwd) => run('npm', args, { cwd, shell: process.platform === 'win32' });

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  if (!existsSync(join(root, 'node_modules/@typescript/native')))
    npm(['ci', '--include=dev', '--ignore-scripts', '--no-audit', '--no-fund'], root);
  run(process.execPath, ['deploy/setup/build-typescript.mjs'], { cwd: root });
  console.log(makeClientPackage(join(root, 'build', 'package')));
}
