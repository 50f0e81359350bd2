/** Canary and blue-green rollouts, the history, and a stack's changing configs and secrets, with the stock docker CLI. */
import { expect } from 'chai';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { CanaryService, rolloutReaches, type Rollout } from '../harness/canary-rollouts.js';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';
import { GatewayClient } from '../harness/gateway.js';
import { LoadClient } from '../harness/load.js';

describe('rollouts', function () {
  this.timeout(180_000);
  const cluster = new TestCluster('e2e-rollouts', 1);
  const directory = mkdtempSync(join(tmpdir(), 'enxame-rollouts-'));

  before(async () => {
    await cluster.up();
    await cluster.loadDemo();
    await loadBusybox(cluster);
  });
  after(async () => {
    await cluster.end();
    rmSync(directory, { recursive: true, force: true });
  });

  const enxame = (...args: string[]) =>
    run(process.execPath, [enxameMain, ...args], { env: cluster.dockerEnvironment(), timeoutMs: 120_000 });
  const labels = (flag: string, ...settings: string[]): string[] =>
    settings.flatMap((setting) => [flag, `enxame.${setting}`]);
  const update = (...args: string[]) => cluster.docker(['service', 'update', '--no-resolve-image', ...args]);
  const reaches = (service: string, state: Rollout['state']) => rolloutReaches(cluster, service, state);

  /** Returns the share of version 2 among at least 600 new connections. */
  async function shareAt(port: number): Promise<number> {
    const targets = [1, 2].map((node) => ({ host: cluster.addressOf(node), port }));
    const load = new LoadClient(targets, 4, 0, 'all new').start();
    await eventually('600 requests', 60_000, async () => load.sent >= 600);
    const { sent, failures, versions } = await load.stop();
    expect(failures).to.deep.equal([]);
    return (versions.get('2') ?? 0) / sent;
  }

  it('roll back a version that fails or is slow, and no client sees a failed GET', async () => {
    const since = String(Math.floor(Date.now() / 1000));
    const shop = await new CanaryService(cluster, 'store', {
      replicas: 2,
      settings: { steps: '30' },
    }).create();
    const stop = shop.load(100);
    await shop.update('DEMO_FAIL_PERCENT=100');
    const watched = await enxame('rollout', 'status', '--watch', 'store');
    await shop.update('DEMO_DELAY_MS=2000');
    const slow = await shop.ended();
    expect((await stop()).failures).to.deep.equal([]);
    expect(watched.code).to.equal(1);
    expect(watched.stdout).to.match(
      /a high error rate: (\d+) of \1 requests \(100%\) failed on the new version, 0 of/,
    );
    expect(slow.message).to.include('Cause: slow responses');
    const until = String(Math.ceil(Date.now() / 1000));
    expect(await cluster.docker(['events', '--since', since, '--until', until, '--filter', 'type=service']))
      .to.include('rollout.message=canary step 1 of 1: 30% of traffic')
      .and.include('rollout.message=update rolled back due to a high error rate');
  });

  it('send blue-green traffic to the new version only on request, until the switch', async () => {
    const options = {
      replicas: 1,
      settings: { promote: 'manual', 'step-time': '1s' },
      strategy: 'blue-green',
    };
    const blog = await new CanaryService(cluster, 'blog', options).create();
    const versionFor = async (headers: Record<string, string> = {}): Promise<string> => {
      const { body } = await new GatewayClient(cluster).send(`http://${blog.host}/json`, { headers });
      return String((JSON.parse(body) as { version: unknown }).version);
    };
    await blog.update();
    expect((await enxame('rollout', 'status', '--until-promotion', 'blog')).code).to.equal(0);
    await reaches('blog', 'waiting');
    await eventually(
      'the new version',
      30_000,
      async () => (await versionFor({ 'Enxame-Version': 'new' })) === '1',
    );
    for (let request = 0; request < 20; request++) expect(await versionFor()).to.equal('0');
    const stop = blog.load(50);
    await enxame('rollout', 'promote', 'blog');
    expect((await blog.ended()).state).to.equal('completed');
    await eventually('the switch', 30_000, async () => (await versionFor()) === '1');
    expect((await stop()).failures).to.deep.equal([]);
  });

  it('split the connections of a service without a route, and wait for a promotion', async () => {
    const port = 18_431;
    const settings = ['rollout=canary', 'rollout.steps=20', 'rollout.step-time=1s', 'rollout.promote=manual'];
    const options = ['--no-resolve-image', '--update-monitor', '1s', ...labels('--label', ...settings)];
    await cluster.serveDemo('tcp', { port, replicas: 1, options, host: cluster.addressOf(1) });
    let hasEnded = false;
    const progress = update('--image', 'enxame/demo:2', 'tcp').finally(() => (hasEnded = true));
    expect((await reaches('tcp', 'waiting')).steps).to.containSubset([{ verdict: 'too-little-traffic' }]);
    // The share is random and takes a moment to reach the nodes, so it gets a few tries. A lost request fails the test at once.
    let share = 0;
    for (let tries = 0; tries < 10 && Math.abs(share - 0.2) > 0.06; tries++) share = await shareAt(port);
    expect(share).to.be.closeTo(0.2, 0.06);
    expect(await cluster.docker(['service', 'ps', '--no-trunc', 'tcp'])).to.include('20% of traffic');
    expect((await enxame('rollout', 'status', 'tcp')).stdout).to.include(
      'too little traffic; passed on task health alone',
    );
    expect(hasEnded, 'docker service update has ended').to.equal(false);
    expect((await enxame('rollout', 'promote', 'tcp')).code).to.equal(0);
    expect(await progress).to.include('waiting for "enxame rollout promote"');
    expect((await enxame('rollout', 'status', '--watch', 'tcp')).code).to.equal(0);
    expect(await shareAt(port)).to.equal(1);

    await update('-d', '--image', 'enxame/demo:1', ...labels('--label-add', 'rollout=blue-green'), 'tcp');
    await reaches('tcp', 'waiting');
    expect(await shareAt(port), 'the green tasks get nothing before the switch').to.equal(1);
    expect((await enxame('rollout', 'abort', 'tcp')).stdout).to.include(
      'Rolling back service tcp to revision 2',
    );
    expect((await enxame('rollout', 'status', '--watch', 'tcp')).code).to.equal(1);
    expect((await enxame('rollout', 'history', 'tcp')).stdout)
      .to.match(/3 .* root +rolled back +Image: enxame\/demo:2 -> enxame\/demo:1/)
      .and.include('Revision 3: aborted by root');
  });

  it("roll a stack's service once when its config and secret change, and undo gets the old content", async () => {
    const service = {
      image: busyboxImage,
      command: ['sleep', '1000'],
      stop_signal: 'SIGKILL',
      configs: ['conf'],
      secrets: ['key'],
      deploy: { update_config: { monitor: '1s' }, rollback_config: { monitor: '1s' } },
    };
    const stack = {
      services: { web: service },
      configs: { conf: { file: 'conf' } },
      secrets: { key: { file: 'key' } },
    };
    const file = join(directory, 'stack.json');
    writeFileSync(file, JSON.stringify(stack));
    const deploy = async (content: string): Promise<void> => {
      for (const name of ['conf', 'key']) writeFileSync(join(directory, name), `${name}-${content} `);
      await cluster.docker(['stack', 'deploy', '-d', '--resolve-image', 'never', '-c', file, 'shop']);
      await reaches('shop_web', 'completed');
    };
    const contents = async (): Promise<string> => {
      const [task] = await cluster.allRunning('shop_web', 1);
      return cluster.docker(['exec', `shop_web.1.${task!.ID}`, 'cat', '/conf', '/run/secrets/key']);
    };
    await deploy('one');
    await deploy('two');
    await deploy('two');
    expect(await contents()).to.equal('conf-two key-two');
    expect(await cluster.tasks('shop_web')).to.have.length(2);
    expect(await cluster.docker(['secret', 'ls', '--format', '{{.Name}}'])).to.equal('shop_key');

    const undone = await enxame('rollout', 'undo', '--json', 'shop_web');
    expect(undone.stdout).to.include('"restores": 1');
    expect(undone.code).to.equal(0);
    await reaches('shop_web', 'rolled-back');
    expect(await contents()).to.equal('conf-one key-one');

    const id = await cluster.docker([
      'inspect',
      '-f',
      '{{(index .Spec.TaskTemplate.ContainerSpec.Secrets 0).SecretID}}',
      'shop_web',
    ]);
    await cluster.docker(['stack', 'rm', 'shop']);
    await eventually(
      'the old version is gone',
      30_000,
      async () => (await cluster.ask(1, 'GET', `/secrets/${id}`)).status === 404,
    );
  });

  it('judge a version by how long its tasks ran, and hold the stable one while its update is paused', async () => {
    const program = ['sh', '-c', 'sleep $LIFE; exit 1'];
    const options = '-d --no-resolve-image --stop-signal KILL --restart-delay 0s --update-monitor 1s'.split(
      ' ',
    );
    const create = (name: string, ...more: string[]) =>
      cluster.tryDocker(['service', 'create', ...options, '--name', name, ...more, busyboxImage, ...program]);
    const watch = (...args: string[]) => enxame('rollout', 'status', '--watch', ...args);
    // On a busy machine, even a program that exits at once can run for a second.
    await create('loop', '-e', 'LIFE=0', '--update-monitor', '10s');
    await create('app', '-e', 'LIFE=9999', '-p', '18432:80');
    expect((await watch('loop')).code, 'a new service in a crash loop').to.equal(1);
    const { code, stdout } = await watch('--json', 'app');
    expect(code).to.equal(0);
    const first = (JSON.parse(stdout) as { record: { id: string } }).record.id;

    // The crash comes after the monitor time, but within the delay.
    await update('-d', '--env-add', 'LIFE=2', '--update-delay', '1m', '--publish-rm', '80', 'app');
    expect((await watch('app')).stdout).to.include('update paused due to failure');
    expect((await create('rival', '-p', '18432:80')).stderr).to.include(
      'port 18432 is reserved by service app',
    );
    expect((await enxame('run', 'app', '--', 'sh', '-c', 'echo $LIFE')).stdout.trim()).to.equal('9999');
    await update('-d', 'app');
    expect((await watch('app')).code, 'a retry').to.equal(1);
    expect((await watch('--id', first, 'app')).code, 'the first rollout').to.equal(0);
    expect((await enxame('rollout', 'undo', 'app')).code).to.equal(0);
    await cluster.docker(['service', 'rm', 'loop', 'app']);
    expect((await watch('--id', first, 'app')).code, 'after the removal').to.equal(0);
  });

  it('wake a sleeping service to try an update, and roll it back', async () => {
    const create = 'service create -d --no-resolve-image --name nap --replicas 0 --rollback-monitor 1s'.split(
      ' ',
    );
    await cluster.docker([...create, ...labels('-l', 'http=nap.localhost', 'scale=0..2'), 'enxame/demo:1']);
    await update('-d', '--env-add', 'DEMO_EXIT_AFTER=1', 'nap');
    const { code, stdout } = await enxame('rollout', 'status', '--watch', 'nap');
    expect([code, /State: +(.*)/.exec(stdout)?.[1]]).to.deep.equal([1, 'rolled back']);
    await new GatewayClient(cluster).until('https://nap.localhost/json');
  });

  it('do not blame a canary for the requests to its lost node', async () => {
    const gateway = new GatewayClient(cluster);
    const options = { replicas: 1, settings: { 'step-time': '1h' } };
    const news = await new CanaryService(cluster, 'news', options).create();
    await update('-d', '--env-add', 'DEMO_VERSION=next', '--constraint-add', 'node.hostname==node-2', 'news');
    const ask = () => gateway.send(`http://${news.host}/json`, { headers: { 'Enxame-Version': 'new' } });
    const answers = () =>
      eventually('the new version', 60_000, async () => {
        const { state, message } = await rolloutReaches(cluster, 'news', 'in-progress', 'rolled-back');
        expect(state, message).to.equal('in-progress');
        return (await ask()).body.includes('next');
      });
    const nft = async (rules: string): Promise<void> => {
      const { code } = await run('ip', ['netns', 'exec', `enxame-${cluster.name}-node-2`, 'nft', rules]);
      expect(code).to.equal(0);
    };
    await answers();
    await nft(
      'add table inet cut { chain out { type filter hook output priority -300; oifname "eth0" drop; }; }',
    );
    try {
      await Promise.all(Array.from({ length: 50 }, ask));
      await eventually('a successor', 60_000, async () => (await cluster.tasks('news')).length > 2);
    } finally {
      await nft('delete table inet cut');
    }
    await answers();
    // The task of the node that is back may have answered, while the step still waits for its successor.
    const step = await eventually(
      'the step',
      60_000,
      async () => (await reaches('news', 'in-progress')).currentStep,
    );
    expect(step.new.errors).to.equal(0);
  });

  it('wait when the new version hangs and no request has timed out yet', async () => {
    const settings = { steps: '50', 'step-time': '1h' };
    const forum = await new CanaryService(cluster, 'forum', { replicas: 1, settings }).create();
    await forum.update('DEMO_DELAY_MS=50000');
    const stop = forum.load(10);
    await eventually('the open requests are counted', 25_000, async () =>
      (await reaches('forum', 'in-progress')).currentStep?.reason.includes('have had no response'),
    );
    const stopped = stop();
    await update('-d', ...labels('--label-add', 'rollout.step-time=1s'), 'forum');
    const { message, currentStep } = await reaches('forum', 'waiting');
    expect(message).to.include('hangs');
    expect(currentStep?.new.errors).to.equal(0);
    await cluster.docker(['service', 'rm', 'forum']);
    await stopped;
  });

  it("keep each version's port, wait on inconclusive errors, and survive a restart of the cluster", async () => {
    const gateway = new GatewayClient(cluster);
    const url = 'http://wiki.localhost/json';
    const toNew = { headers: { 'Enxame-Version': 'new' } };
    const bothAnswer = async (): Promise<void> => {
      await eventually('the old version', 60_000, async () => (await gateway.send(url)).body === 'old\n');
      await eventually('the new version', 60_000, async () =>
        (await gateway.send(url, toNew)).body.includes('"version"'),
      );
    };
    await cluster.docker([
      ...'service create -d --no-resolve-image --name wiki --stop-signal KILL --restart-delay 0s'.split(' '),
      ...labels('-l', 'http=wiki.localhost', 'http.redirect=false', 'http.port=1'),
      busyboxImage,
      'sh',
      '-c',
      'mkdir /www; echo old > /www/json; exec httpd -f -p 81 -h /www',
    ]);
    // A corrected port applies at once, and stays with this version.
    await update('-d', ...labels('--label-add', 'http.port=81'), 'wiki');
    await gateway.until(url);
    const settings = labels('--label-add', 'http.port=8080', 'rollout=blue-green', 'rollout.step-time=1h');
    await update('-d', '--image', 'enxame/demo:2', '--args', '', ...settings, 'wiki');
    for (let request = 0; request < 20; request++) expect((await gateway.send(url)).body).to.equal('old\n');
    await bothAnswer();

    expect((await gateway.send(`${url}?status=500`, toNew)).status).to.equal(500);
    await eventually(
      'the error is counted',
      30_000,
      async () => !!(await reaches('wiki', 'in-progress')).currentStep?.new.errors,
    );
    await update('-d', ...labels('--label-add', 'rollout.step-time=1s'), 'wiki');
    await reaches('wiki', 'waiting');
    const answers = await Promise.all([
      enxame('rollout', 'status', 'wiki'),
      enxame('status'),
      enxame('why', 'wiki'),
    ]);
    for (const { stdout } of answers) expect(stdout).to.include('the new version has errors');
    expect(answers.map(({ code }) => code)).to.deep.equal([0, 1, 1]);

    await cluster.down();
    await cluster.start();
    // While only the new version runs, it gets all requests, and enough good ones would end the step.
    await eventually('both versions run', 60_000, async () => {
      const states = await cluster.docker(['service', 'ps', '--format', '{{.CurrentState}}', 'wiki']);
      return states.match(/^Running/gm)?.length === 2;
    });
    await bothAnswer();
    expect((await enxame('rollout', 'status', 'wiki')).stdout).to.match(/State: +waiting/);
  });
});
