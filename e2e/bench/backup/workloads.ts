/** Programs that write to `/data`, and the checks of a copy of it. All are shell scripts for one image. */
import { postgresFiles } from '../../harness/postgres.js';

export interface Workload {
  title: string;
  /** Creates `/tmp/ready` once its data exists, and exits on any error. */
  server: string;
  /** Runs in another container on the server's network, and prints only errors. */
  client?: string;
  /** Runs in the server's container, and prints how many writes have been acknowledged. */
  progress: string;
  /** Succeeds if the copy is sound and has the writes in its arguments, which are the output of `progress`. */
  check: string;
}

export const workloadUid = 999;

export function workloadImage(): { archive: Buffer; path: string } {
  const { root, bin } = postgresFiles(['psql', 'pgbench', 'pg_ctl']);
  return {
    archive: root.programs(['/usr/bin/sqlite3', '/usr/bin/cmp', '/usr/bin/split']).home('/data').pack(),
    path: `${bin}:/usr/bin:/bin`,
  };
}

/** At scale 50, the tables and the log total 1 GB. Frequent checkpoints keep the table files changing. */
export function postgres(scale: number): Workload {
  const start = (settings: string): string =>
    `pg_ctl start -s -t 600 -D /data/db -l /tmp/log -o '-k /tmp -h 127.0.0.1 ${settings}'`;
  const query = 'psql -h /tmp -XAt -c';
  const sums = ['accounts', 'tellers', 'branches'].map(
    (table) => `sum(delta) = (select sum(${table[0]}balance) from pgbench_${table})`,
  );
  return {
    title: 'PostgreSQL under pgbench',
    server: `initdb -D /data/db -A trust --no-locale --no-sync --data-checksums
      ${start('-c max_wal_size=256MB -c min_wal_size=256MB -c checkpoint_timeout=30')}
      pgbench -h /tmp -iq -s ${scale}; ${query} checkpoint; touch /tmp/ready; sleep 1d`,
    client: 'pgbench -h 127.0.0.1 -n -c 4 -R 300 -T 86400 > /dev/null',
    progress: `${query} 'select count(*) from pgbench_history'`,
    // In a new container, the old process ID may belong to anything.
    check: `rm /data/db/postmaster.pid; ${start('-c fsync=off')} || { tail /tmp/log; exit 1; }
      [ "$(${query} "select count(*) >= $1 and ${sums.join(' and ')} from pgbench_history")" = t ]`,
  };
}

const sqliteTables = `create table counter(n); insert into counter values (0); create table rows(id integer primary key, n, pad);
  insert into rows select value, 0, randomblob(500) from generate_series(0, 19999); create index by_pad on rows(pad);`;
const sqliteWrite =
  'begin; update rows set n = n + 1, pad = randomblob(500) where id = (select n * 7919 % 20000 from counter); update counter set n = n + 1; commit; select n from counter;';

export const sqlite: Workload = {
  title: 'SQLite under writes, both journal modes',
  server: `for mode in wal delete; do
      sqlite3 /data/$mode "pragma journal_mode = $mode; ${sqliteTables}"
      { yes '${sqliteWrite}' | sqlite3 -bail /data/$mode > /tmp/$mode || touch /tmp/failed; } &
    done
    touch /tmp/ready; until [ -e /tmp/failed ]; do sleep 0.1; done`,
  progress: 'for mode in wal delete; do wc -l < /tmp/$mode; done',
  check: `for mode in wal delete; do
      [ "$(sqlite3 /data/$mode "pragma integrity_check; select n >= $1 and n = (select sum(n) from rows) from counter" | xargs)" = 'ok 1' ]
      shift
    done`,
};

/** Files that do not change, beside a log that does. */
export function uploads({
  folders,
  filesEach,
  fileKb,
}: {
  folders: number;
  filesEach: number;
  fileKb: number;
}): Workload {
  const content = `for file in $(seq ${filesEach}); do cat /data/sample; done`;
  return {
    title: `${(folders * filesEach).toLocaleString('en')} unchanged files`,
    server: `dd if=/dev/urandom of=/data/sample bs=1k count=${fileKb}; ${content} > /data/joined
      for folder in $(seq ${folders}); do mkdir /data/$folder; split -a 3 -b ${fileKb}k /data/joined /data/$folder/; done
      sync -f /data; touch /tmp/ready; while sleep 0.05; do echo >> /data/log; done`,
    progress: 'wc -l < /data/log',
    check: `[ $(wc -l < /data/log) -ge $1 ]
      for folder in $(seq ${folders}); do cat /data/$folder/* | /usr/bin/cmp - /data/joined; done`,
  };
}
