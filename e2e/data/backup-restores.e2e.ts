/** The slow restore tests: under a new leader, from S3 and SFTP, and in another cluster. */
import { expect } from 'chai';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startS3, startSftp } from '../harness/backup-targets.js';
import { eventually, TestCluster } from '../harness/cluster.js';
import { BackedUpDatabase } from './backed-up-database.js';

describe('restores of volumes', function () {
  this.timeout(600_000);
  const cluster = new TestCluster('e2e-brestore', 0, 3);
  const db = new BackedUpDatabase(cluster, 2);
  let keyFile = '';

  before(async () => {
    await db.start();
    keyFile = join(db.directory, 'key');
    writeFileSync(keyFile, await db.enxame(`backup target set ${db.target} --quiet`));
    await db.client.query('create table kept as select 42 as id');
    await db.enxame('volume backup data');
  });
  after(() => db.end());

  it('finishes a restore under a new leader', async () => {
    await db.client.query('drop table kept');
    const killLeader = async (): Promise<void> => {
      await eventually('the restore', 120_000, async () => (await db.state()).running);
      await eventually('restic', 60_000, () =>
        Promise.resolve()
          .then(() => process.kill(db.resticPid(), 'SIGSTOP'))
          .catch(() => false),
      );
      process.kill(cluster.managerPid(await cluster.leader([1])), 'SIGKILL');
    };
    await Promise.all([db.enxame('volume restore data --yes'), killLeader()]);
    expect(
      await eventually('the port', 30_000, () =>
        db.client.query('select id from kept').catch(() => undefined),
      ),
    ).to.equal('42');
  });

  for (const [kind, start] of Object.entries({ s3: startS3, sftp: startSftp }))
    it(`backs up and drills over ${kind}, until the server is gone`, async () => {
      const server = await start(cluster);
      try {
        await db.enxame(`backup target set ${server.address} --credentials ${server.credentialsFile}`);
        await db.enxame('volume backup data');
        expect(await db.enxame('volume drill data')).to.contain('Drill: passed');
      } finally {
        await server.stop();
      }
      expect(await db.refused('volume backup data')).to.contain('cannot reach the backup target');
    });

  describe('in a new cluster that attaches to the target', () => {
    const fresh = new BackedUpDatabase(new TestCluster(cluster.name, 1), 2);
    before(async () => {
      await fresh.start();
      await fresh.enxame(`backup target set ${db.target} --key-file ${keyFile}`);
    });
    after(() => fresh.end());

    it('does not back up the new, empty database over the old one, and restores the old one', async () => {
      await fresh.label('add', 'enxame.backup=@every 2s');
      const { error } = await eventually('the refusal', 120_000, async () => (await fresh.state()).failure);
      expect(error).to.contain('created after its latest backup');
      await fresh.enxame('volume restore data --yes');
      expect(
        await eventually('the port', 30_000, () =>
          fresh.client.query('select id from kept').catch(() => undefined),
        ),
      ).to.equal('42');
      await eventually('a scheduled backup', 300_000, async () => (await fresh.state()).lastBackup);
      await fresh.label('add', 'enxame.backup=off');
    });

    it('backs up two volumes at one instant, and restores both on another node', async () => {
      const options =
        '--name pair --stop-grace-period 1s --mount source=one,target=/data --mount source=two,target=/tmp';
      await cluster.docker(
        `service create -d --no-resolve-image ${options} enxame/postgres:1 sleep 9999`.split(' '),
      );
      await cluster.allRunning('pair', 1, 120_000);
      const from =
        (await cluster.docker(['service', 'ps', '--format', '{{.Node}}', 'pair'])) === 'node-1' ? 1 : 2;
      const to = 3 - from;
      for (const name of ['one', 'two']) writeFileSync(join(await fresh.pathOf(name, from), name), name);
      expect(await fresh.enxame('volume backup two')).to.match(
        /Backed up one at (\S+) .*\nBacked up two at \1/,
      );
      expect(await fresh.refused(`volume restore one --node node-${to} --yes`)).to.contain(
        'also needs volume two',
      );
      await fresh.enxame(`volume restore one two --node node-${to} --yes`);
      const [task] = await cluster.allRunning('pair', 1);
      const read = ['exec', task!.Status.ContainerStatus!.ContainerID, 'cat', '/data/one', '/tmp/two'];
      expect(await cluster.docker(read, { node: to })).to.equal('onetwo');
    });

    it('backs up and restores an empty volume that no service has used', async () => {
      await cluster.docker(['volume', 'create', 'loose'], { node: 2 });
      await fresh.enxame('volume backup loose');
      writeFileSync(join(await fresh.pathOf('loose'), 'later'), '');
      await fresh.enxame('volume restore loose --yes');
      expect(readdirSync(await fresh.pathOf('loose'))).to.deep.equal([]);
    });
  });
});
