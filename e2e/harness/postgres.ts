/** Debian's PostgreSQL as a local image, and a client that records which rows the server has acknowledged. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { CommandResult } from './cluster.js';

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

/** The image's files as a tar archive. */
export function postgresRoot(): Buffer {
  const root = mkdtempSync(join(tmpdir(), 'enxame-postgres-'));
  try {
    const [version = ''] = readdirSync(join(unpacked, 'usr/lib/postgresql'));
    const home = `/usr/lib/postgresql/${version}`;
    const programs = ['bin/postgres', 'bin/initdb', 'lib/plpgsql.so', 'lib/dict_snowball.so'].map((file) =>
      join(home, file),
    );
    for (const path of [...programs, `/usr/share/postgresql/${version}`])
      cpSync(join(unpacked, path), join(root, path), { recursive: true });
    for (const library of librariesOf(programs.map((path) => join(unpacked, path))))
      cpSync(library, join(root, library.replace(unpacked, '')), { dereference: true });
    for (const directory of ['bin', 'etc', 'tmp', 'data']) mkdirSync(join(root, directory));
    cpSync('/bin/busybox', join(root, 'bin/busybox'));
    for (const command of ['sh', 'rm', 'mv']) symlinkSync('busybox', join(root, 'bin', command));
    writeFileSync(join(root, 'etc/passwd'), 'root:x:0:0::/:/bin/sh\npostgres:x:999:999::/data:/bin/sh\n');
    writeFileSync(join(root, 'etc/group'), 'root:x:0:\npostgres:x:999:\n');
    writeFileSync(join(root, 'start'), entrypoint(`${home}/bin`), { mode: 0o755 });
    execFileSync('sh', ['-c', 'chmod -R a+rX . && chmod 1777 tmp && chown 999:999 data'], { cwd: root });
    return execFileSync('tar', ['-c', '-C', root, '.'], { maxBuffer: 2 ** 29 });
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

function librariesOf(programs: readonly string[]): string[] {
  const LD_LIBRARY_PATH = ['usr/lib', 'lib']
    .map((path) => join(unpacked, path, 'x86_64-linux-gnu'))
    .join(':');
  const listed = execFileSync('ldd', programs, {
    encoding: 'utf8',
    env: { ...process.env, LD_LIBRARY_PATH },
  });
  const paths = Array.from(listed.matchAll(/(\/\S+) \(0x/g), (match) => match[1]!);
  return [...new Map(paths.map((path) => [basename(path), path])).values()];
}

export class RecordingClient {
  readonly #run: (program: string, ...args: string[]) => Promise<CommandResult>;
  readonly #acknowledged: number[] = [];
  #writing: Promise<void> | undefined;
  #isStopped = false;

  /** `run` executes a command where the client is. */
  constructor(
    readonly host: string,
    run: (program: string, ...args: string[]) => Promise<CommandResult>,
  ) {
    this.#run = run;
  }

  get acknowledged(): number {
    return this.#acknowledged.length;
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
          () => this.#acknowledged.push(id),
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
    const expected = [...this.#acknowledged];
    const stored = new Set((await this.query('select id from rows')).split('\n').map(Number));
    return expected.filter((id) => !stored.has(id));
  }
}
