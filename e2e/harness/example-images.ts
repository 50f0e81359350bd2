/**
 * Stand-ins for the public images of `deploy/examples/shop`, under their names. They hold this machine's Node.js and Debian's
 * PostgreSQL and nginx, and start as the official images do. Only `npm` is a script, because the real one needs a registry.
 */
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { TestCluster } from './cluster.js';
import { ImageRoot } from './image-root.js';
import { postgresFiles } from './postgres.js';

const repository = fileURLToPath(new URL('../../..', import.meta.url));

export interface StandInImage {
  name: string;
  /** Dockerfile instructions, each for one `--change` of `docker import`. */
  changes: string[];
  /** A tar archive of its files. */
  root: Buffer;
}

function node(): StandInImage {
  const root = new ImageRoot('node', 1000)
    .programs([process.execPath])
    .copy(join(repository, 'node_modules/postgres'), '/opt/packages/postgres')
    .write('/sbin/npm', '#!/bin/sh\ncp -r /opt/packages node_modules\n');
  const changes = [`ENV PATH=/sbin:${dirname(process.execPath)}:/bin`, 'CMD ["node"]'];
  return { name: 'node:22-alpine', changes, root: root.pack() };
}

function postgres(): StandInImage {
  const { root, bin } = postgresFiles();
  const data = '/var/lib/postgresql/data';
  const start = `#!/bin/sh
set -e
if [ ! -e ${data}/PG_VERSION ]; then
  initdb -A scram-sha-256 --pwfile "$POSTGRES_PASSWORD_FILE" --no-locale --no-sync
  echo 'host all all all scram-sha-256' >> ${data}/pg_hba.conf
fi
exec postgres -h '*' -k /tmp -c shared_buffers=8MB
`;
  const changes = [
    `ENV PATH=${bin}:/bin PGDATA=${data}`,
    'USER postgres',
    'STOPSIGNAL SIGINT',
    'EXPOSE 5432',
    'CMD ["/start"]',
  ];
  return { name: 'postgres:17-alpine', changes, root: root.home(data).write('/start', start).pack() };
}

function nginx(): StandInImage {
  const settings = `user nginx;
error_log stderr;
pid /tmp/nginx.pid;
events {}
http {
  access_log /dev/stdout;
  include /etc/nginx/conf.d/*.conf;
}
`;
  const root = new ImageRoot('nginx', 101)
    .programs(['/usr/sbin/nginx'], join(repository, 'build/tools/nginx'))
    .home('/var/lib/nginx')
    .write('/etc/nginx/nginx.conf', settings)
    .write('/etc/nginx/conf.d/default.conf', 'server { listen 80; }\n');
  const changes = [
    'ENV PATH=/usr/sbin:/bin',
    'STOPSIGNAL SIGQUIT',
    'EXPOSE 80',
    'CMD ["nginx", "-g", "daemon off;"]',
  ];
  return { name: 'nginx:1.28-alpine', changes, root: root.pack() };
}

export function exampleImages(): StandInImage[] {
  return [node(), postgres(), nginx()];
}

/**
 * Imports the images on the first manager. They are then available to the whole cluster, and no registry is contacted.
 */
export async function importExampleImages(cluster: TestCluster): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'enxame-images-'));
  try {
    for (const { name, changes, root } of exampleImages()) {
      const file = join(directory, 'root.tar');
      writeFileSync(file, root);
      await cluster.docker(['import', ...changes.flatMap((change) => ['--change', change]), file, name]);
    }
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Copies the example to a directory, without a `.env` that somebody has put into the repository's copy. */
export function copyExample(directory: string): void {
  const filter = (path: string): boolean => !/\/shop\/(\.env|app\/node_modules)$/.test(path);
  cpSync(join(repository, 'deploy/examples/shop'), directory, { recursive: true, filter });
}
