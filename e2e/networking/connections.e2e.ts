/** Clients keep their connections through updates, learn when a node is lost, and reach the right program at a published port. */
import { spawn, type ChildProcess } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { expect } from 'chai';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';

const waitMs = 60_000;
/** Much longer than any test waits: a drain that takes the whole grace period fails the test. */
const longGrace = ['--stop-grace-period', '10m'];

interface Client {
  socket: Socket;
  text: string;
  isClosed: boolean;
}

describe('connections', function () {
  this.timeout(180_000);
  const cluster = new TestCluster('e2e-conn');
  const sockets: Socket[] = [];
  const programs: ChildProcess[] = [];
  const namespaceOf = (node: number): string => `--net=/run/netns/enxame-${cluster.name}-node-${node}`;
  const on = (node: number): string[] => ['--constraint', `node.hostname==node-${node}`];

  before(async () => {
    await cluster.up();
    await loadBusybox(cluster);
  });
  afterEach(async () => {
    for (const socket of sockets.splice(0)) socket.destroy();
    for (const program of programs.splice(0)) program.kill('SIGKILL');
    const services = await cluster.docker(['service', 'ls', '-q']);
    if (services !== '') await cluster.docker(['service', 'rm', ...services.split('\n')]);
  });
  after(() => cluster.end());

  /** Creates a service that runs the script for every connection to its port 7000, and exits on the stop signal. */
  function create(name: string, options: string[], script: string): Promise<string> {
    const server = [busyboxImage, 'nc', '-ll', '-p', '7000', '-e', 'sh', '-c', script];
    return cluster.docker([
      'service',
      'create',
      '-d',
      '--no-resolve-image',
      '--init',
      '--name',
      name,
      ...options,
      ...server,
    ]);
  }

  const update = (name: string): Promise<string> =>
    cluster.docker(['service', 'update', '-d', '--no-resolve-image', '--force', name]);

  /** Resolves with a connection on which the server has sent something. */
  function greeted(port: number, node = 1): Promise<Client> {
    return eventually(`a greeting at port ${port}`, waitMs, async () => {
      const client = { socket: connect(port, cluster.addressOf(node)), text: '', isClosed: false };
      sockets.push(client.socket);
      client.socket.on('data', (data) => (client.text += String(data)));
      client.socket.on('close', () => (client.isClosed = true));
      client.socket.on('error', () => undefined);
      await eventually('data or the end', 5_000, async () => client.text !== '' || client.isClosed);
      return client.text !== '' && client;
    });
  }

  async function replaced(name: string, before: readonly { ID: string }[]): Promise<void> {
    await eventually(`the end of the old tasks of ${name}`, 120_000, async () => {
      const running = (await cluster.tasks(name)).filter(({ Status }) => Status.State === 'running');
      return (
        running.length === before.length && running.every(({ ID }) => before.every((old) => old.ID !== ID))
      );
    });
  }

  it('answers a slow request through an update, a scale-down and a drain', async () => {
    const host = 'mode=host,target=7000,published';
    const drain = (): Promise<string> =>
      cluster.docker(['node', 'update', '--availability', 'drain', 'node-3']);
    const changes: [
      name: string,
      options: string[],
      change: (name: string) => Promise<unknown>,
      node: number,
    ][] = [
      ['start-first', ['-p', '18201:7000', '--update-order', 'start-first', ...on(2)], update, 1],
      ['stop-first', ['-p', '18202:7000', ...on(2)], update, 1],
      ['host-mode', ['-p', `${host}=18203`, ...on(2)], update, 2],
      [
        'scaled',
        ['-p', '18204:7000', ...on(2)],
        (name) => cluster.docker(['service', 'scale', '-d', `${name}=0`]),
        1,
      ],
      ['drained', ['-p', '18205:7000', ...on(3)], drain, 1],
    ];
    const clients = await Promise.all(
      changes.map(async ([name, options, , node], index) => {
        await create(
          name,
          [...options, ...longGrace],
          'echo hello; read seconds; sleep $seconds; echo answer',
        );
        return greeted(18_201 + index, node);
      }),
    );
    const answers = await Promise.all(
      changes.map(async ([name, , change], index) => {
        const client = clients[index]!;
        client.socket.write('8\n');
        await change(name);
        await eventually(`the end of the request to ${name}`, waitMs, async () => client.isClosed);
        return `${name}: ${client.text}`;
      }),
    );
    await cluster.docker(['node', 'update', '--availability', 'active', 'node-3']);
    expect(answers).to.deep.equal(changes.map(([name]) => `${name}: hello\nanswer\n`));
  });

  it('sends connections to a new task only once it passes its check, and sends no other request', async () => {
    const server =
      'mkdir /w; echo $V >/w/index.html; [ $V = slow ] || touch /w/ready; exec httpd -f -vv -p 7000 -h /w';
    await cluster.docker([
      ...'service create -d --no-resolve-image --init --name site -p 18261:7000 -e V=first'.split(' '),
      ...'--update-order start-first --label enxame.check=/ready'.split(' '),
      ...on(1),
      busyboxImage,
      'sh',
      '-c',
      server,
    ]);
    const page = async (): Promise<string> =>
      (
        await fetch(`http://${cluster.addressOf(1)}:18261/index.html`, { headers: { connection: 'close' } })
      ).text();
    await eventually('the first version', waitMs, async () => (await page().catch(() => '')) === 'first\n');

    await cluster.docker(['service', 'update', '-d', '--no-resolve-image', '--env-add', 'V=slow', 'site']);
    const waiting = await eventually('a task that fails its check', waitMs, async () =>
      (await cluster.tasks('site')).find(({ Status }) =>
        Status.Message.endsWith('GET /ready got status 404'),
      ),
    );
    expect(waiting.Status.State).to.equal('starting');
    for (let count = 0; count < 10; count++) expect(await page()).to.equal('first\n');

    const container = await cluster.docker([
      'ps',
      '-q',
      '-f',
      `label=com.docker.swarm.task.id=${waiting.ID}`,
    ]);
    await cluster.docker(['exec', container, 'touch', '/w/ready']);
    await eventually('the second version', waitMs, async () => (await page()) === 'slow\n');
    const { stderr } = await cluster.tryDocker(['logs', container]);
    expect([...new Set(stderr.match(/url:\S+/g))]).to.have.members(['url:/ready', 'url:/index.html']);
  });

  it('does not let a stream keep the only task, or a host-mode port, from being replaced', async () => {
    const services = {
      single: ['-p', '18211:7000'],
      global: [
        '--mode',
        'global',
        '--update-parallelism',
        '0',
        '-p',
        'mode=host,target=7000,published=18212',
      ],
    };
    await Promise.all(
      Object.entries(services).map(async ([name, options], index) => {
        await create(name, [...options, ...longGrace], 'while echo event; do sleep 0.3; done');
        const tasks = await cluster.allRunning(name, name === 'global' ? 3 : 1);
        await greeted(18_211 + index, 2);
        await update(name);
        await replaced(name, tasks);
        await greeted(18_211 + index, 2);
      }),
    );
  });

  it('fails no request of a proxy that connects to task addresses and resolves them periodically', async () => {
    await cluster.docker(['network', 'create', '-d', 'overlay', '--attachable', 'behind']);
    const options = [
      '--network',
      'behind',
      '--endpoint-mode',
      'dnsrr',
      '--replicas',
      '2',
      '--update-order',
      'start-first',
    ];
    await create('app', [...options, '--update-parallelism', '0', ...longGrace], 'echo ok');
    const tasks = await cluster.allRunning('app', 2);
    const proxy = `while :; do
      tasks=$(nslookup -type=a tasks.app | awk '/^Address: /{ print $2 }')
      for round in $(seq 12); do for task in $tasks; do nc -w5 $task 7000 </dev/null 2>&1 | grep ok || echo failed; sleep 0.2; done; done
    done`;
    await cluster.docker([
      'run',
      '-d',
      '--init',
      '--name',
      'proxy',
      '--network',
      'behind',
      busyboxImage,
      'sh',
      '-c',
      proxy,
    ]);
    const seen = async (): Promise<string[]> => (await cluster.docker(['logs', 'proxy'])).split('\n');
    await eventually('answers', waitMs, async () => (await seen()).length > 2);
    await update('app');
    await replaced('app', tasks);
    const count = (await seen()).length;
    await eventually('more answers', waitMs, async () => (await seen()).length > count + 2);
    expect([...new Set(await seen())]).to.deep.equal(['ok']);
    await cluster.docker(['rm', '-f', 'proxy']);
  });

  it("delivers a steady UDP sender's datagrams to a container that starts later, and again after its restart", async () => {
    const sender = createSocket('udp4');
    const timer = setInterval(() => sender.send('line', 18_221, cluster.addressOf(2)), 50);
    const node = { node: 2 };
    const arrive = (): Promise<boolean> =>
      eventually('datagrams', waitMs, async () => {
        const counters = await cluster.docker(['exec', 'syslog', 'cat', '/proc/net/snmp'], node);
        // The second counter is the number of datagrams for ports on which no socket listens.
        return /^Udp: \d+ [1-9]/m.test(counters);
      });
    try {
      // Brings the image to that node.
      await create('fetch', on(2), 'true');
      await cluster.allRunning('fetch', 1);
      await cluster.docker(
        ['run', '-d', '--init', '--name', 'syslog', '-p', '18221:514/udp', busyboxImage, 'sleep', '1000'],
        node,
      );
      await arrive();
      await cluster.docker(['stop', 'syslog'], node);
      await cluster.docker(['start', 'syslog'], node);
      await arrive();
    } finally {
      clearInterval(timer);
      sender.close();
      await cluster.tryDocker(['rm', '-f', 'syslog'], node);
    }
  });

  it('serves published ports at host-gateway', async () => {
    await create('web', ['-p', '18231:7000', ...on(2)], 'echo service');
    await greeted(18_231);
    const server = [busyboxImage, 'nc', '-ll', '-p', '7000', '-e', 'echo', 'container'];
    await cluster.docker(['run', '-d', '--init', '--name', 'plain', '-p', '18232:7000', ...server]);
    await greeted(18_232);
    const client = [
      'run',
      '--rm',
      '--add-host',
      'host.docker.internal:host-gateway',
      busyboxImage,
      'sh',
      '-c',
    ];
    const script = 'for port in 18231 18232; do nc -w5 host.docker.internal $port </dev/null; done';
    expect(await cluster.docker([...client, script])).to.equal('service\ncontainer');
    await cluster.docker(['rm', '-f', 'plain']);
  });

  it('does not take a port that a host program listens on, and reports the conflict', async () => {
    const listen = `process.title = 'sshd';
      require('node:net').createServer((socket) => socket.on('error', () => {}).end('sshd')).listen(18241, '0.0.0.0', () => console.log('up'))`;
    const sshd = spawn('nsenter', [namespaceOf(2), process.execPath, '-e', listen]);
    programs.push(sshd);
    await once(sshd.stdout, 'data');
    const hostMode = ['-p', 'mode=host,published=18241,target=7000', '--restart-condition', 'none'];
    await create('git', [...hostMode, ...on(2)], 'echo service');
    const error = await eventually(
      'the task to fail',
      waitMs,
      async () => (await cluster.tasks('git'))[0]?.Status.Err,
    );
    expect(error).to.equal(
      `failed to bind host port for 0.0.0.0:18241/tcp: address already in use by sshd (pid ${sshd.pid})`,
    );
    await cluster.docker(['service', 'rm', 'git']);

    await create('forge', ['-p', '18241:7000', ...on(2)], 'echo service');
    expect((await greeted(18_241, 3)).text).to.equal('service\n');
    await eventually('the finding', waitMs, async () => {
      const { stdout } = await run(process.execPath, [enxameMain, 'status'], {
        env: cluster.dockerEnvironment(),
      });
      return stdout
        .replace(/\s+/g, ' ')
        .includes(`Port 18241/tcp of service forge is also used by sshd (pid ${sshd.pid}) on node-2.`);
    });
    expect((await greeted(18_241, 2)).text).to.equal('sshd');
  });

  it('resets connections to a node that is declared down, also if the client only waits', async () => {
    await create('db', ['-p', '18251:7000', ...on(3)], 'echo hello; cat');
    const client = await greeted(18_251);
    const cut = (hook: string, device: string): string =>
      `add chain inet cut ${hook} { type filter hook ${hook} priority -400; }; add rule inet cut ${hook} ${device} eth0 drop`;
    const script = `add table inet cut; ${cut('prerouting', 'iifname')}; ${cut('postrouting', 'oifname')}`;
    expect(await run('nsenter', [namespaceOf(3), 'nft', script])).to.include({ code: 0 });
    await eventually(
      'node-3 to be down',
      waitMs,
      async () => (await cluster.docker(['node', 'inspect', '-f', '{{.Status.State}}', 'node-3'])) === 'down',
    );

    await eventually('the reset', waitMs, async () => client.isClosed);
  });
});
