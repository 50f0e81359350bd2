#!/usr/bin/env node
/**
 * `npm run build:ts`: removes output whose source is gone, compiles the TypeScript, and bundles the programs and the
 * dashboard.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../..', import.meta.url));

/** Removes compiled files whose source is gone. Otherwise a deleted or renamed spec would keep running. */
function removeOrphans(folder) {
  const emitted = join(root, 'dist', folder);
  if (!existsSync(emitted)) return;
  for (const entry of readdirSync(emitted, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    if (!entry.isDirectory()) {
      const source = path.replace(/\.js(\.map)?$/, '.ts');
      if (source !== path && !existsSync(join(root, source))) rmSync(join(root, 'dist', path));
    } else if (existsSync(join(root, path))) removeOrphans(path);
    else rmSync(join(root, 'dist', path), { recursive: true });
  }
}

function compile() {
  const compiler = join(root, 'node_modules/@typescript/native/bin/tsc');
  // The compiler's threads repeat each other's work. With two processors, one thread is as fast at half the cost.
  const threads = availableParallelism() <= 2 ? ['--singleThreaded'] : [];
  const result = spawnSync(process.execPath, [compiler, '-p', 'tsconfig.json', ...threads], {
    cwd: root,
    // The compiler is a Go program. By default it collects garbage whenever its heap doubles, which is slow.
    env: { GOGC: '800', GOMEMLIMIT: '2GiB', ...process.env },
    stdio: 'inherit',
  });
  if (result.status !== 0) process.exit(result.status ?? 1);
}

for (const folder of ['apps', 'libs', 'e2e']) removeOrphans(folder);
compile();
// Imported late, so that type errors are reported without loading the bundler.
const { bundlePrograms } = await import('./bundle-programs.mjs');
const { bundleDashboard } = await import('./bundle-dashboard.mjs');
await Promise.all([bundlePrograms(root), bundleDashboard(root)]);
