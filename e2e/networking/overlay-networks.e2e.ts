/** Standalone containers on overlay networks, alongside services. */
import { send } from '#libs/http';
import { expect } from 'chai';
import { Agent } from 'node:http';
import { text } from 'node:stream/consumers';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { eventually, TestCluster } from '../harness/cluster.js';

describe('docker run on overlay networks', function () {
  this.timeout(120_000);
  const cluster = new TestCluster('e2e-overlay', 1);
  const on = (node: number, ...args: string[]): Promise<string> => cluster.docker(args, { node });
  const refusal = async (node: number, ...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await cluster.tryDocker(args, { node });
    return code === 0 ? `no refusal: ${stdout}` : stderr;
  };
  const sleeper = [busyboxImage, 'sleep', '9999'];
  const ping = (name: string): string[] => ['ping', '-c', '1', '-W', '10', name];
  /**
   * Retries the ping, because other nodes learn of a container shortly after it starts, and a single ping is not
   * retransmitted.
   */
  const reaches = (node: number, from: string, ...target: string[]): Promise<string> =>
    eventually(`an answer from ${target.at(-1)}`, 10_000, () =>
      on(node, 'exec', from, 'ping', '-c', '1', '-W', '2', ...target),
    );
  const read = (name: string): string[] => [
    'timeout',
    '10',
    'wget',
    '-q',
    '-O',
    '-',
    `http://${name}:8080/json`,
  ];
  const addressOf = (node: number, container: string): Promise<string> =>
    on(node, 'inspect', container, '--format', '{{.NetworkSettings.Networks.shared.IPAddress}}');

  before(async () => {
    await cluster.up();
    await Promise.all([loadBusybox(cluster), loadBusybox(cluster, 2)]);
    await on(1, 'load', '-q', '-i', cluster.demoImage('1'));
    await on(1, 'network', 'create', '-d', 'overlay', '--attachable', 'shared');
    await on(1, 'network', 'create', '-d', 'overlay', 'closed');
  });
  after(() => cluster.end());

  it('lets containers on any node and services reach each other by name', async () => {
    await on(1, 'service', 'create', '-d', '--name', 'web', '--network', 'shared', 'enxame/demo:1');
    await on(2, 'run', '-d', '--name', 'two', '--network', 'shared', '--network-alias', 'second', ...sleeper);
    await on(1, 'run', '-d', '--name', 'one', '--network', 'shared', ...sleeper);
    for (const name of ['two', 'second']) await reaches(1, 'one', name);
    await reaches(2, 'two', 'one');
    for (const [node, name] of [
      [1, 'one'],
      [2, 'two'],
    ] as const) {
      const answer = await eventually(`web for ${name}`, 30_000, async () => {
        const { stdout } = await cluster.tryDocker(['exec', name, ...read('web')], { node });
        return stdout.includes('"version"') && stdout;
      });
      // The server sees the client container's own address, not the node's.
      expect(JSON.parse(answer).client).to.match(new RegExp(`^${await addressOf(node, name)}:`));
    }
    const [task] = await cluster.tasks('web');
    const taskNode = task?.NodeID === (await on(1, 'info', '--format', '{{.Swarm.NodeID}}')) ? 1 : 2;
    const names = await on(
      taskNode,
      'network',
      'inspect',
      'shared',
      '--format',
      '{{range .Containers}}{{.Name}} {{end}}',
    );
    expect(names)
      .to.include('web.1.')
      .and.include(taskNode === 1 ? 'one' : 'two');
  });

  it("resolves a name to the caller's own stack, even if another stack has it on a shared network", async () => {
    const create = (stack: string, name: string, ...rest: string[]) =>
      on(
        1,
        'service',
        'create',
        '-d',
        '--no-resolve-image',
        '--name',
        `${stack}_${name}`,
        '--label',
        `com.docker.stack.namespace=${stack}`,
        '--constraint',
        'node.role==manager',
        ...rest,
      );
    const answering = (host: string): Promise<string> =>
      eventually(`an answer from ${host}`, 30_000, async () => {
        const container = await on(1, 'ps', '-q', '--filter', 'name=shop_app');
        return JSON.parse(await on(1, 'exec', container, ...read(host))).service;
      });
    // Of a container's networks, `closed` is searched first.
    for (const [stack, network] of [
      ['shop', 'shared'],
      ['blog', 'closed'],
    ] as const)
      await create(
        stack,
        'db',
        '--network',
        `name=${network},alias=db`,
        '-e',
        `DEMO_SERVICE=${stack}`,
        'enxame/demo:1',
      );
    await create('shop', 'app', '--init', '--network', 'shared', '--network', 'closed', ...sleeper);
    expect([await answering('db.closed'), await answering('db')]).to.deep.equal(['blog', 'shop']);
    await on(1, 'service', 'rm', 'shop_app', 'shop_db', 'blog_db');
  });

  it('starts the tasks of "docker stack deploy" only when the command has ended', async () => {
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    const headers = { 'user-agent': 'Docker-Client/28.0.0 (linux)', 'content-type': 'application/json' };
    const asCommand = (method: string, path: string, body?: string) =>
      send({ socketPath: cluster.socket, agent, method, path, headers, body }).then(text);
    const filters = JSON.stringify({ label: { 'com.docker.stack.namespace=slow': true } });
    const spec = {
      Name: 'slow_app',
      Labels: { 'com.docker.stack.namespace': 'slow' },
      TaskTemplate: { ContainerSpec: { Image: busyboxImage, Args: ['sleep', '9999'], Init: true } },
    };
    try {
      await asCommand('GET', `/services?filters=${encodeURIComponent(filters)}`);
      await asCommand('POST', '/services/create', JSON.stringify(spec));
      // A service that is created later has had time to start.
      await on(1, 'service', 'create', '-d', '--no-resolve-image', '--init', '--name', 'later', ...sleeper);
      await cluster.allRunning('later', 1);
      expect(await on(1, 'service', 'ps', 'slow_app', '--format', '{{.CurrentState}}')).not.to.match(/^R/);
    } finally {
      agent.destroy();
    }
    await cluster.allRunning('slow_app', 1);
    await on(1, 'service', 'rm', 'slow_app', 'later');
  });

  it('reaches services and containers over IPv6 as well', async () => {
    await on(
      1,
      'network',
      'create',
      '-d',
      'overlay',
      '--attachable',
      '--ipv6',
      '--subnet',
      'fd00:77::/64',
      'six',
    );
    const program = ['sh', '-c', 'hostname > /tmp/index.html; httpd -f -h /tmp -p [::]:80'];
    const service = ['service', 'create', '-d', '--name', 'both', '--network', 'six', '--replicas', '2'];
    await on(1, ...service, busyboxImage, ...program);
    await on(1, 'run', '-d', '--name', 'six-1', '--network', 'six', ...sleeper);
    await on(2, 'run', '-d', '--name', 'six-2', '--network', 'six', '--ip6', 'fd00:77::99', ...sleeper);
    const own = '{{.NetworkSettings.Networks.six.GlobalIPv6Address}}';
    expect(await on(2, 'inspect', 'six-2', '--format', own)).to.equal('fd00:77::99');
    await reaches(1, 'six-1', '-6', 'six-2');
    await reaches(2, 'six-2', '-6', 'six-1');
    await cluster.allRunning('both', 2);
    const format = '{{(index .Endpoint.VirtualIPs 1).Addr}}';
    const [virtual = ''] = (await on(1, 'service', 'inspect', 'both', '--format', format)).split('/');
    expect(await on(1, 'exec', 'six-1', 'nslookup', 'both')).to.include(virtual);
    const answers = new Set<string>();
    // The load balancer alternates between the tasks, but the first requests may arrive before it has both.
    await eventually('answers of both tasks', 30_000, async () => {
      const ask = ['exec', 'six-2', 'timeout', '10', 'wget', '-q', '-O', '-', `http://[${virtual}]/`];
      answers.add((await cluster.tryDocker(ask, { node: 2 })).stdout);
      answers.delete('');
      return answers.size === 2;
    });
    await on(1, 'service', 'rm', 'both');
    await on(1, 'rm', '-f', 'six-1');
    await on(2, 'rm', '-f', 'six-2');
  });

  it('assigns addresses from several subnets, within their ranges', async () => {
    // The CLI sends them in any order. They lie outside 10.0.0.0/8, from which the other networks get theirs.
    const ranges = ['198.18.0', '198.19.0'].flatMap((subnet) => [
      '--subnet',
      `${subnet}.0/24`,
      '--ip-range',
      `${subnet}.32/31`,
      '--gateway',
      `${subnet}.254`,
    ]);
    await on(1, 'network', 'create', '-d', 'overlay', '--attachable', '--ipv6', ...ranges, 'wide');
    const config = '{{range .IPAM.Config}}{{.Subnet}} {{.IPRange}} {{.Gateway}}\n{{end}}';
    expect((await on(1, 'network', 'inspect', 'wide', '--format', config)).split('\n').sort()[0]).to.equal(
      '198.18.0.0/24 198.18.0.32/31 198.18.0.254',
    );
    const places = [1, 2, 2] as const;
    const own = '{{.NetworkSettings.Networks.wide.IPAddress}}';
    const subnets = new Set<string>();
    for (const [index, node] of places.entries()) {
      // The default route leads elsewhere.
      const networks = ['--network', 'shared', '--network', 'wide'];
      await on(node, 'run', '-d', '--name', `wide-${index}`, ...networks, ...sleeper);
      const address = await on(node, 'inspect', `wide-${index}`, '--format', own);
      expect(address).to.match(/^198\.1[89]\.0\.3[23]$/);
      subnets.add(address.slice(0, '198.18'.length));
    }
    expect(subnets.size).to.equal(2);
    const format =
      '{{.NetworkSettings.Networks.wide.IPAddress}} {{.NetworkSettings.Networks.wide.GlobalIPv6Address}}';
    const last = await on(2, 'inspect', 'wide-2', '--format', format);
    for (const address of last.split(' ')) {
      await reaches(1, 'wide-0', address);
      await reaches(2, 'wide-1', address);
    }
    for (const [index, node] of places.entries()) await on(node, 'rm', '-f', `wide-${index}`);
    await on(1, 'network', 'rm', 'wide');
  });

  it('starts a container only once for concurrent requests', async () => {
    await on(1, 'create', '--name', 'twice', '--network', 'shared', ...sleeper);
    const starts = [['start'], ['start'], ['restart', '-t', '0']];
    await Promise.all(starts.map((words) => on(1, ...words, 'twice')));
    expect(await on(1, 'exec', 'twice', 'ip', 'addr')).to.include(`${await addressOf(1, 'twice')}/`);
    await on(1, 'rm', '-f', 'twice');
  });

  it("refuses with Docker's messages a network that is not attachable or unknown, and an address in use", async () => {
    const taken = await addressOf(2, 'two');
    const table: [string[], string][] = [
      [
        ['run', '--rm', '--network', 'closed', busyboxImage, 'true'],
        'network closed not manually attachable',
      ],
      [['run', '--rm', '--network', 'nosuch', busyboxImage, 'true'], 'network nosuch not found'],
      [['run', '--rm', '--network', 'shared', '--ip', taken, busyboxImage, 'true'], 'Address already in use'],
      [
        ['run', '--rm', '--network', 'shared', '--ip', '192.0.2.1', busyboxImage, 'true'],
        "this network's subnets",
      ],
      [['network', 'connect', 'shared', 'one'], 'already attached to network shared'],
    ];
    for (const [args, expected] of table)
      expect(await refusal(1, ...args), args.join(' ')).to.include(expected);
    expect(
      await on(2, 'network', 'ls', '--filter', 'name=shared', '--format', '{{.Driver}} {{.Scope}}'),
    ).to.equal('overlay swarm');
  });

  it('connects a running container, publishes its ports and keeps its address through a restart', async () => {
    await on(
      2,
      'run',
      '-d',
      '--name',
      'walker',
      '-p',
      '18281:8080',
      busyboxImage,
      'httpd',
      '-f',
      '-p',
      '8080',
      '-h',
      '/srv',
    );
    await on(2, 'network', 'connect', '--alias', 'guest', 'shared', 'walker');
    await reaches(1, 'one', 'guest');
    await on(2, 'network', 'disconnect', 'bridge', 'walker');
    const before = await addressOf(2, 'walker');
    await on(2, 'restart', '-t', '0', 'walker');
    expect(await addressOf(2, 'walker')).to.equal(before);
    const url = `http://${cluster.addressOf(2)}:18281/of-the-image`;
    expect(await on(1, 'exec', 'one', 'timeout', '10', 'wget', '-q', '-O', '-', url)).to.equal(
      'from the image',
    );
    await on(2, 'network', 'disconnect', 'shared', 'walker');
    expect(await refusal(2, 'exec', 'walker', ...ping('one'))).to.include('bad address');
    await on(2, 'rm', '-f', 'walker');
  });

  it('frees the attachment of a container that exits while its agent is down, and keeps the others', async () => {
    const format = '{{(index .IPAM.Config 0).Subnet}}';
    const [subnet = ''] = (await on(1, 'network', 'inspect', 'shared', '--format', format)).split('.0.0/');
    const address = `${subnet}.77.7`;
    await on(2, 'run', '-d', '--name', 'brief', '--network', 'shared', '--ip', address, ...sleeper);
    await reaches(1, 'one', address);
    const container = Number(await on(2, 'inspect', 'brief', '--format', '{{.State.Pid}}'));
    process.kill(cluster.agentPid(2), 'SIGKILL');
    process.kill(container, 'SIGKILL');
    await reaches(1, 'one', 'two');
    const taker = ['run', '--rm', '--network', 'shared', '--ip', address, busyboxImage, 'ip', 'addr'];
    const shown = await eventually('the address is free', 30_000, async () => {
      const { code, stdout } = await cluster.tryDocker(taker);
      return code === 0 && stdout;
    });
    expect(shown).to.include(address);
    expect(await refusal(1, 'exec', 'one', ...ping('brief'))).to.include('bad address');
    await eventually('the agent is back', 30_000, () => on(2, 'exec', 'two', ...ping('one')));
    await on(2, 'rm', 'brief');
  });

  it("emits Docker's network events, and releases a network as soon as its last container has exited", async () => {
    const since = String(Date.now() / 1_000);
    await on(1, 'network', 'create', 'own');
    await on(1, 'run', '--name', 'both', '--network', 'own', '--network', 'shared', busyboxImage, 'true');
    await on(1, 'network', 'rm', 'own');
    await on(1, 'service', 'rm', 'web');
    await on(1, 'rm', '-f', 'one');
    await on(2, 'rm', '-f', 'two');
    await on(1, 'network', 'rm', 'shared');
    const asked = [
      'events',
      '--since',
      since,
      '--until',
      String(Date.now() / 1_000),
      '--filter',
      'type=network',
    ];
    const told = (await on(1, ...asked, '--format', '{{.Action}} {{.Actor.Attributes.name}}')).split('\n');
    const of = (name: string): string[] => told.filter((line) => line.endsWith(` ${name}`));
    expect(of('own')).to.deep.equal(['create own', 'connect own', 'disconnect own', 'destroy own']);
    expect(of('shared').slice(0, 2)).to.deep.equal(['connect shared', 'disconnect shared']);
  });
});
