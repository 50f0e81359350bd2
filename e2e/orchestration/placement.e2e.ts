/** `enxame why`, scheduled services, placement labels, volumes and rebalancing on a real cluster, with the stock CLI. */
import { expect } from 'chai';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';
import { LoadClient } from '../harness/load.js';
import { volumeHomeTests } from './volume-homes.js';

const waitMs = 60_000;
const webPort = 18_461;
const onFirstNode = ['--constraint', 'node.hostname==node-1'];

describe('placement and scheduled services', function () {
  this.timeout(180_000);
  const cluster = new TestCluster('e2e-placement', 2);
  /** Occupies a port, and acts as a registry without images. */
  const server = createServer((_request, response) => response.writeHead(404).end('{}'));

  const enxame = (...args: string[]) =>
    run(process.execPath, [enxameMain, ...args], { env: cluster.dockerEnvironment(), timeoutMs: 150_000 });
  const create = (name: string, ...args: string[]) =>
    cluster.docker(['service', 'create', '--no-resolve-image', '--name', name, ...args]);
  const get = async <T>(path: string): Promise<T> =>
    (await cluster.ask<T>(1, 'GET', `/enxame/v1/${path}`)).body;
  const runsOf = async (name: string) =>
    (await get<{ items: { state: string }[] }>(`cron/${name}/runs`)).items;
  const nodesOf = async (name: string, count: number) =>
    (await cluster.allRunning(name, count, waitMs)).map(({ NodeID }) => NodeID);
  // The docker CLI would round `--until 0s` down to a whole second, and miss the newest events.
  const events = (type: string) =>
    cluster.docker([
      'events',
      '--since',
      '1',
      '--until',
      (Date.now() / 1000).toFixed(3),
      '--filter',
      `type=${type}`,
    ]);

  before(async () => {
    await cluster.up();
    await Promise.all([
      cluster.loadDemo(),
      loadBusybox(cluster),
      once(server.listen(0, '0.0.0.0'), 'listening'),
    ]);
  });
  after(async () => {
    server.close();
    await cluster.end();
  });

  it('explains a wrong image, a crash, a failing health check, no fitting node and a taken port', async () => {
    const { port } = server.address() as AddressInfo;
    const health = [
      '--health-cmd',
      'echo no database; exit 1',
      '--health-interval',
      '100ms',
      '--health-retries',
      '1',
    ];
    const cases: [kind: string, args: string[], shown: string][] = [
      ['image', [...onFirstNode, `127.0.0.1:${port}/shop:2`], 'could not get the image'],
      [
        'exit',
        [busyboxImage, 'sh', '-c', 'echo DATABASE_URL is missing; exit 3'],
        '| DATABASE_URL is missing',
      ],
      [
        'unhealthy',
        [...health, '--stop-grace-period', '0s', busyboxImage, 'sleep', '99'],
        'exited with code 1: no database',
      ],
      ['no-node', ['--reserve-memory', '999G', 'enxame/demo:1'], 'the task reserves 1022976 MiB'],
      ['port', [...onFirstNode, '--publish', `${port}:8080`, 'enxame/demo:1'], `Port ${port}/tcp is taken`],
    ];
    for (const [kind, args] of cases) await create(kind, '--detach', '--restart-condition', 'none', ...args);
    for (const [kind, , shown] of cases) {
      await eventually(`the cause ${kind}`, waitMs, async () => {
        const { causes } = await get<{ causes: { kind: string }[] }>(`services/${kind}/why`);
        if (causes.map((cause) => cause.kind).join() !== kind) throw new Error(JSON.stringify(causes));
        return true;
      });
      const { code, stdout } = await enxame('why', kind);
      expect(stdout).to.contain(shown).and.contain('What to try');
      expect(code).to.equal(1);
    }
    await cluster.docker(['service', 'rm', ...cases.map(([kind]) => kind)]);
  });

  it('deploys scheduled services of every mode without starting or awaiting a run', async () => {
    const modes = { replicated: 1, global: 3, 'replicated-job': 1, 'global-job': 3 };
    const services = Object.keys(modes).map((mode) => [
      mode,
      {
        image: busyboxImage,
        command: 'echo done',
        deploy: { mode, labels: { 'enxame.cron': '@every 2400h' } },
      },
    ]);
    const input = JSON.stringify({ services: Object.fromEntries(services) });
    await cluster.docker(
      ['stack', 'deploy', '--detach=false', '--resolve-image', 'never', '-c', '-', 'jobs'],
      { input },
    );
    for (const [mode, tasks] of Object.entries(modes)) {
      const name = `jobs_${mode}`;
      expect(await cluster.tasks(name), name).to.deep.equal([]);
      const { code, stdout, stderr } = await enxame('cron', 'run', '--wait', name);
      expect(code, stdout + stderr).to.equal(0);
      expect((await cluster.tasks(name)).map(({ Status }) => Status.State)).to.deep.equal(
        Array(tasks).fill('complete'),
      );
    }
    expect(await cluster.docker(['service', 'logs', '--raw', 'jobs_replicated'])).to.equal('done');
    await cluster.docker([
      'service',
      'update',
      '--no-resolve-image',
      '--args',
      'false',
      'jobs_replicated-job',
    ]);
    expect(await runsOf('jobs_replicated-job')).to.have.length(1);
    expect(await enxame('cron', 'run', '--wait', 'jobs_replicated-job')).to.include({ code: 1 });
    expect((await enxame('why', 'jobs_replicated-job')).stdout)
      .to.contain('exited with code 1')
      .and.contain('Run 2 failed');
    expect((await enxame('cron', 'ls')).stdout).to.match(
      /jobs_global +@every 2400h +UTC +skip +\S+ succeeded/,
    );
    await cluster.docker(['stack', 'rm', 'jobs']);
  });

  it('runs a job on its schedule, and skips a run while the previous one is still running', async () => {
    await create('tick', '--label', 'enxame.cron=* * * * * *', busyboxImage, 'sleep', '1.2');
    await eventually(
      'a finished run',
      waitMs,
      async () => (await runsOf('tick')).at(-1)?.state === 'succeeded',
    );
    expect((await enxame('cron', 'history', 'tick')).stdout).to.match(
      /^2 .* skipped +- +run 1 is still running$/m,
    );
    expect(await events('cron')).to.match(/cron update .*name=tick, run=1, .*state=succeeded/);
    await cluster.docker(['service', 'rm', 'tick']);
  });

  it('reports a job that hangs, and pauses, cancels, times out and unschedules it', async () => {
    const update = (...options: string[]) =>
      cluster.docker(['service', 'update', '--no-resolve-image', ...options, 'hung']);
    await create(
      'hung',
      '--label=enxame.cron=* * * * * *',
      '--stop-signal=KILL',
      busyboxImage,
      'sleep',
      '1000',
    );
    await eventually('ten skipped runs', waitMs, async () => (await runsOf('hung')).length > 10);
    await enxame('cron', 'pause', 'hung');
    for (const { code, stdout } of await Promise.all([enxame('status'), enxame('why', 'hung')])) {
      expect(stdout)
        .to.match(/Run 1 has been running for .* runs were skipped/)
        .and.contain('enxame cron resume hung');
      expect(code).to.equal(1);
    }
    expect((await enxame('cron', 'cancel', 'hung')).stdout).to.contain('Cancelled run 1 of hung');
    await eventually(
      'the task to stop',
      waitMs,
      async () => (await cluster.tasks('hung'))[0]?.Status.State === 'shutdown',
    );
    const { length } = await runsOf('hung');
    await update('--label-add=enxame.cron.timeout=2s');
    expect((await enxame('cron', 'run', '--wait', 'hung')).stdout).to.contain('timed out after 2s');
    expect(await runsOf('hung')).to.have.length(length + 1);
    await enxame('cron', 'resume', 'hung');
    await eventually('a scheduled run', waitMs, async () => (await runsOf('hung')).length > length + 1);

    await update('--label-rm=enxame.cron', '--label-rm=enxame.cron.timeout');
    await eventually('no tasks', waitMs, async () => (await cluster.tasks('hung')).length === 0);
    expect((await enxame('why', 'hung')).stdout).to.contain('its schedule was removed');
    await update('--detach', '--force');
    await cluster.allRunning('hung', 1, waitMs);
    await cluster.docker(['service', 'rm', 'hung']);
  });

  it('places tasks near and apart from another service', async () => {
    await create('near', '--detach', '--replicas', '2', '--label', 'enxame.near=db', 'enxame/demo:1');
    await create('db', '--detach', 'enxame/demo:1');
    await create('apart', '--detach', '--replicas', '3', '--label', 'enxame.apart=db', 'enxame/demo:1');
    const [home] = await nodesOf('db', 1);
    expect(await nodesOf('near', 2)).to.deep.equal([home, home]);
    expect(await nodesOf('apart', 3)).to.not.include(home);
    await cluster.docker(['service', 'rm', 'near', 'db', 'apart']);
  });

  describe('volumes', () => volumeHomeTests(cluster));

  it('rebalances without failing a request, and a second run moves nothing', async () => {
    const setWorkers = async (availability: string): Promise<void> => {
      for (const node of ['node-2', 'node-3'])
        await cluster.docker(['node', 'update', '--availability', availability, node]);
    };
    await setWorkers('pause');
    await cluster.serveDemo('web', { port: webPort, replicas: 3, options: ['--no-resolve-image'] });
    await setWorkers('active');
    expect((await enxame('rebalance', '--dry-run')).stdout.match(/^Would move web/gm)).to.have.length(2);
    const load = new LoadClient([{ host: cluster.addressOf(1), port: webPort }], 4, 5).start();
    const result = await enxame('rebalance').finally(() => load.stop());
    expect(result.stdout, result.stderr).to.contain('Moved 2 tasks.');
    expect((await load.stop()).failures).to.deep.equal([]);
    expect(new Set(await nodesOf('web', 3)).size).to.equal(3);
    expect((await enxame('rebalance')).stdout).to.equal('Nothing to move.\n');
    expect(await enxame('why', 'web')).to.include({ code: 0 });
    expect(await events('rebalance')).to.contain('reason=node-1 has 3 tasks of web');
  });
});
