/** PostgreSQL with numbered rows and a standby: a drain loses nothing, and a promotion no more than it says. */
import type { Operations } from '#libs/api-client';
import { expect } from 'chai';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { HttpReceiver } from '../harness/alert-receivers.js';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';
import { postgresChanges, postgresRoot, RecordingClient } from '../harness/postgres.js';

const port = 18_548;
const waitMs = 240_000;

describe('a database with a standby', function () {
  this.timeout(900_000);
  const cluster = new TestCluster('e2e-standbys');
  /** By row: when the database acknowledged it. */
  const acknowledged = new Map<number, number>();
  const client = new RecordingClient(`127.0.0.1 port=${port}`, async (program, ...args) => {
    const result = await run(program, args);
    const id = /values \((\d+)\)/.exec(args.join(' '))?.[1];
    if (id !== undefined && result.code === 0) acknowledged.set(Number(id), Date.now());
    return result;
  });
  let directory = '';
  let alerts: HttpReceiver;
  let [home, standby, frozenPid] = [0, 0, 0];
  const docker = (line: string, node = 1) => cluster.docker(line.split(' '), { node });
  const tryEnxame = (line: string) =>
    run(process.execPath, [enxameMain, ...line.split(' ')], {
      env: cluster.dockerEnvironment(),
      timeoutMs: 400_000,
    });
  const fileOn = (node: number, volume: string, file: string): string =>
    `${cluster.stateDir}/node-${node}/volumes/${volume}/_data/${file}`;
  const moreRows = (from = client.acknowledged) =>
    eventually('new rows', waitMs, () => client.acknowledged > from + 5);

  async function enxame(line: string): Promise<string> {
    const { code, stdout, stderr } = await tryEnxame(line);
    expect(code, stdout + stderr).to.equal(0);
    return stdout;
  }

  /** Waits for a copy from after `sinceMs`, or another condition, and notes both nodes. */
  async function untilStandby(condition: string, sinceMs = 0): Promise<void> {
    await eventually(`a standby that is ${condition}`, waitMs, async () => {
      type List = Operations['listVolumeStandbys']['response'];
      const [state] = (await cluster.ask<List>(1, 'GET', '/enxame/v1/volume-standbys')).body.standbys;
      if (state?.condition !== condition || state.volumes.length < 2 || Date.parse(state.copiedAt!) < sinceMs)
        throw new Error(JSON.stringify(state));
      [home, standby] = [Number(state.home!.at(-1)), Number(state.node!.at(-1))];
      return true;
    });
  }

  before(async () => {
    directory = mkdtempSync(join(tmpdir(), 'enxame-standbys-'));
    writeFileSync(join(directory, 'image.tar'), postgresRoot());
    alerts = await HttpReceiver.start('127.0.0.1');
    await cluster.up();
    const create =
      'docker service create -d --no-resolve-image --constraint node.role==worker --mount src=data,dst=/data';
    const script = `docker import ${postgresChanges} ${directory}/image.tar enxame/postgres:1
      ${create} --name db --label enxame.standby=1s --publish ${port}:5432 --stop-grace-period 5m enxame/postgres:1
      ${create},readonly --name web --mount src=uploads,dst=/uploads --mount dst=/cache --mount type=bind,src=${directory}/image.tar,dst=/image,readonly -p mode=host,published=8000,target=80 --stop-signal KILL enxame/postgres:1 sleep 9999`;
    const { code, stderr } = await run('sh', ['-ec', script], {
      env: cluster.dockerEnvironment(),
      timeoutMs: waitMs,
    });
    expect(code, stderr).to.equal(0);
    await enxame(`alert add ops --webhook ${alerts.url} --after 1h`);
    client.start();
  });

  after(async () => {
    if (frozenPid > 0) process.kill(frozenPid, 'SIGCONT');
    await client.stop();
    await alerts.close();
    await cluster.end();
    rmSync(directory, { recursive: true, force: true });
  });

  it('keeps a copy of both volumes on the other worker, where no container can mount it', async () => {
    await moreRows();
    await untilStandby('ready', Date.now());
    expect([home, standby].sort()).to.deep.equal([2, 3]);
    expect(await enxame('volume ls')).to.match(
      new RegExp(`^data +node-${home} .* node-${standby}, \\d+ s old`, 'm'),
    );
    expect(await docker('volume ls -q', standby)).to.equal('');
    await eventually('the image', waitMs, async () => (await docker('image ls -q', standby)) !== '');
  });

  it('reports a host port or path that the standby lacks, and does not go there', async () => {
    await docker('run -d --name other -p 8000:80 enxame/postgres:1 sleep 9999', standby);
    await untilStandby('no-node');
    expect((await tryEnxame('volume promote data --yes')).stderr).to.contain('address already in use');
    await docker('rm -f other', standby);
    rmSync(join(directory, 'image.tar'));
    expect((await tryEnxame('volume promote data --yes')).stderr).to.contain('image.tar does not exist');
    writeFileSync(join(directory, 'image.tar'), '');
    await untilStandby('ready');
  });

  it('refuses a service that mounts it by its path, which no handover could stop', async () => {
    const mount = 'type=bind,src=/var/lib/docker/volumes/uploads/_data,dst=/files';
    const create = `service create -d --no-resolve-image --name sftp --mount ${mount} enxame/postgres:1`;
    expect((await cluster.tryDocker(create.split(' '))).stderr).to.contain(
      'service sftp mounts volume uploads',
    );
  });

  it('runs on until the standby can take over, loses nothing in a drain, and reverses the direction', async () => {
    const old = home;
    writeFileSync(fileOn(old, 'uploads', 'photo'), 'cat');
    // Damage that keeps the file's size and time is found only by reading it.
    const copy = `${cluster.stateDir}/node-${standby}/volumes/.standbys/*/_data/data/db/PG_VERSION`;
    const spoil = `f=$(ls ${copy}); echo 00 1<> $f; touch -r ${fileOn(old, 'data', 'db/PG_VERSION')} $f`;
    expect((await run('sh', ['-ec', spoil])).code).to.equal(0);
    const inAnonymousVolume = async (): Promise<string> => {
      const [task] = await cluster.allRunning('web', 1, waitMs);
      return `/proc/${task!.Status.ContainerStatus!.PID}/root/cache/file`;
    };
    writeFileSync(await inAnonymousVolume(), 'kept');
    const [task] = await cluster.allRunning('db', 1, waitMs);
    for (const node of [standby, old]) await docker(`node update --availability drain node-${node}`);
    await eventually("the task's line", waitMs, async () =>
      /the task moves when a standby .* it takes no tasks/.test(await docker('service ps --no-trunc db')),
    );
    await moreRows();
    expect((await cluster.allRunning('db', 1, waitMs))[0]!.ID).to.equal(task!.ID);
    await docker(`node update --availability active node-${standby}`);
    await eventually('the new home', waitMs, () => existsSync(fileOn(standby, 'uploads', 'photo')));
    await moreRows();
    expect(await client.lost()).to.deep.equal([]);
    await docker(`node update --availability active node-${old}`);
    await untilStandby('ready', Date.now());
    expect([home, standby]).to.deep.equal([5 - old, old]);
    for (const source of ['data', '/var/lib/docker/volumes/data/_data'])
      expect(await docker(`create -v ${source}:/d enxame/postgres:1`, old).catch(String)).to.contain(
        'has left this node',
      );
    expect(await docker('volume ls -q', old)).to.match(/^[0-9a-f]{64}\s*$/);
    expect(readFileSync(await inAnonymousVolume(), 'utf8')).to.equal('kept');
  });

  it('is promoted on request when its node is lost, with an unbroken prefix of the rows', async () => {
    // The container goes on accepting writes, as on a node that is only cut off from the managers.
    process.kill((frozenPid = cluster.agentPid(home)), 'SIGSTOP');
    await untilStandby('needed');
    await client.stop();
    expect((await tryEnxame('status')).stdout).to.contain('enxame volume promote data');
    const unconfirmed = await cluster.ask(1, 'POST', '/enxame/v1/volumes/data/promotion', {
      body: { acceptsLoss: true },
    });
    expect(unconfirmed.status).to.equal(409);
    expect((await tryEnxame('volume promote data')).stderr).to.contain('add --yes');

    const output = await enxame('volume promote data --yes');
    expect(output).to.contain('These services restart there: db, web');
    const lost = await eventually('the database', waitMs, () => client.lost());
    const rows = [...acknowledged.keys()];
    expect(lost.length).to.be.above(0);
    expect(lost).to.deep.equal(rows.slice(-lost.length));
    type Promotion = Operations['getVolumePromotion']['response'];
    const { lostSince, lostSeconds } = (
      await cluster.ask<Promotion>(1, 'GET', '/enxame/v1/volumes/data/promotion')
    ).body;
    expect(acknowledged.get(lost[0]!)).to.be.at.least(Date.parse(lostSince!));
    expect(acknowledged.get(lost.at(-1)!)! - acknowledged.get(lost[0]!)!).to.be.at.most(lostSeconds! * 1_000);
    expect(readFileSync(fileOn(standby, 'uploads', 'photo'), 'utf8')).to.equal('cat');
    const notice = await eventually('the alert', waitMs, () =>
      alerts.notices().find(({ type }) => type === 'event'),
    );
    expect(notice.message).to.contain(`At most ${lostSeconds} seconds of writes were lost`);
    expect(notice.message).to.contain('did not include the anonymous volumes of web');
    // This node still has the one from before the drain.
    const [web] = await cluster.allRunning('web', 1, waitMs);
    expect(readdirSync(`/proc/${web!.Status.ContainerStatus!.PID}/root/cache`)).to.deep.equal([]);
  });

  it("kills the old node's database when that node returns, keeps its data, and makes it the standby", async () => {
    const old = home;
    process.kill(frozenPid, 'SIGCONT');
    frozenPid = 0;
    const kept = await eventually(
      'the diverged volume',
      waitMs,
      async () => /data-diverged-\d{14}/.exec(await docker('volume ls -q', old))?.[0],
    );
    expect(await docker('ps -q', old)).to.equal('');
    // PostgreSQL removes this file when it is asked to stop.
    expect(existsSync(fileOn(old, kept, 'db/postmaster.pid'))).to.equal(true);
    await untilStandby('ready', Date.now());
    expect([home, standby]).to.deep.equal([5 - old, old]);
    await eventually('the advice', waitMs, async () => (await tryEnxame('status')).stdout.includes(kept));
    expect(alerts.notices().filter(({ key }) => key.startsWith('promoted/'))).to.have.length(1);
  });

  it('takes its anonymous volumes along in a move', async () => {
    const file = async (): Promise<string> =>
      `/proc/${(await cluster.allRunning('web', 1, waitMs))[0]!.Status.ContainerStatus!.PID}/root/cache/file`;
    writeFileSync(await file(), 'latest');
    await enxame(`volume move data uploads --to node-${standby}`);
    await untilStandby('ready', Date.now());
    expect(readFileSync(await file(), 'utf8')).to.equal('latest');
  });

  it('is backed up from its new home, and its standby is deleted with the label', async () => {
    await enxame(`backup target set ${directory}/target`);
    await enxame('volume backup data');
    await docker(
      'service update -d --no-resolve-image --label-add enxame.standby=off --label-add enxame.volumes=pinned db',
    );
    const folder = `${cluster.stateDir}/node-${standby}/volumes/.standbys`;
    await eventually('no copy', waitMs, () => readdirSync(folder).length === 0);
  });

  it('stays on a drained node if a volume binds a host path, even after a time without tasks', async () => {
    const names = ['alone', 'beside'];
    await docker(`node update --availability pause node-${standby}`);
    for (const name of names) {
      await docker(`volume create -o type=none -o o=bind -o device=${cluster.stateDir} ${name}`, home);
      const mounts = `--mount src=${name},dst=/bound${name === 'beside' ? ' --mount src=plain,dst=/plain' : ''}`;
      await docker(
        `service create -d --no-resolve-image --name ${name} --constraint node.role==worker -l enxame.standby=1s ${mounts} --stop-signal KILL enxame/postgres:1 sleep 9999`,
      );
      await cluster.allRunning(name, 1);
    }
    await docker('service scale -d alone=0 beside=0');
    await docker(`node update --availability active node-${standby}`);
    await docker(`node update --availability drain node-${home}`);
    await eventually('the reason', 60_000, async () =>
      (await tryEnxame('status')).stdout.includes('behind volume beside'),
    );
    await docker('service scale -d alone=2 beside=1');
    for (const name of names) {
      await cluster.allRunning(name, name === 'alone' ? 2 : 1);
      const nodes = await docker(`service ps -f desired-state=running --format {{.Node}} ${name}`);
      expect([...new Set(nodes.split('\n'))]).to.deep.equal([`node-${home}`]);
    }
  });

  it('leaves that node once the volume is a plain one, even with an immutable file', async () => {
    await docker('service scale -d beside=0');
    await eventually('the removal', 60_000, () => docker('volume rm beside', home));
    await docker(`node update --availability active node-${home}`);
    await docker('service scale -d beside=1');
    await cluster.allRunning('beside', 1);
    writeFileSync(fileOn(home, 'beside', 'kept'), 'old');
    expect(await run('chattr', ['+i', fileOn(home, 'beside', 'kept')])).to.include({ code: 0 });
    await untilStandby('ready', Date.now());
    await enxame('volume promote plain --yes');
    writeFileSync(fileOn(standby, 'beside', 'kept'), ', new', { flag: 'a' });
    await untilStandby('ready', Date.now());
    await enxame('volume promote plain --yes');
    expect(readFileSync(fileOn(standby, 'beside', 'kept'), 'utf8')).to.equal('old, new');
  });

  it('notices a volume with other options, and goes back if a mount fails', async () => {
    await untilStandby('ready', Date.now());
    const tmpfs = 'volume create -o type=tmpfs -o device=tmpfs';
    await docker('volume create scratch', standby);
    await docker(`${tmpfs} share`, home);
    await docker(`${tmpfs} -o o=size=wrong share`, standby);
    await docker(
      'service update -d --no-resolve-image --restart-delay 1s --mount-add src=share,dst=/share --mount-add src=scratch,dst=/scratch,volume-opt=type=tmpfs,volume-opt=device=tmpfs beside',
    );
    await eventually('the reason', 60_000, async () =>
      (await tryEnxame('status')).stdout.includes('different options'),
    );
    await docker('volume rm scratch', standby);
    await untilStandby('ready', Date.now());
    expect(await tryEnxame('volume promote plain --yes')).to.include({ code: 1 });
    await eventually('the alert', 90_000, () =>
      alerts.notices().some(({ message }) => message.includes('A service could not start')),
    );
    await cluster.allRunning('beside', 1);
    expect(await docker('service ps -f desired-state=running --format {{.Node}} beside')).to.equal(
      `node-${home}`,
    );
  });
});
