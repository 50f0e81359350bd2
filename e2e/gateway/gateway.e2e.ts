/** The gateway on the nodes of a real cluster: its ports, its processes, and the removal gate. The steps build on each other. */
import { expect } from 'chai';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { eventually, readProcessFile, run, TestCluster } from '../harness/cluster.js';
import { GatewayClient, type GatewayAnswer } from '../harness/gateway.js';
import { changeKinds, churn, churnHost, createChurnService } from '../harness/gateway-churn.js';
import { GatewayLoad } from '../harness/gateway-load.js';

describe('the gateway', function () {
  this.timeout(180_000);
  const cluster = new TestCluster('e2e-gateway');
  const gateway = new GatewayClient(cluster);
  const web = `https://${churnHost}/json`;
  const onNode = (node: number, ...command: string[]): string[] => [
    `--net=/run/netns/enxame-${cluster.name}-node-${node}`,
    ...command,
  ];
  const create = (name: string, ...options: string[]): Promise<string> =>
    cluster.docker([
      'service',
      'create',
      '--detach',
      '--no-resolve-image',
      '--name',
      name,
      ...options,
      'enxame/demo:1',
    ]);
  const echoes = async (socket: Socket): Promise<boolean> => {
    socket.write('ping');
    const [answer] = await once(socket, 'data', { signal: AbortSignal.timeout(20_000) });
    return String(answer) === 'ping';
  };
  const routesSay = (words: RegExp): Promise<unknown> =>
    eventually(`${words} among the routes' problems`, 30_000, async () => {
      const { body } = await cluster.ask(1, 'GET', '/enxame/v1/routes');
      return words.test(JSON.stringify(body));
    });

  before(async () => {
    // The heartbeat period of an installed node. With a local cluster's shorter period, the removal gate gives up on an
    // agent that a busy host delays for 3 s.
    await cluster.up(['--heartbeat-ms', '5000']);
    await cluster.loadDemo();
  });
  after(async () => {
    for (const node of gateway.nodes) {
      const log = readFileSync(`${cluster.stateDir}/node-${node}/daemon.log`, 'utf8');
      problems.push(...log.split('\n').filter((line) => /HAProxy refused/.test(line)));
    }
    await cluster.end();
    expect(problems).to.deep.equal([]);
  });
  const problems: string[] = [];

  it('starts with the first route, reports a port that a program holds, and takes it when it is free', async () => {
    expect((await run('nsenter', onNode(2, 'ss', '-Hlnt', 'sport = :80 or sport = :443'))).stdout).to.equal(
      '',
    );
    const listen = "net.createServer().listen(443, '0.0.0.0', () => console.log('listening'))";
    const holder = spawn('nsenter', onNode(3, process.execPath, '-e', listen));
    try {
      await once(holder.stdout, 'data');
      await createChurnService(cluster);
      await gateway.until(web, 200, { node: 1 });
      await gateway.until(`http://${churnHost}/json`, 200, { node: 3 });
      await routesSay(new RegExp(`port 443 is in use by (node|MainThread) \\(pid ${holder.pid}\\)`));
    } finally {
      holder.kill();
    }
    await gateway.until(web);
    const overIpv6 = ['curl', '-sSk', '--noproxy', '*', '--connect-to', '::[::1]:', web];
    expect((await run('nsenter', onNode(2, ...overIpv6))).stdout).to.include('"version":"1"');
    const [worker = 0] = gateway.processes(2).workers;
    expect(readProcessFile(worker, 'status'))
      .to.match(/^Uid:\s+60989\s/m)
      .and.match(/^CapEff:\s+0+$/m);
  });

  it("answers a load balancer's health check, and shows browsers an error page", async () => {
    expect((await gateway.until('http://10.0.0.1/.well-known/enxame/health')).body).to.equal('ok\n');
    const { body } = await gateway.until('https://unrouted.localhost/', 404, {
      headers: { accept: 'text/html' },
    });
    expect(body).to.include('There is no site at this address');
  });

  it('reaches tasks on an internal overlay and on the host network of another node', async () => {
    await cluster.docker(['network', 'create', '--driver', 'overlay', '--internal', 'private']);
    const onThird = ['--constraint', 'node.hostname==node-3'];
    await create('inner', '--network', 'private', ...onThird, '--label', 'enxame.http=inner.localhost');
    await create('onhost', '--network', 'host', ...onThird, '--label', 'enxame.http=onhost.localhost');
    await gateway.until('https://inner.localhost/');
    await gateway.until('https://onhost.localhost/');
    await cluster.docker(['service', 'rm', 'onhost']);
  });

  it('loses no request during an update, a route change, a scale-down and a drain', async () => {
    const addresses = gateway.nodes.map((node) => cluster.addressOf(node));
    const load = new GatewayLoad({ addresses, host: churnHost, clients: 1, pauseMs: 5 });
    try {
      for (const number of changeKinds.keys()) await churn(cluster, number);
    } finally {
      await load.stop();
    }
    const { failures, byKind } = await load.stop();
    expect(failures, failures.join('; ')).to.deep.equal([]);
    expect(Math.min(...Object.values(byKind))).to.be.above(3);
  });

  it('keeps a WebSocket through reloads, and its task until it closes', async () => {
    await create(
      'chat',
      '--label',
      'enxame.http=chat.localhost',
      '--stop-grace-period',
      '10m',
      '--stop-signal',
      'SIGKILL',
    );
    await gateway.until('https://chat.localhost/');
    const socket = await gateway.upgrade('chat.localhost', 2);
    try {
      await create('other', '--label', 'enxame.http=other.localhost');
      await gateway.until('https://other.localhost/');
      await cluster.docker(['service', 'scale', '--detach', 'chat=0']);
      await gateway.until('https://chat.localhost/', 503);
      // The connection is idle and belongs to an old worker, so only that worker knows that it is in use.
      await sleep(3_000);
      expect(await echoes(socket)).to.equal(true);
    } finally {
      socket.destroy();
    }
    await cluster.scale('chat', 0);
  });

  const single = 'single.localhost';
  const replaceSingle = (...options: string[]) =>
    cluster.docker(['service', 'update', '--detach', '--no-resolve-image', '--force', ...options, 'single']);
  const singleTask = async () =>
    JSON.parse((await gateway.until(`https://${single}/json`)).body).task as string;

  it('keeps connections to the only task through other nodes while it drains, closes its WebSockets, and holds new requests', async () => {
    await cluster.docker(['network', 'create', '--driver', 'overlay', 'single']);
    const options = `--network single --constraint node.hostname==node-3 --publish 18090:8080 --label enxame.http=${single}
      --stop-grace-period 10m --stop-signal SIGKILL --restart-delay 10m --update-monitor 1ms --env DEMO_TASK={{.Task.ID}}`;
    await create('single', ...options.split(/\s+/));
    const task = await singleTask();
    const slow = gateway.send(`https://${single}/json?delay=18000`, { node: 2, waitMs: 60_000 });
    const [webSocket, direct] = [await gateway.upgrade(single, 2), await gateway.upgrade(single, 1, 18_090)];
    const sockets = [webSocket.resume(), direct];
    try {
      await replaceSingle();
      await eventually('the port to refuse new clients', 30_000, () =>
        gateway.upgrade(single, 1, 18_090).then(
          (socket) => !socket.destroy(),
          () => true,
        ),
      );
      let held!: Promise<GatewayAnswer>;
      await eventually('a request that waits', 30_000, () => {
        held = gateway.send(`https://${single}/json`, { node: 2, method: 'POST', body: 'x', waitMs: 60_000 });
        return Promise.race([held.then(() => false), sleep(1_000, true)]);
      });
      await eventually('the gateway to close the WebSocket', 30_000, async () => webSocket.destroyed);
      expect(await echoes(direct)).to.equal(true);
      direct.destroy();
      expect(JSON.parse((await slow).body).task).to.equal(task);
      expect((await held).status).to.equal(200);
    } finally {
      for (const socket of sockets) socket.destroy();
    }
    await eventually('the next task', 60_000, async () => (await singleTask()) !== task);
  });

  it('loses no request during stop-first updates of the only task, and holds none after a crash', async () => {
    const addresses = gateway.nodes.map((node) => cluster.addressOf(node));
    const load = new GatewayLoad({ addresses, host: single, clients: 1, pauseMs: 5 });
    const move = ['--constraint-rm', 'node.hostname==node-3', '--constraint-add', 'node.hostname==node-1'];
    try {
      for (const options of [[], move]) {
        const task = await singleTask();
        await replaceSingle(...options);
        await eventually('the next task', 60_000, async () => (await singleTask()) !== task);
      }
    } finally {
      await load.stop();
    }
    expect((await load.stop()).failures).to.deep.equal([]);
    await eventually(
      'the end of the update',
      30_000,
      async () =>
        (await cluster.docker(['service', 'inspect', '--format', '{{.UpdateStatus.State}}', 'single'])) ===
        'completed',
    );
    await cluster.docker(['kill', await cluster.docker(['ps', '--quiet', '--filter', 'name=single'])]);
    await gateway.until(`https://${single}/`, 503, { waitMs: 5_000 });
    await cluster.docker(['service', 'rm', 'single']);
  });

  it('is back after kill -9 of its worker or its master', async () => {
    for (const victim of ['worker', 'master']) {
      const { master } = gateway.processes(2);
      // The kill is repeated, because a master outlives a worker that a reload is just replacing.
      await eventually('another master', 30_000, async () => {
        const now = gateway.processes(2);
        if (now.master !== master) return true;
        for (const pid of victim === 'master' ? [master] : now.workers) process.kill(pid, 'SIGKILL');
        return false;
      });
      await gateway.until(web, 200, { node: 2 });
    }
  });

  it('serves while its agent is killed, and is adopted by the next one', async () => {
    const { master } = gateway.processes(2);
    const socket = await gateway.upgrade(churnHost, 2);
    const load = new GatewayLoad({
      addresses: [cluster.addressOf(2)],
      host: churnHost,
      clients: 1,
      pauseMs: 5,
    });
    try {
      process.kill(cluster.agentPid(2), 'SIGKILL');
      await cluster.docker([
        'service',
        'update',
        '--detach',
        '--label-add',
        'enxame.http=renamed.localhost',
        'other',
      ]);
      await gateway.until('https://renamed.localhost/', 200, { node: 2 });
      expect(await echoes(socket)).to.equal(true);
    } finally {
      socket.destroy();
      await load.stop();
    }
    expect((await load.stop()).failures).to.deep.equal([]);
    expect(gateway.processes(2).master).to.equal(master);
  });

  it('checks passwords, asks a forward auth service, and writes the access log', async () => {
    const enable = ['gateway', 'enable', '--traefik-labels', '--access-log'];
    const enabled = await run(process.execPath, [cluster.program, ...enable], {
      env: cluster.dockerEnvironment(),
    });
    expect(enabled.code, enabled.stderr).to.equal(0);
    const router = (name: string, middleware: string): string[] => [
      `traefik.http.routers.${name}.rule=Host(\`${name}.localhost\`)`,
      `traefik.http.routers.${name}.middlewares=${name}`,
      `traefik.http.middlewares.${name}.${middleware}`,
    ];
    const labels = [
      'traefik.enable=true',
      // The password is "test".
      ...router('password', 'basicauth.users=test:$apr1$H6uskkkW$IgXLP6ewTrSuBkTrqE8wj/'),
      ...router('allowed', 'forwardauth.address=http://inner:8080/json'),
      ...router('denied', 'forwardauth.address=http://inner:8080/json?status=403'),
    ];
    await create('guarded', ...labels.flatMap((label) => ['--label', label]));
    const login = (password: string) => ({ headers: { authorization: `Basic ${btoa(`test:${password}`)}` } });
    await gateway.until('http://password.localhost/', 200, login('test'));
    expect((await gateway.send('http://password.localhost/', login('wrong'))).status).to.equal(401);
    await gateway.until('http://allowed.localhost/');
    expect((await gateway.until('http://denied.localhost/secret?x=1', 403)).body).to.include('"version"');
    const logged = await eventually('the access log', 20_000, async () =>
      readFileSync(`${cluster.stateDir}/node-3/gateway-access.log`, 'utf8')
        .split('\n')
        .findLast((line) => line.includes('"DownstreamStatus":403')),
    );
    expect(JSON.parse(logged)).to.include({ RequestPath: '/secret?x=1', RouterName: 'denied@swarm' });
  });

  it('loses no request when a slow program without a health check is replaced, also on a site that it guards', async () => {
    await loadBusybox(cluster);
    const script = 'sleep $SLOW; mkdir /www; echo $SLOW > /www/index.html; exec httpd -f -p 80 -h /www';
    const options = `--name slow --env SLOW=0 --publish 18091:80 --stop-signal SIGKILL --update-monitor 1ms
      --label enxame.http=slow.localhost:80,wrong.localhost:81`.split(/\s+/);
    await cluster.docker([
      'service',
      'create',
      '-d',
      '--no-resolve-image',
      ...options,
      busyboxImage,
      'sh',
      '-c',
      script,
    ]);
    const guard = 'traefik.http.middlewares.allowed.forwardauth.address=http://slow/';
    await cluster.docker(['service', 'update', '-d', '--no-resolve-image', '--label-add', guard, 'guarded']);
    const [site, guarded] = ['https://slow.localhost/', 'http://allowed.localhost/'];
    await gateway.until(site);
    await gateway.until(guarded);
    for (const [order, seconds, ...labels] of [
      ['stop-first', '2'],
      // A task takes over from a running one only once it listens on the ports of all its routes.
      ['start-first', '3', '--label-add', 'enxame.http=slow.localhost:80'],
    ] as const) {
      const change = ['--update-order', order, '--env-add', `SLOW=${seconds}`, ...labels];
      await cluster.docker(['service', 'update', '-d', '--no-resolve-image', ...change, 'slow']);
      const failures: unknown[] = [];
      const published = async (): Promise<unknown> =>
        order === 'stop-first' || gateway.send('http://slow/', { port: 18_091 });
      await eventually(`the version after the ${order} update`, 90_000, async () => {
        // A request that waited for the wrong port too would take a minute.
        const sent = [site, guarded].map((url) => gateway.send(url, { waitMs: 50_000 }));
        const answers = await Promise.allSettled([...sent, published()]);
        failures.push(...answers.filter(({ status }) => status === 'rejected'));
        const [own, other] = await Promise.all(sent);
        failures.push(...[own!.status, other!.status].filter((status) => status !== 200));
        return own!.body.trim() === seconds;
      });
      expect(failures, order).to.deep.equal([]);
    }
    await cluster.docker(['service', 'rm', 'slow']);
  });

  it('ejects a task that keeps failing', async () => {
    // Slot 1 fails 100% of its requests. For slot 2 the value is empty.
    const failing = 'DEMO_FAIL_PERCENT={{if eq .Task.Slot "1"}}100{{end}}';
    await create('flaky', '--replicas', '2', '--env', failing, '--label', 'enxame.http=flaky.localhost');
    await cluster.allRunning('flaky', 2);
    await gateway.until('https://flaky.localhost/', 500, { node: 1 });
    await eventually('ten good answers in a row', 30_000, async () => {
      for (let sent = 0; sent < 10; sent++)
        if ((await gateway.send('https://flaky.localhost/')).status !== 200) return false;
      return true;
    });
  });

  it('gives port 80 to a service that publishes it', async () => {
    await create(
      'legacy',
      '--publish',
      'published=80,target=8080,mode=host',
      '--constraint',
      'node.hostname==node-3',
    );
    await gateway.until('http://unrouted.localhost/', 200, { node: 3 });
    await routesSay(/port 80 is published by service legacy/);
    await gateway.until('http://unrouted.localhost/', 404, { node: 2 });
    await gateway.until(web);
  });

  it('stops with the last route', async () => {
    const { master, workers } = gateway.processes(2);
    await cluster.docker([
      'service',
      'rm',
      ...(await cluster.docker(['service', 'ls', '--quiet'])).split('\n'),
    ]);
    const isRunning = (pid: number): boolean => readProcessFile(pid, 'cmdline') !== '';
    const folder = `/run/enxame/${cluster.name}/node-2/gateway`;
    await eventually(
      'HAProxy to exit',
      30_000,
      async () => ![master, ...workers].some(isRunning) && !existsSync(folder),
    );
  });
});
