/** Packs a tree of files as a .deb or a tarball. The same tree and timestamp produce the same bytes. */
import { chmodSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { run } from './run.mjs';

const here = dirname(fileURLToPath(import.meta.url));

/** Returns a script with the text of removal.sh in place of the line that reads that file. */
function selfContained(name) {
  const read = (path) => readFileSync(join(here, path), 'utf8');
  return read(name).replace(/^\. .*\/removal\.sh"?\n/m, () => read('removal.sh'));
}

export function makeDebianPackage({ files, output, version, architecture, builtAtSeconds }) {
  const control = join(files, 'DEBIAN');
  mkdirSync(control);
  const installedKiB = run('du', ['-sk', '--apparent-size', files]).split('\t')[0];
  const template = readFileSync(join(here, 'debian/control'), 'utf8');
  const values = { version, architecture, 'installed-size': installedKiB };
  writeFileSync(
    join(control, 'control'),
    template.replace(/\{([a-z-]+)\}/g, (_whole, name) => values[name]),
  );
  for (const name of readdirSync(join(here, 'debian')).filter((name) => name !== 'control')) {
    writeFileSync(join(control, name), selfContained(`debian/${name}`));
    chmodSync(join(control, name), /^(pre|post)/.test(name) ? 0o755 : 0o644);
  }
  const file = join(output, `enxame_${version}_${architecture}.deb`);
  // Every distribution whose glibc is new enough for the programs has a dpkg that reads zstd.
  run('dpkg-deb', ['--root-owner-group', '-Zzstd', '-z9', '--build', files, `${file}.new`], {
    env: { ...process.env, SOURCE_DATE_EPOCH: String(builtAtSeconds) },
  });
  renameSync(`${file}.new`, file);
  rmSync(control, { recursive: true });
  return file;
}

/** For machines without dpkg: the same files, with a script that installs and removes them. */
export function makeTarball({ files, output, version, architecture, builtAtSeconds }) {
  writeFileSync(join(files, 'install.sh'), selfContained('install.sh'));
  chmodSync(join(files, 'install.sh'), 0o755);
  const name = `enxame-${version}-${architecture}`;
  const file = join(output, `${name}.tar.gz`);
  const sameBytes = [
    '--sort=name',
    `--mtime=@${builtAtSeconds}`,
    '--owner=0',
    '--group=0',
    '--numeric-owner',
  ];
  run('tar', [...sameBytes, `--transform=s,^\\.,${name},rSH`, '-czf', file, '-C', files, '.']);
  return file;
}
