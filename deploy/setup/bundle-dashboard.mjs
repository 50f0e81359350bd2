/** Bundles apps/dashboard into dist/programs/dashboard, where the manager serves it from and the packages pick it up. */
import { build } from 'esbuild';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { npmComponent, packagesOf } from '../package/components.mjs';
import { noticesOf } from '../package/notices.mjs';
import { isNewerThanInputs } from './bundle-programs.mjs';

const source = 'apps/dashboard/src';

export async function bundleDashboard(root) {
  const folder = join(root, 'dist/programs/dashboard');
  const inputsFile = join(folder, 'inputs.json');
  if (isNewerThanInputs(root, inputsFile)) return;
  rmSync(folder, { recursive: true, force: true });
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: [`${source}/main.tsx`, `${source}/styles/styles.css`, `${source}/icon.svg`],
    outdir: join(folder, 'assets'),
    entryNames: '[name]-[hash]',
    loader: { '.svg': 'copy', '.woff2': 'file' },
    conditions: ['development'],
    bundle: true,
    // The terminal is loaded when a shell is opened.
    splitting: true,
    format: 'esm',
    target: ['chrome123', 'firefox121', 'safari17.5'],
    minify: true,
    legalComments: 'none',
    metafile: true,
    logLevel: 'warning',
  });
  const outputs = Object.keys(metafile.outputs).map((path) => basename(path));
  // `{{main.js}}` becomes the name of main-HASH.js.
  const page = readFileSync(join(root, source, 'index.html'), 'utf8').replace(
    /\{\{([\w-]+)(\.\w+)\}\}/g,
    (_all, name, extension) =>
      `/dashboard/assets/${outputs.find((file) => file.startsWith(`${name}-`) && file.endsWith(extension))}`,
  );
  writeFileSync(join(folder, 'index.html'), page);
  const inputs = Object.keys(metafile.inputs);
  const packages = packagesOf(inputs);
  writeFileSync(join(folder, 'packages.json'), JSON.stringify(packages));
  // Every browser gets a copy of these packages, so their notices are served too.
  const components = packages.map((directory) => npmComponent(join(root, directory)));
  writeFileSync(join(folder, 'assets/licenses.txt'), noticesOf(components));
  const own = inputs.filter((input) => !input.includes('node_modules/'));
  const others = [`${source}/index.html`, 'package-lock.json', 'deploy/setup/bundle-dashboard.mjs'];
  writeFileSync(inputsFile, JSON.stringify([...own, ...others]));
}
