/** Bundles apps/dashboard into dist/programs/dashboard, where the manager serves it from and the packages pick it up. */
import { build } from 'esbuild';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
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
  writeFileSync(join(folder, 'assets/licenses.txt'), licensesOf(root, inputs));
  const own = inputs.filter((input) => !input.includes('node_modules/'));
  const others = [`${source}/index.html`, 'package-lock.json', 'deploy/setup/bundle-dashboard.mjs'];
  writeFileSync(inputsFile, JSON.stringify([...own, ...others]));
}

/** The licenses of the bundled packages and the font require their text to go with every copy. */
function licensesOf(root, inputs) {
  const packages = new Set(
    inputs.flatMap((input) => /node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(input)?.[1] ?? []),
  );
  return [...packages]
    .map((name) => `${name}\n\n${readFileSync(join(root, 'node_modules', name, 'LICENSE'), 'utf8')}`)
    .join('\n\n');
}
