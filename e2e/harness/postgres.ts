/** Debian's PostgreSQL as a local image, and a client that records which rows the server has acknowledged. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { CommandResult } from './cluster.js';
import { ImageRoot } from './image-root.js';

/** Unpacked by `deploy/setup/setup.mjs --for-tests`. */
const unpacked = fileURLToPath(new URL('../../../build/tools/psql', import.meta.url));
const psql = fileURLToPath(new URL('../../../build/tools/bin/psql', import.meta.url));

/** Like the official image: an empty volume gets a new database. */
const entrypoint = (bin: string): string => `#!/bin/sh
set -e
if [ ! -e /data/db ]; then
  rm -rf /data/new
  ${bin}/initdb -D /data/new -A trust --no-locale --no-sync
  echo 'host all all all trust' >> /data/new/pg_hba.conf
  mv /data/new /data/db
fi
exec ${bin}/postgres -D /data/db -h '*' -k /tmp -c shared_buffers=8MB
`;

/** The options of `docker import` for `postgresRoot()`. */
export const postgresChanges = `-c 'CMD ["/start"]' -c 'USER postgres' -c 'ENV PATH=/bin' -c 'STOPSIGNAL SIGINT'`;

/**
 * Returns an image root with the server, `pg_isready` and the programs in `more`, and the directory of those programs.
 */
export function postgresFiles(more: readonly string[] = []): { root: ImageRoot; bin: string } {
  const [version = ''] = readdirSync(join(unpacked, 'usr/lib/postgresql'));
  const [home, share] = [`/usr/lib/postgresql/${version}`, `/usr/share/postgresql/${version}`];
  const programs = ['bin/postgres', 'bin/initdb', 'bin/pg_isready', 'lib/plpgsql.so', 'lib/dict_snowball.so'];
  const root = new ImageRoot('postgres', 999).copy(unpacked + share, share);
  return {
    root: root.programs(
      [...programs, ...more.map((name) => `bin/${name}`)].map((file) => join(home, file)),
      unpacked,
    ),
    bin: `${home}/bin`,
  };
}

/** The image's files as a tar archive. `clients`: programs to add, such as `pg_dump`. */
export function postgresRoot(clients: readonly string[] = []): Buffer {
  const { root, bin } = postgresFiles();
  for (const name of clients)
    root.programs([`${bin}/${name}`], unpacked).write(`/bin/${name}`, `#!/bin/sh\nexec ${bin}/${name} "$@"`);
  return root.home('/data').write('/start', entrypoint(bin)).pack();
}

/** The shell words that run a program such as `pg_dump` on this machine. */
export function postgresClient(name: string): string {
  return `LD_LIBRARY_PATH=${unpacked}/usr/lib/x86_64-linux-gnu ${unpacked}/usr/lib/postgresql/*/bin/${name}`;
}

export class RecordingClient {
  readonly #run: (program: string, ...args: string[]) => Promise<CommandResult>;
  /** When each row was acknowledged. */
  readonly times = new Map<number, number>();
  #writing: Promise<void> | undefined;
  #isStopped = false;

  /** `run` executes a command on the client's machine. */
  constructor(
    readonly host: string,
    run: (program: string, ...args: string[]) => Promise<CommandResult>,
  ) {
    this.#run = run;
  }

  get acknowledged(): number {
    return this.times.size;
  }

  async query(sql: string): Promise<string> {
    const target = `host=${this.host} user=postgres connect_timeout=2 tcp_user_timeout=5000`;
    const { code, stdout, stderr } = await this.#run(psql, '-XAtq', '-c', sql, target);
    if (code !== 0) throw new Error(stderr);
    return stdout.trim();
  }

  /** Inserts rows until `stop`. It creates its table whenever that is missing, as an application would in an empty database. */
  start(): void {
    this.#writing = (async () => {
      for (let id = 1; !this.#isStopped; id++) {
        await this.query(`create table if not exists rows (id int); insert into rows values (${id})`).then(
          () => this.times.set(id, Date.now()),
          () => undefined,
        );
        await sleep(50);
      }
    })();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#writing;
  }

  /** Acknowledged rows that the database does not have. */
  async lost(): Promise<number[]> {
    const expected = [...this.times.keys()];
    const stored = new Set((await this.query('select id from rows')).split('\n').map(Number));
    return expected.filter((id) => !stored.has(id));
  }
}
