/** After each failure the service still runs, the error names the cause, and only complete backups are listed. */
import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually, TestCluster } from '../harness/cluster.js';
import { BackedUpDatabase } from './backed-up-database.js';

describe('failures during volume backups', function () {
  this.timeout(600_000);
  const cluster = new TestCluster('e2e-bfaults', 0, 3);
  const db = new BackedUpDatabase(cluster, 2);
  const inRepository = (path: string): string => join(db.target, 'volumes/data', path);
  const dumpBytes = 20_000_000;
  let volume = '';

  /** Starts a backup that pauses in the middle of its upload until `disturb` has finished. */
  async function duringUpload(start: () => Promise<string>, disturb: () => unknown): Promise<string> {
    rmSync(join(volume, 'sent'), { force: true });
    writeFileSync(join(volume, 'hold'), '');
    const disturbed = eventually('the upload', 300_000, async () => existsSync(join(volume, 'sent')))
      .then(disturb)
      .finally(() => rmSync(join(volume, 'hold')));
    return (await Promise.all([start(), disturbed]))[0];
  }

  async function expectBackups(...kinds: string[]): Promise<void> {
    expect((await db.backups()).map(({ kind }) => kind)).to.deep.equal(kinds);
    expect(await db.client.query('select id from kept')).to.equal('42');
    expect(await cluster.tasks('db')).to.have.length(1);
  }

  before(async () => {
    await db.start();
    volume = await db.pathOf('data');
    await db.enxame(`backup target set ${db.target}`);
    await db.client.query('create table kept as select 42 as id');
    await db.label('add', 'enxame.backup=@every 24h', 'enxame.backup.keep=1');
    await eventually('the first backup', 300_000, async () => {
      const { lastBackup, failure } = await db.state();
      return lastBackup ?? failure;
    });
    expect((await db.state()).failure).to.equal(undefined);
  });
  after(() => db.end());

  it('fails with a command that fails inside a pipeline, and shows that in the status', async () => {
    await db.label('add', 'enxame.backup.command=(echo half; echo no such table >&2; exit 3) | cat');
    expect(await db.refused('volume backup data')).to.match(/exited with code 3\s+no such table/);
    await eventually('the problem', 60_000, async () =>
      (await db.tryEnxame('status')).stdout.includes('The backup of volume data failed'),
    );
    await expectBackups('files');
  });

  it('fails when restic is killed, and can be cancelled', async () => {
    await db.label(
      'add',
      `enxame.backup.command=head -c ${dumpBytes} /dev/urandom; touch /data/sent; while [ -e /data/hold ]; do sleep 0.2; done; echo`,
    );
    const backUp = (): Promise<string> => db.refused('volume backup data');
    expect(await duringUpload(backUp, () => process.kill(db.resticPid(), 'SIGKILL'))).to.contain(
      'restic was killed',
    );
    expect(readdirSync(inRepository('locks'))).to.have.length(1);
    const cancel = async (): Promise<void> => {
      const pid = db.resticPid();
      await db.enxame('volume cancel data');
      await eventually('the end of restic', 30_000, async () => !existsSync(`/proc/${pid}`));
    };
    expect(await duringUpload(backUp, cancel)).to.contain('cancelled');
    await expectBackups('files');
  });

  it('finishes under a new leader, despite the stale lock', async () => {
    const killLeader = async (): Promise<void> => {
      rmSync(join(volume, 'sent'));
      process.kill(cluster.managerPid(await cluster.leader([1])), 'SIGKILL');
      await eventually('the second upload', 300_000, async () => existsSync(join(volume, 'sent')));
    };
    await duringUpload(() => db.enxame('volume backup data'), killLeader);
    await expectBackups('files', 'command');
    expect(readdirSync(inRepository('locks'))).to.deep.equal([]);
    expect(await db.state()).not.to.have.property('failure');
  });

  it('restores a command’s output only into a new volume', async () => {
    expect(await db.refused('volume restore data --yes')).to.contain('--as data-dump');
    await db.enxame('volume restore data --as data-dump --node node-3');
    expect(statSync(join(await db.pathOf('data-dump', 3), 'dump')).size).to.equal(dumpBytes + 1);
    expect(await db.refused('volume restore data --as data-dump')).to.contain('already exists');
    expect(await db.enxame('volume drill data')).to.contain('restored, not started');
  });

  it('names a dead target and a wrong key', async () => {
    await db.label('rm', 'enxame.backup.command');
    const swap = (a: string, b: string): void => {
      for (const [from, to] of [
        [a, `${a}~`],
        [b, a],
        [`${a}~`, b],
      ] as const)
        renameSync(from, to);
    };
    renameSync(db.target, `${db.target}-away`);
    expect(await db.refused('volume backup data')).to.contain('cannot reach the backup target');
    renameSync(`${db.target}-away`, db.target);
    swap(inRepository('keys'), join(db.target, 'cluster/keys'));
    expect(await db.refused('volume backup data')).to.contain('wrong recovery key');
    swap(inRepository('keys'), join(db.target, 'cluster/keys'));
  });

  it('does not list an incomplete snapshot, and removes it with the expired backups', async () => {
    await db.enxame('volume backup data');
    await db.restic('backup', '--tag', 'incomplete', join(volume, 'db/PG_VERSION'));
    await expectBackups('command', 'files');
    await db.enxame('volume backup data');
    expect(readdirSync(inRepository('snapshots'))).to.have.length(2);
  });

  it('fails the drill and the restore of a damaged backup, and leaves the service alone', async () => {
    const packs = readdirSync(inRepository('data'), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.includes('/'))
      .map((name) => inRepository(`data/${name}`));
    const reverseAll = (): void => {
      for (const pack of packs) writeFileSync(pack, readFileSync(pack).reverse());
    };
    reverseAll();
    expect(await db.refused('volume drill data')).to.contain('the drill of data failed');
    expect(await db.refused('volume restore data --yes')).to.contain('the restore of data failed');
    reverseAll();
    expect(await db.state()).to.have.nested.property('lastDrill.result', 'failed');
    await expectBackups('command', 'files');
  });

  it('starts no task on a restore of two volumes that swapped only one', async () => {
    const docker = (words: string): Promise<string> => cluster.docker(words.split(' '), { node: 2 });
    const mounts = '--mount source=one,target=/data --mount source=two,target=/tmp';
    await docker(
      `service create -d --no-resolve-image --name pair --constraint node.labels.db==yes --stop-grace-period 10s --restart-delay 0s ${mounts} enxame/postgres:1 sleep 9999`,
    );
    await cluster.allRunning('pair', 1, 120_000);
    await db.enxame('volume backup one');
    await db.enxame(`volume keep one ${(await db.backups('one'))[0]!.id}`);
    expect((await db.backups('two'))[0], 'the other half').to.have.property('isKept', true);
    await docker('run -d --name reader --network none -v two:/data enxame/postgres:1 sleep 9999');
    expect(await db.refused('volume restore one two --yes')).to.contain('in use by container reader');
    expect(await cluster.tasks('pair')).to.have.length(1);
    // After that check, the container can start using the volume only while the task is stopping.
    await docker('kill reader');
    const [late] = await Promise.all([
      db.refused('volume restore one two --yes'),
      eventually('the stop', 120_000, async () => (await cluster.tasks('pair')).length > 1).then(() =>
        docker('start reader'),
      ),
    ]);
    expect(late).to.contain('failed: volume two on node node-2 is in use');
    await docker('rm -f reader');
    await cluster.allRunning('pair', 1, 120_000);
    // A mount point cannot be renamed, so the second swap fails.
    const directory = join(await db.pathOf('two'), '..');
    execFileSync('mount', ['--bind', directory, directory]);
    const error = await db
      .refused('volume restore one two --yes')
      .finally(() => execFileSync('umount', ['--lazy', directory]));
    expect(error).to.contain('only one was restored');
    await eventually('the waiting task', 60_000, async () =>
      (await docker('service ps --no-trunc pair')).includes('volume two has not been restored yet'),
    );
    expect(await docker('ps -q --filter name=pair')).to.equal('');
    await db.enxame(`${/volume restore two --id \S+ --node node-2/.exec(error)![0]} --yes`);
    await cluster.allRunning('pair', 1, 120_000);
  });
});
