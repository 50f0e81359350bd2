/** One image with Debian's WordPress, Apache, PHP and MariaDB. It runs Apache unless its command is `/database`. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const wordpress = {
  image: 'bench/wordpress:1',
  host: 'blog.localhost',
  uploads: '/var/lib/wordpress/wp-content/uploads',
  staticFile: '/wp-includes/js/wp-embed.min.js',
};

/** Unpacked by `deploy/setup/setup.mjs --for-bench`. */
const unpacked = fileURLToPath(new URL('../../../../build/tools/wordpress', import.meta.url));
const unused = ['dev/*', 'usr/bin/maria*', 'usr/share/doc', 'usr/share/locale', 'usr/share/man', '*/perl*'];

const modules = {
  mpm_prefork: 'mod_mpm_prefork',
  authz_core: 'mod_authz_core',
  dir: 'mod_dir',
  php: 'libphp8.2',
};

const files = {
  '/etc/passwd': 'root:x:0:0::/:/bin/sh\nwww-data:x:33:33::/tmp:/bin/sh\n',
  '/etc/group': 'root:x:0:\nwww-data:x:33:\n',
  // The numbers of processes and the keep-alive time are those of the official image.
  '/etc/apache2/bench.conf': `${Object.entries(modules)
    .map(([name, file]) => `LoadModule ${name}_module /usr/lib/apache2/modules/${file}.so`)
    .join('\n')}
ServerName ${wordpress.host}
Listen 80
User www-data
Group www-data
PidFile /tmp/apache.pid
DefaultRuntimeDir /tmp
ErrorLog /proc/self/fd/2
StartServers 5
MinSpareServers 5
MaxSpareServers 10
MaxRequestWorkers 150
KeepAliveTimeout 5
DocumentRoot /usr/share/wordpress
DirectoryIndex index.php
PHPIniDir /etc/php
<FilesMatch \\.php$>
  SetHandler application/x-httpd-php
</FilesMatch>
`,
  '/etc/php/php.ini': `zend_extension=opcache
${['mysqlnd', 'mysqli', 'ctype', 'iconv'].map((name) => `extension=${name}`).join('\n')}
display_errors=Off
log_errors=On
error_reporting=E_ALL & ~E_DEPRECATED
`,
  '/etc/wordpress/config-default.php': `<?php
define('DB_HOST', PHP_SAPI === 'cli' ? '127.0.0.1' : 'db');
define('DB_PASSWORD', '');
define('WP_HOME', 'https://${wordpress.host}');
define('WP_SITEURL', WP_HOME);
define('WP_DEFAULT_THEME', 'twentytwentyone');
define('WP_CONTENT_DIR', '/usr/share/wordpress/wp-content');
define('DISABLE_WP_CRON', true);
`,
  '/usr/share/wordpress/wp-content/mu-plugins/bench.php': `<?php
add_filter('pre_http_request', fn() => new WP_Error('bench', 'The benchmark makes no outgoing requests.'));
add_filter('pre_wp_mail', '__return_true');
// Stands for a slow page, such as a search or a checkout.
usleep(1000 * (int) ($_GET['delay'] ?? 0));
`,
  '/install.php': `<?php
mysqli_report(MYSQLI_REPORT_OFF);
while (!($server = @mysqli_connect('127.0.0.1', 'wordpress'))) usleep(200000);
$server->query('create database wordpress');
$_SERVER['HTTP_HOST'] = '${wordpress.host}';
define('WP_INSTALLING', true);
require '/usr/share/wordpress/wp-load.php';
require ABSPATH . 'wp-admin/includes/upgrade.php';
wp_install('Blog', 'admin', 'admin@example.com', false);
touch('/tmp/installed');
`,
  '/database': `#!/bin/sh
/bin/busybox mkdir -p /tmp/db
/usr/bin/php8.2 -c /etc/php/php.ini /install.php &
exec /usr/sbin/mariadbd --no-defaults --user=root --datadir=/tmp/db --socket=/tmp/db.sock --skip-grant-tables \\
  --skip-name-resolve --innodb-buffer-pool-size=16M --innodb-log-file-size=8M --innodb-flush-log-at-trx-commit=0
`,
};

/** Writes the image's files into `folder`. Returns the arguments of the docker command that imports them. */
export function packWordpress(folder: string): string[] {
  if (!existsSync(unpacked))
    throw new Error('WordPress is missing. Run: node deploy/setup/setup.mjs --for-bench');
  const [own, archive] = [join(folder, 'own'), join(folder, 'wordpress.tar')];
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(own, path)), { recursive: true });
    writeFileSync(join(own, path), text, { mode: text.startsWith('#!') ? 0o755 : 0o644 });
  }
  mkdirSync(join(own, 'bin'));
  symlinkSync('busybox', join(own, 'bin/sh'));
  const excludes = unused.map((path) => `--exclude=${path}`);
  const added = [...Object.keys(files), '/bin/sh'].map((path) => `.${path}`);
  execFileSync('tar', ['-cf', archive, ...excludes, '-C', unpacked, '.', '-C', own, ...added]);
  const changes = [
    'CMD ["/usr/sbin/apache2", "-f", "/etc/apache2/bench.conf", "-DFOREGROUND"]',
    'EXPOSE 80',
    // Apache's graceful stop, as in the official image.
    'STOPSIGNAL SIGWINCH',
  ];
  return ['import', ...changes.flatMap((change) => ['--change', change]), archive, wordpress.image];
}
