/** Backs up a real PostgreSQL while a client writes, and gets the rows back. `backup-faults.e2e.ts` has the failures. */
import { expect } from 'chai';
import { randomBytes } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { eventually, run, TestCluster } from '../harness/cluster.js';
import { BackedUpDatabase } from './backed-up-database.js';

describe('backups of a volume', function () {
  this.timeout(600_000);
  const cluster = new TestCluster('e2e-vbackups', 2);
  const db = new BackedUpDatabase(cluster, 2);
  const status = async (): Promise<string> => (await db.tryEnxame('status')).stdout;
  const python = async (line: string): Promise<string> =>
    (await run('python3', ['-c', `import os; volume = "${await db.pathOf('data')}"; ${line}`])).stdout;
  let first: { at: string; rows: number };

  before(() => db.start());
  after(() => db.end());

  it('suggests a backup for a pinned volume, and needs a target', async () => {
    await eventually('the suggestion', 60_000, async () =>
      (await status()).includes('Volume data has no scheduled backup'),
    );
    expect(await db.refused('volume backup data')).to.contain('no backup target');
    await db.enxame(`backup target set ${db.target}`);
  });

  it('backs up under writes without replacing the task', async () => {
    await python('os.setxattr(volume, "user.note", b"kept")');
    db.client.start();
    await eventually('rows', 60_000, async () => db.client.acknowledged >= 5);
    const rows = db.client.acknowledged;
    expect(await db.enxame('volume backup data')).to.contain('Backed up data');
    await db.client.stop();
    expect(await cluster.tasks('db')).to.have.length(1);
    first = { at: (await db.state()).lastBackup!.at, rows };
  });

  it('backs up on a schedule', async () => {
    await db.client.query('create table later as select 42 as id');
    await db.label('add', 'enxame.backup=@every 2s');
    await eventually('a scheduled backup', 60_000, async () => (await db.state()).running);
    await db.label('add', 'enxame.backup=@every 24h');
    await eventually('its end', 300_000, async () => !(await db.state()).running);
    expect(await db.state()).not.to.have.property('failure');
    expect((await db.backups()).length).to.be.at.least(2);
  });

  it('starts the image on the latest backup in a drill, and shows the result', async () => {
    expect(await db.enxame('volume drill data')).to.contain('Drill: passed');
    expect(await db.enxame('volume backups data')).to.match(/Last drill: .* ago, passed/);
    expect(await status()).to.match(/^data +@every 24h .* ago, passed$/m);
  });

  it('drills with the image that last ran, if the service has a newer one and no task', async () => {
    await loadBusybox(cluster, 2);
    await cluster.docker(
      `service update -d --no-resolve-image --replicas 0 --image ${busyboxImage} db`.split(' '),
    );
    await cluster.scale('db', 0);
    await db.enxame('volume backup data');
    expect(await db.enxame('volume drill data')).to.contain('Drill: passed');
    await cluster.docker(
      'service update -d --no-resolve-image --replicas 1 --image enxame/postgres:1 db'.split(' '),
    );
    await cluster.allRunning('db', 1, 120_000);
  });

  it('does not fail the drill of a job because the job ends', async () => {
    const options = '--mode replicated-job --constraint node.hostname==node-2 --health-cmd true';
    const mount = '-l enxame.volumes=pinned --mount source=reports,target=/reports';
    await cluster.docker(
      `service create -d --no-resolve-image --name report ${options} ${mount} ${busyboxImage} touch /reports/done`.split(
        ' ',
      ),
    );
    await eventually('the end of the job', 120_000, async () =>
      (await cluster.docker(['service', 'ps', '--format', '{{.CurrentState}}', 'report'])).includes(
        'Complete',
      ),
    );
    await db.enxame('volume backup reports');
    expect(await db.enxame('volume drill reports')).to.contain('the service is a job');
    await cluster.docker(['service', 'rm', 'report']);
  });

  it('backs up two services that share a volume together, and calls no backup good that failed its drill', async () => {
    const create = (name: string, own: string, script: string): Promise<string> =>
      cluster.docker([
        ...`service create -d --no-resolve-image --name ${name} --constraint node.hostname==node-2`.split(
          ' ',
        ),
        ...'--stop-grace-period 0s -l enxame.volumes=pinned -l enxame.backup=@yearly'.split(' '),
        ...`--mount source=${own},target=/own --mount source=files,target=/files --health-cmd true`.split(
          ' ',
        ),
        ...`--health-interval 1s ${busyboxImage} sh -c`.split(' '),
        script,
      ]);
    await create('shop', 'orders', 'test -e /own/broken && exit 3; sleep 9999');
    await create('search', 'index', 'sleep 9999');
    for (const name of ['shop', 'search']) await cluster.allRunning(name, 1, 120_000);
    writeFileSync(join(await db.pathOf('orders'), 'broken'), '');
    await eventually('the first backups', 120_000, async () => {
      const states = await Promise.all(['orders', 'index'].map((name) => db.state(name)));
      return states.every((state) => state?.lastBackup && !state.running);
    });
    expect(await db.enxame('volume backup index')).to.match(
      /Backed up index at (\S+) .*\nBacked up files at \1 .*\nBacked up orders at \1/,
    );
    // The first of the two services passes.
    expect(await db.refused('volume drill files')).to.contain('shop exited with code 3');
    // Now the service that failed comes first.
    const { code, stdout } = await db.tryEnxame('volume drill files');
    expect(stdout).to.match(/service shop\.\n[^]*Drill: failed\n.*service search\.\n[^]*Drill: passed/);
    expect(code).to.equal(1);
    expect(await db.enxame('volume backups orders')).to.match(/ failed\n\n/);
    const keyFile = join(db.directory, 'key');
    writeFileSync(keyFile, await db.enxame('backup key'));
    expect(await db.refused(`restore --from ${db.target} --key-file ${keyFile} --drill`))
      .to.contain('this backup of orders failed its drill')
      .and.not.contain('may not match');
    await cluster.docker(['service', 'rm', 'shop', 'search']);
  });

  let newestId = '';

  it('restores an earlier backup, and keeps the replaced data', async () => {
    newestId = (await db.backups()).at(-1)!.id;
    const restore = `volume restore data --at ${first.at.replace(/\.\d+/, '')}`;
    expect(await db.refused(restore)).to.contain('--yes');
    const [replaced = ''] = /data-replaced-\d+/.exec(await db.enxame(`${restore} --yes`)) ?? [];
    const rows = await eventually('the port', 30_000, () =>
      db.client.query('select count(*) from rows').catch(() => undefined),
    );
    expect(Number(rows)).to.be.at.least(first.rows);
    expect(await db.client.query("select to_regclass('later')")).to.equal('');
    expect(existsSync(join(await db.pathOf(replaced), 'db/PG_VERSION'))).to.equal(true);
    expect(statSync(await db.pathOf('data')).uid).to.equal(999);
    expect(await python('print(os.getxattr(volume, "user.note"))')).to.equal("b'kept'\n");
    // This replaces the backup that is now due, which would otherwise run during the next steps.
    await db.enxame('volume backup data');
  });

  it('can be restored with restic alone', async () => {
    await db.restic('restore', 'latest', '--tag', 'complete', '--target', join(db.directory, 'by-hand'));
    expect(statSync(join(db.directory, 'by-hand/db/PG_VERSION')).uid).to.equal(999);
  });

  it('restores on another node when the volume’s node is gone', async () => {
    await cluster.docker(['swarm', 'leave'], { node: 2 });
    await cluster.docker(['node', 'rm', '--force', 'node-2']);
    await cluster.docker(['node', 'update', '--label-add', 'db=yes', 'node-3']);
    await eventually('the offer to restore', 60_000, async () =>
      /restore the backup of .*: enxame volume restore data/.test((await db.tryEnxame('why db')).stdout),
    );
    expect(await db.enxame(`volume restore data --id ${newestId} --yes`)).to.contain(
      'Restored data on node-3',
    );
    const read = (): Promise<string> =>
      db.clientOn(3).query('select count(*), (select id from later) from rows');
    expect(await eventually('the port', 30_000, () => read().catch(() => undefined))).to.equal(
      `${db.client.acknowledged}|42`,
    );
  });

  describe('that is emptied by mistake', () => {
    const orders = randomBytes(2_000_000);
    const file = async (name: string): Promise<string> => join(await db.pathOf('notes', 3), name);
    let goodId = '';
    let emptiedId = '';

    before(async () => {
      await loadBusybox(cluster, 3);
      await db.enxame(`backup target set ${db.target}`);
    });

    it('is backed up at once, and keeps its last good backup although the limit is one', async () => {
      await cluster.docker(['volume', 'create', 'notes'], { node: 3 });
      writeFileSync(await file('orders'), orders);
      writeFileSync(await file('format'), '1');
      writeFileSync(await file('cache'), 'in no backup');
      const options = '--constraint node.hostname==node-3 --stop-grace-period 0s --restart-delay 0s';
      const labels =
        '-l enxame.volumes=pinned -l enxame.backup=@yearly -l enxame.backup.keep=1 -l enxame.backup.exclude=/d/cache';
      await cluster.docker([
        ...`service create -d --no-resolve-image --name notes ${options} ${labels} --mount source=notes,target=/d`.split(
          ' ',
        ),
        busyboxImage,
        'sh',
        '-c',
        'grep -qs 2 /d/format && exit 7; sleep 9999',
      ]);
      await eventually('the first backup', 120_000, async () => (await db.state('notes'))?.lastBackup);
      rmSync(await file('orders'));
      writeFileSync(await file('format'), '2');
      const { code, stderr } = await db.tryEnxame('volume backup notes');
      expect([code, stderr.includes('may have lost data')], stderr).to.deep.equal([0, true]);
      const backups = await db.backups('notes');
      expect(backups.map(({ sizeBytes }) => sizeBytes)).to.deep.equal([orders.length + 1, 1]);
      goodId = backups[0]!.id.slice(0, 8);
      expect(await status()).to.contain(`enxame volume restore notes --id ${goodId}`);
      emptiedId = backups[1]!.id.slice(0, 8);
      const restored = await db.tryEnxame('volume restore notes --as emptied');
      expect(restored.code, restored.stderr).to.equal(0);
      expect(restored.stderr).to.match(new RegExp(`may lack data.* --id ${goodId}`));
    });

    it('keeps the problem when the target gets another address', async () => {
      const keyFile = join(db.directory, 'alias.key');
      writeFileSync(keyFile, await db.enxame('backup key'));
      symlinkSync(db.target, `${db.target}-alias`);
      await db.enxame(`backup target set ${db.target}-alias --key-file ${keyFile}`);
      expect(await status()).to.contain('Volume notes may have lost data');
      await eventually('the first backup', 120_000, async () => (await db.state('notes')).lastBackup);
      expect(await status()).to.contain(`enxame volume restore notes --id ${goodId}`);
    });

    it('extracts one file from a backup, and keeps a backup permanently', async () => {
      const saved = join(db.directory, 'orders');
      expect(await db.refused(`volume get notes orders -o ${saved}`)).to.contain(
        'has no file or directory /orders',
      );
      expect(existsSync(saved)).to.equal(false);
      goodId = /Its ID is now (\w+)/.exec(await db.enxame(`volume keep notes ${goodId}`))![1]!;
      expect(await status()).to.contain(`enxame volume restore notes --id ${goodId}`);
      await db.enxame(`volume get notes orders --id ${goodId} -o ${saved}`);
      expect(readFileSync(saved).equals(orders)).to.equal(true);
    });

    it("gets its data back by the backup's ID, which resolves the problem", async () => {
      await db.enxame(`volume restore notes --id ${goodId} --yes`);
      expect(readFileSync(await file('orders')).equals(orders)).to.equal(true);
      expect(await db.state('notes')).not.to.have.property('doubt');
      await db.enxame('volume backup notes');
      expect(await db.state('notes')).to.include({ protection: 'protected' });
    });

    it('fails a restore that the service cannot read, and undoes it', async () => {
      writeFileSync(await file('later'), 'in no backup');
      const error = await db.refused(`volume restore notes --id ${emptiedId} --yes`);
      expect(error).to.match(
        /a task is not running: .*\b7\b.*To undo the restore: enxame volume restore notes --undo/,
      );
      await db.enxame('volume restore notes --undo --yes');
      expect(readdirSync(await db.pathOf('notes', 3)).sort()).to.deep.equal(['format', 'later', 'orders']);
      expect(statSync(await file('later')).nlink).to.equal(1);
      await db.enxame('volume backup notes');
    });

    it('names the original data when a restore is repeated, and goes back to it', async () => {
      const restore = `volume restore notes --id ${goodId} --yes`;
      const original = /enxame volume rm (\S+)/.exec(await db.enxame(restore))![1]!;
      expect((await db.tryEnxame(restore)).stderr).to.contain(original);
      expect(
        await db.refused('volume restore notes --undo --to notes-replaced-20200101000000000 --yes'),
      ).to.contain('has no volume');
      await db.enxame(`volume restore notes --undo --to ${original} --yes`);
      expect(readFileSync(await file('later'), 'utf8')).to.equal('in no backup');
    });

    it('lets the removal of a backup wait for a backup that is running', async () => {
      let hasEnded = false;
      const backup = db.enxame('volume backup notes').finally(() => (hasEnded = true));
      await eventually('the backup', 60_000, async () => hasEnded || (await db.state('notes'))?.running);
      await Promise.all([backup, db.enxame(`backup rm --volume notes ${goodId} --yes`)]);
      expect((await db.backups('notes')).map(({ id }) => id.slice(0, 8))).not.to.include(goodId);
    });

    it('notices that the target has lost its backups', async () => {
      rmSync(join(db.target, 'volumes/notes'), { recursive: true });
      await db.enxame('volume backup notes');
      expect(await status()).to.contain('The backup target has lost backups of volume notes');
      await db.enxame('volume backup notes --accept');
      expect(await db.state('notes')).to.include({ protection: 'protected' });
      await cluster.docker(['service', 'rm', 'notes']);
    });
  });
});
