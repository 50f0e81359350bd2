/** Autoscaling, traffic figures and start order on a real cluster. The services are created together, so that their waits overlap. */
import type { Operations } from '#libs/api-client';
import { expect } from 'chai';
import {
  autoscalingOf,
  callFromContainer,
  createDemo,
  startCaller,
  untilAsleep,
  untilScaled,
  virtualIpOf,
} from '../harness/autoscaled.js';
import { busyboxImage } from '../harness/busybox-image.js';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';
import { GatewayClient } from '../harness/gateway.js';

describe('autoscaling and start order', function () {
  this.timeout(180_000);
  const cluster = new TestCluster('e2e-autoscaling', 1);
  const gateway = new GatewayClient(cluster);
  const since = String(Math.floor(Date.now() / 1000));
  const inspect = (name: string, format: string) =>
    cluster.docker(['service', 'inspect', '--format', format, name]);

  before(async () => {
    await cluster.up();
    await cluster.loadDemo();
    const queue = ['enxame.scale=1..5', 'enxame.scale.url=:8080/number', 'enxame.scale.url.target=100'];
    const web = [
      'enxame.http=web.localhost',
      'enxame.scale=0..3',
      'enxame.scale.requests=2',
      'enxame.scale.idle=3s',
    ];
    await Promise.all([
      createDemo(cluster, 'web', web),
      createDemo(cluster, 'queue', queue, '--env=DEMO_NUMBER=250'),
      createDemo(
        cluster,
        'busy',
        ['enxame.scale=1..2', 'enxame.scale.warm-up=1s'],
        '--env=DEMO_BUSY=3',
        '--reserve-cpu=0.005',
      ),
      createDemo(
        cluster,
        'large',
        ['enxame.scale=1..2', 'enxame.scale.memory=50'],
        '--env=DEMO_EAT_MIB=16',
        '--reserve-memory=16m',
      ),
    ]);
  });
  after(() => cluster.end());

  it('stops an idle service, starts it for held requests, and follows the open ones', async () => {
    await untilScaled(cluster, 'web', 0);
    const answers = await Promise.all(
      Array.from({ length: 20 }, (_, at) =>
        gateway.send('https://web.localhost/', { node: 1 + (at % 2), waitMs: 60_000 }),
      ),
    );
    expect(answers.filter(({ status }) => status !== 200)).to.deep.equal([]);

    const sockets = await Promise.all(Array.from({ length: 20 }, () => gateway.upgrade('web.localhost', 2)));
    try {
      await untilScaled(cluster, 'web', 3);
      await eventually('the open requests in the stats', 30_000, async () => {
        const { body } = await cluster.ask<Operations['getStats']['response']>(
          1,
          'GET',
          '/enxame/v1/stats?id=web',
        );
        return body.items[0]?.traffic?.openRequests === sockets.length;
      });
    } finally {
      for (const socket of sockets) socket.destroy();
    }
    const { decisions } = await untilScaled(cluster, 'web', 0);
    expect(decisions[0]).to.include({ from: 3, to: 0, reason: 'no requests for 3s' });
    const metrics = await (await fetch(`http://${cluster.addressOf(2)}:9323/metrics`)).text();
    expect(metrics).to.match(
      /^traefik_service_requests_total\{code="200",method="GET",.*service="web@swarm"\} \d+$/m,
    );
  });

  it('wakes a service for a container that looks it up or connects, and keeps it awake meanwhile', async () => {
    await startCaller(cluster);
    const labels = ['enxame.scale=0..1', 'enxame.scale.idle=3s'];
    const options = ['--network=inner', '--constraint=node.hostname==node-2'];
    await createDemo(cluster, 'api', labels, ...options);
    await createDemo(cluster, 'direct', labels, ...options, '--endpoint-mode=dnsrr');
    // This one has no health check, and opens its port late.
    const create =
      'service create --detach --no-resolve-image --name=late --network=inner --stop-signal=KILL';
    await cluster.docker([
      ...create.split(' '),
      '--constraint=node.hostname==node-1',
      ...labels.map((label) => `--label=${label}`),
      busyboxImage,
      'sh',
      '-c',
      'echo hello > /srv/index.html; sleep 2; exec httpd -f -p 8080 -h /srv',
    ]);
    await Promise.all(['api', 'direct', 'late'].map((name) => untilAsleep(cluster, name)));
    expect(await cluster.tasks('api'), 'the history').to.have.length(1);

    await callFromContainer(cluster, 'direct');
    expect(await callFromContainer(cluster, 'late')).to.be.within(2_000, 25_000);
    // One request that takes twice the idle time, without any lookup.
    const url = `http://${await virtualIpOf(cluster, 'api')}:8080/?delay=6000`;
    await cluster.docker(['exec', 'caller', 'wget', '-Y', 'off', '-q', '-O', '/dev/null', url]);
    const [slept, woken] = (await untilScaled(cluster, 'api', 0)).decisions;
    expect(woken?.reason).to.equal('a container is calling the service');
    expect(Date.parse(slept!.time) - Date.parse(woken!.time)).to.be.above(6_000);
    await cluster.docker(['service', 'rm', 'api', 'direct', 'late']);
    await cluster.docker(['rm', '--force', 'caller']);
  });

  it('follows CPU, memory and a reported number, and says why', async () => {
    expect((await untilScaled(cluster, 'busy', 2)).decisions[0]?.reason).to.match(
      /^cpu at \d+% \(target 70%\)$/,
    );
    expect((await untilScaled(cluster, 'large', 2)).decisions[0]?.reason).to.match(
      /^memory at 1\d\d% \(target 50%\)$/,
    );
    await untilScaled(cluster, 'queue', 3);
    const reason = 'the service reports 250 (target 100 per task)';
    const shown = await run(process.execPath, [enxameMain, 'autoscale', 'queue'], {
      env: cluster.dockerEnvironment(),
    });
    expect(shown.stdout)
      .to.match(/^queue +3\/3 +1\.\.5 +url /m)
      .and.include(`1 -> 3   ${reason}`);
    const until = String(Math.ceil(Date.now() / 1000));
    const events = await cluster.docker([
      'events',
      '--since',
      since,
      '--until',
      until,
      '--filter',
      'type=service',
    ]);
    expect(events).to.include(`replicas.new=3, replicas.old=1, scale.reason=${reason}`);
  });

  it('keeps the count through an update and a rollback, and the rollback target through scaling', async () => {
    await untilScaled(cluster, 'queue', 3);
    await cluster.docker([
      'service',
      'update',
      '--detach',
      '--no-resolve-image',
      '--label-add',
      'team=a',
      'queue',
    ]);
    await cluster.docker(['service', 'scale', '--detach', 'queue=4']);
    await cluster.docker(['service', 'rollback', '--detach', 'queue']);
    expect(
      await inspect('queue', '{{.Spec.Mode.Replicated.Replicas}} [{{index .Spec.Labels "team"}}]'),
    ).to.equal('4 []');
    expect((await autoscalingOf(cluster, 'queue')).decisions[0]?.reason).to.equal('set by hand');
    // The count that the service was created with.
    await cluster.docker(['service', 'scale', '--detach', 'queue=1']);
    const { decisions } = await autoscalingOf(cluster, 'queue');
    expect(decisions.find(({ reason }) => reason === 'set by hand')?.to).to.equal(1);
  });

  it('starts a service after its dependencies, also when all nodes start again', async () => {
    const startedAt = async (name: string): Promise<number> => {
      const tasks = await cluster.allRunning(name, 1, 90_000);
      const container = tasks[0]!.Status.ContainerStatus!.ContainerID;
      const node = name === 'db' ? 2 : 1;
      return Date.parse(
        await cluster.docker(['inspect', '--format', '{{.State.StartedAt}}', container], { node }),
      );
    };
    const on = (node: number) => [`--constraint=node.hostname==node-${node}`, '--restart-delay=0s'];
    await cluster.docker(['service', 'rm', 'web', 'queue', 'busy', 'large']);
    await createDemo(cluster, 'app', ['enxame.depends-on=db:healthy,migrate:completed'], ...on(1));
    await eventually('the reason for the wait', 30_000, async () => {
      const shown = await cluster.docker(['service', 'ps', '--no-trunc', 'app']);
      return /Ready .*waiting for service db to be healthy: it does not exist/.test(shown);
    });
    await createDemo(
      cluster,
      'migrate',
      ['enxame.depends-on=db'],
      '--mode=replicated-job',
      '--env=DEMO_EXIT_AFTER=300',
      '--env=DEMO_EXIT_CODE=0',
    );
    // Without the dependency, db would come back two seconds after app.
    await createDemo(cluster, 'db', [], ...on(2), '--restart-delay=2s');
    expect((await startedAt('app')) - (await startedAt('db'))).to.be.above(300);

    const before = new Set((await cluster.tasks('app')).map(({ ID }) => ID));
    await cluster.down();
    await cluster.start();
    await eventually('a new task of app', 90_000, async () =>
      (await cluster.tasks('app')).some(({ ID, Status }) => !before.has(ID) && Status.State === 'running'),
    );
    expect(await startedAt('app')).to.be.above(await startedAt('db'));
    expect(await cluster.tasks('migrate')).to.have.length(1);
  });
});
