/** Packages from conda-forge, pinned by checksum and unpacked without conda. */
import { createHash } from 'node:crypto';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '../package/run.mjs';

const channel = 'https://conda.anaconda.org/conda-forge/linux-64';

export function requireChecksum(file, expected) {
  const actual = createHash('sha256').update(readFileSync(file)).digest('hex');
  if (actual !== expected)
    throw new Error(`${file} has the SHA-256 checksum ${actual} instead of ${expected}`);
}

/**
 * A .conda file is a zip archive of two tar archives: the package's files, and `info/`. Returns the package's purl,
 * which identifies it in the SBOM.
 */
export function unpackConda({ name, version, build, sha256 }, cwd) {
  const id = `${name}-${version}-${build}`;
  run('curl', ['-fsSLO', '--retry', '5', '--speed-time', '60', `${channel}/${id}.conda`], { cwd });
  requireChecksum(join(cwd, `${id}.conda`), sha256);
  run('unzip', ['-qo', `${id}.conda`], { cwd });
  const archives = ['pkg', 'info'].map((part) => `${part}-${id}.tar.zst`);
  for (const archive of archives)
    run('tar', ['--exclude=include', '--exclude=node_modules', '-xf', archive], { cwd });
  for (const file of [`${id}.conda`, ...archives]) rmSync(join(cwd, file));
  return `pkg:conda/${name}@${version}?build=${build}&channel=conda-forge&subdir=linux-64`;
}
