/** A Compose project with data: PostgreSQL, and a web server and a worker that share uploads. Its clients record what was acknowledged. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { stringify } from 'yaml';
import { run, type TestCluster } from './cluster.js';
import { ImageRoot } from './image-root.js';
import { postgresChanges, postgresRoot, RecordingClient } from './postgres.js';
import { ProjectDirectory } from './project-directory.js';

export const stack = 'notes';
const ports = { db: 18_532, web: 18_533 };
const pauseMs = 200;

/** The web server and the worker write under a temporary name first, so that a killed task leaves no partial file. */
const upload = `#!/bin/sh
mkdir -p /uploads/in && echo "$QUERY_STRING" > /uploads/in/.$QUERY_STRING && mv /uploads/in/.$QUERY_STRING /uploads/in/$QUERY_STRING && printf '\\r\\nstored'
`;
const work = `#!/bin/sh
mkdir -p /uploads/in /uploads/done
while sleep 0.5; do cd /uploads/in; for name in *; do
  [ ! -e "$name" ] || [ -e ../done/$name ] || { cp $name ../done/.$HOSTNAME && mv ../done/.$HOSTNAME ../done/$name; }
done; done
`;
const list = `#!/bin/sh
printf '\\r\\n'; cat /uploads/done/*
`;

export type Role = 'db' | 'web' | 'worker';

export class DataProject {
  readonly directory: ProjectDirectory;
  /** What the next `save()` writes into the Compose file. */
  readonly services: Record<Role, { name: string; release: number; replicas: number }> = {
    db: { name: 'db', release: 0, replicas: 1 },
    web: { name: 'web', release: 0, replicas: 1 },
    worker: { name: 'worker', release: 0, replicas: 1 },
  };
  readonly rows = new RecordingClient(`127.0.0.1 port=${ports.db}`, (program, ...args) =>
    delay(pauseMs).then(() => run(program, args)),
  );
  /** For the database and the web server, and so for both volumes. */
  labels: string[] = [];
  /** When each upload was acknowledged. */
  readonly uploads = new Map<number, number>();
  #uploading: Promise<void> | undefined;
  #isStopped = false;

  constructor(cluster: TestCluster) {
    this.directory = new ProjectDirectory({ ...cluster.dockerEnvironment(), COMPOSE_PROJECT_NAME: stack });
  }

  async importImages(): Promise<void> {
    const app = new ImageRoot('app', 1000)
      .write('/www/cgi-bin/upload', upload)
      .write('/www/cgi-bin/list', list)
      .write('/work', work);
    const images = [
      ['db', postgresRoot(), postgresChanges],
      ['app', app.pack(), `-c 'ENV PATH=/bin' -c 'STOPSIGNAL SIGKILL'`],
    ] as const;
    for (const [name, archive, changes] of images) {
      const file = join(this.directory.path, `${name}.tar`);
      writeFileSync(file, archive);
      const { code, stderr } = await run('sh', ['-c', `docker import ${changes} ${file} notes/${name}:1`], {
        env: this.directory.environment,
      });
      if (code !== 0) throw new Error(stderr);
    }
  }

  /** Returns the file's path. */
  save(): string {
    const app = { image: 'notes/app:1', volumes: ['uploads:/uploads'] };
    const fixed = {
      db: { image: 'notes/db:1', volumes: ['rows:/data'], ports: [`0.0.0.0:${ports.db}:5432`] },
      web: { ...app, command: 'httpd -f -h /www', ports: [`${ports.web}:80`] },
      worker: { ...app, command: '/work' },
    };
    const services = Object.entries(this.services).map(([role, { name, release, replicas }]) => {
      const labels = this.labels.length > 0 && role !== 'worker' ? { labels: this.labels } : {};
      const deploy = {
        replicas,
        ...labels,
        restart_policy: { delay: '1s' },
        update_config: { monitor: '500ms' },
      };
      return [name, { ...fixed[role as Role], environment: [`RELEASE=${release}`], deploy }];
    });
    const file = {
      version: '3.8',
      services: Object.fromEntries(services),
      volumes: { rows: {}, uploads: {} },
    };
    this.directory.write({ 'compose.yml': stringify(file) });
    return join(this.directory.path, 'compose.yml');
  }

  async #call(script: string): Promise<string> {
    const response = await fetch(`http://127.0.0.1:${ports.web}/cgi-bin/${script}`, {
      signal: AbortSignal.timeout(5_000),
    });
    return response.text();
  }

  startClients(): void {
    this.rows.start();
    this.#uploading = (async () => {
      for (let id = 1; !this.#isStopped; id++) {
        if ((await this.#call(`upload?${id}`).catch(String)) === 'stored') this.uploads.set(id, Date.now());
        await delay(pauseMs);
      }
    })();
  }

  async stopClients(): Promise<void> {
    this.#isStopped = true;
    await Promise.all([this.rows.stop(), this.#uploading]);
  }

  /** Returns the acknowledged uploads for which the web server cannot read the worker's copy. */
  async lostUploads(): Promise<number[]> {
    const stored = new Set((await this.#call('list')).split('\n').map(Number));
    return [...this.uploads.keys()].filter((id) => !stored.has(id));
  }
}
