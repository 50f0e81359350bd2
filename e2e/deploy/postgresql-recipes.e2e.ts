/** Runs the commands of docs/deploy/postgresql.md. Its two images are stand-ins, made of conda-forge's PostgreSQL 14 and Debian's later one. */
import { expect } from 'chai';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';
import { postgresFiles } from '../harness/postgres.js';
import { ProjectDirectory } from '../harness/project-directory.js';

const repository = fileURLToPath(new URL('../../..', import.meta.url));
const page = readFileSync(join(repository, 'docs/deploy/postgresql.md'), 'utf8');
const [composeFile = '', ...steps] = [...page.matchAll(/^( *)```\w+\n([^]*?)^ *```/gm)].map(
  ([, indent, text]) => text!.replaceAll(new RegExp(`^${indent}`, 'gm'), ''),
);

/** Like the official image: it trusts its socket, and asks the network for passwords. */
const start = (server: string): string => `#!/bin/sh -e
[ -e $PGDATA/PG_VERSION ] || {
  echo "$POSTGRES_PASSWORD" > /tmp/password
  ${server}/initdb --no-locale --no-sync -E UTF8 --pwfile /tmp/password
  echo 'host all all all scram-sha-256' >> $PGDATA/pg_hba.conf
}
exec ${server}/postgres -h '*' -k /var/run/postgresql -c shared_buffers=8MB
`;

describe('the recipes for PostgreSQL', function () {
  this.timeout(300_000);
  const cluster = new TestCluster('e2e-recipes', 0);
  const project = new ProjectDirectory(cluster.dockerEnvironment());

  async function sh(script: string): Promise<string> {
    const prelude = `cd ${project.path}; enxame() { ${process.execPath} ${enxameMain} "$@"; }\n`;
    const offline = script.replaceAll('enxame deploy', 'enxame deploy --resolve-image never');
    const options = { env: project.environment, timeoutMs: 200_000 };
    const { code, stdout, stderr } = await run('sh', ['-ec', prelude + offline], options);
    expect(code, `${script}\n${stdout}${stderr}`).to.equal(0);
    return stdout.trim();
  }
  const query = (sql: string): Promise<string> =>
    sh(`enxame exec db -- psql -U postgres -At shop -c "${sql}"`);
  const writes = async (): Promise<string[]> =>
    (await sh('enxame logs shop_web')).match(/\bwritten$/gm) ?? [];
  async function awaitWrite(): Promise<void> {
    const before = await query('select count(*) from orders');
    await eventually('a write', 20_000, async () => (await query('select count(*) from orders')) !== before);
  }

  before(async () => {
    await cluster.up();
    for (const tag of ['16', '17']) {
      const { root, bin } = postgresFiles(['psql', 'pg_dump', 'pg_dumpall', 'vacuumdb']);
      const earlier = join(repository, 'build/tools/postgres');
      if (tag === '16') root.copy(earlier, '/earlier').programs(['/bin/postgres'], earlier);
      root.home('/var/lib/postgresql/data').home('/var/run/postgresql');
      writeFileSync(
        join(project.path, 'image.tar'),
        root.write('/start', start(tag === '16' ? '/earlier/bin' : bin)).pack(),
      );
      const environment = `ENV PATH=/bin:${bin} PGDATA=/var/lib/postgresql/data`;
      await sh(
        `docker import -c 'CMD ["/start"]' -c 'USER postgres' -c 'STOPSIGNAL SIGINT' -c '${environment}' image.tar postgres:${tag}; rm image.tar`,
      );
    }
    project.write({
      'compose.yaml': composeFile,
      'app-password': 'first',
      'admin-password': 'admin',
      Dockerfile: `FROM postgres:17
CMD trap exit INT; while sleep 0.2; do psql -qc 'insert into orders default values' && echo written || echo waiting; done\n`,
    });
    await sh(`enxame deploy --yes
      enxame exec db -- psql -U postgres -c "create role shop login password 'first'" -c 'create database shop owner shop'
      enxame exec web -- psql -c 'create table orders (id serial)'`);
    await awaitWrite();
  });
  after(async () => {
    project.remove();
    await cluster.end();
  });

  it('change the password while the application writes', async () => {
    const refusals = async (): Promise<number> => (await sh('enxame logs shop_web')).split('waiting').length;
    const before = await refusals();
    for (const step of steps.slice(0, 3)) await sh(step);
    await awaitWrite();
    expect(await refusals()).to.equal(before);
    expect(
      await sh('enxame exec web -- sh -c "PGUSER=shop PGPASSWORD=first psql -c select 2>&1 || true"'),
    ).to.include('authentication failed');
  });

  it('upgrade to the next major version with every row', async () => {
    expect(await query('show server_version_num')).to.match(/^14/);
    for (const step of steps.slice(3)) await sh(step);
    await awaitWrite();
    expect(Number(await query('show server_version_num'))).to.be.above(150_000);
    const acknowledged = (await writes()).length;
    const [count, last] = (await query('select count(*), max(id) from orders')).split('|').map(Number);
    expect(count).to.equal(last).and.be.at.least(acknowledged);
  });
});
