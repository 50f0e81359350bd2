/**
 * `node wordpress-root.mjs LINK` provides the files of Debian's WordPress, Apache, PHP and MariaDB, from which a
 * benchmark builds its image. The packages are only unpacked, so the benchmark writes their configuration itself.
 */
import { mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { dirname } from 'node:path';
import { run } from '../package/run.mjs';
import { cachedDirectory } from './cache.mjs';

const release = 'bookworm';
const key = '/usr/share/keyrings/debian-archive-keyring.gpg';
const source = `deb [signed-by=${key}] http://deb.debian.org/debian ${release} main`;
const packages = [
  'wordpress',
  'wordpress-theme-twentytwentyone',
  'apache2',
  'libapache2-mod-php',
  'php-mysql',
  'mariadb-server-core',
  'busybox',
];
const options = ['--mode=root', '--variant=extract', '--format=directory', `--include=${packages.join(',')}`];

const root = cachedDirectory('wordpress', [source, options], (directory) => {
  run('mmdebstrap', [...options, release, directory, source]);
});
const [link = ''] = process.argv.slice(2);
mkdirSync(dirname(link), { recursive: true });
rmSync(link, { recursive: true, force: true });
symlinkSync(root, link);
console.log(`WordPress in ${root}`);
