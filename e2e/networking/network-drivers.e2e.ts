/**
 * Tests the options of `docker network create` for local networks (IPv6, macvlan, driver options), and their events and
 * filters.
 */
import { expect } from 'chai';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';

const lan = `enxtest-${process.pid}-lan`;

describe('kinds of networks', function () {
  this.timeout(120_000);
  const cluster = new TestCluster('e2e-kinds', 1);
  /** Unlike the first node, the second has its own network namespace, whose settings the test may change. */
  const node = 2;
  const docker = (...args: string[]): Promise<string> => cluster.docker(args, { node });
  const refusal = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await cluster.tryDocker(args, { node });
    return code === 0 ? `no refusal: ${stdout}` : stderr;
  };
  const onNode = async (...args: string[]): Promise<string> => {
    const { stdout, stderr } = await run('nsenter', [
      `--net=/proc/${cluster.agentPid(node)}/ns/net`,
      ...args,
    ]);
    return stdout + stderr;
  };
  const sleeper = [busyboxImage, 'sleep', '9999'];
  const server = [busyboxImage, 'httpd', '-f', '-p', '80', '-h', '/srv'];
  const read = (host: string): string[] => [
    'timeout',
    '10',
    'wget',
    '-q',
    '-O',
    '-',
    `http://${host}/of-the-image`,
  ];

  before(async () => {
    await cluster.up();
    await loadBusybox(cluster, node);
  });
  after(async () => {
    await cluster.end();
    await run('ip', ['netns', 'del', lan]);
  });

  it('have IPv6 beside IPv4: addresses, names, published ports', async () => {
    await docker('network', 'create', '--ipv6', '--subnet', 'fd07::/64', '--subnet', '10.7.0.0/24', 'six');
    await docker(
      'run',
      '-d',
      '--name',
      'web',
      '--network',
      'six',
      '--ip6',
      'fd07::80',
      '-p',
      '8080:80',
      ...server,
    );
    await docker('run', '-d', '--name', 'guest', '--network', 'six', ...sleeper);
    const format =
      '{{with .NetworkSettings.Networks.six}}{{.GlobalIPv6Address}}/{{.GlobalIPv6PrefixLen}} {{.IPAMConfig.IPv6Address}}{{end}}';
    expect(await docker('inspect', 'web', '--format', format)).to.equal('fd07::80/64 fd07::80');
    expect(await docker('exec', 'guest', 'nslookup', 'web')).to.include('fd07::80');
    expect(await docker('exec', 'guest', ...read('[fd07::80]'))).to.equal('from the image');
    expect(await docker('port', 'web')).to.equal('80/tcp -> 0.0.0.0:8080\n80/tcp -> [::]:8080');
    await onNode('ip', 'addr', 'add', 'fd99::1/64', 'dev', 'eth0', 'nodad');
    expect(await onNode('curl', '-s', 'http://[fd99::1]:8080/of-the-image')).to.equal('from the image\n');
    const shown = await docker(
      'network',
      'inspect',
      'six',
      '--format',
      '{{.EnableIPv6}} {{range .IPAM.Config}}{{.Subnet}} {{end}}{{range .Containers}}{{.Name}}={{.IPv6Address}} {{end}}',
    );
    expect(shown)
      .to.match(/^true 10\.7\.0\.0\/24 fd07::\/64 /)
      .and.include('web=fd07::80/64');
    await docker('network', 'create', '--ipv6', 'any');
    expect(
      await docker('run', '--rm', '--network', 'any', busyboxImage, 'ip', '-6', 'addr', 'show', 'eth0'),
    ).to.match(/inet6 fd[0-9a-f:]+\/64 scope global/);
    await docker('network', 'connect', '--ip6', 'fd07::77', 'six', await docker('run', '-d', ...sleeper));
    expect(await docker('exec', 'guest', 'ping', '-6', '-c', '1', '-W', '10', 'fd07::77')).to.include(
      '1 packets received',
    );
    const table: [string[], string][] = [
      [['run', '--network', 'six', '--ip6', 'fd08::1', busyboxImage, 'true'], 'no configured subnet'],
      [['run', '--network', 'six', '--ip6', 'fd07::80', busyboxImage, 'true'], 'Address already in use'],
      [['network', 'create', '--ipv6', '--subnet', 'fd07::/80', 'other'], 'Pool overlaps'],
    ];
    for (const [args, expected] of table) expect(await refusal(...args), args.join(' ')).to.include(expected);
  });

  it('can be IPv6-only, and still serve published ports to IPv4 and IPv6 clients', async () => {
    const create = ['network', 'create', '-o', 'com.docker.network.enable_ipv4=false'];
    expect(await refusal(...create, 'none-at-all')).to.include('IPv4 or IPv6 must be enabled');
    await docker(...create, '--ipv6', '--subnet', 'fd17::/64', 'only-six');
    await docker('run', '-d', '--name', 'six-web', '--network', 'only-six', '-p', '8090:80', ...server);
    const places = '{{range .NetworkSettings.Networks}}[{{.IPAddress}}] {{.GlobalIPv6PrefixLen}}{{end}}';
    expect(await docker('inspect', 'six-web', '-f', places)).to.equal('[] 64');
    const { body } = await cluster.ask<{ EnableIPv4: boolean; IPAM: { Config: { Subnet: string }[] } }>(
      node,
      'GET',
      '/networks/only-six',
    );
    expect([body.EnableIPv4, body.IPAM.Config.map(({ Subnet }) => Subnet)]).to.deep.equal([
      false,
      ['fd17::/64'],
    ]);
    const guest = ['run', '--rm', '--network', 'only-six', busyboxImage];
    expect(await docker(...guest, 'sh', '-c', 'ip -4 addr show eth0; cat /etc/hosts')).to.not.match(
      / 240\.|^240/m,
    );
    expect(await docker(...guest, ...read('six-web'))).to.equal('from the image');
    for (const host of ['127.0.0.1', '[::1]', cluster.addressOf(node)])
      expect(await onNode('curl', '-s', '-m', '5', `http://${host}:8090/of-the-image`), host).to.equal(
        'from the image\n',
      );
    await docker('rm', '-f', 'six-web');
    await docker('network', 'rm', 'only-six');
  });

  it("can attach to the LAN of one of the node's devices, with macvlan", async () => {
    await run('ip', ['netns', 'add', lan]);
    await onNode('ip', 'link', 'add', 'lan0', 'up', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', lan);
    await run('ip', ['-n', lan, 'addr', 'add', '10.8.0.1/24', 'dev', 'eth0']);
    await run('ip', ['-n', lan, 'link', 'set', 'eth0', 'up']);
    const subnets = ['--subnet', '10.8.0.0/24', '--gateway', '10.8.0.1', '--subnet', '10.18.0.0/24'];
    await docker('network', 'create', '-d', 'macvlan', ...subnets, '-o', 'parent=lan0', 'floor');
    await docker('run', '-d', '--name', 'desk', '--network', 'floor', '--ip', '10.8.0.5', ...server);
    const ping = ['ping', '-c', '1', '-W', '10'];
    // The CLI sends the subnets in any order, and a default address would come from the first, so give one explicitly.
    const other = ['run', '--rm', '--network', 'floor', '--ip', '10.8.0.6', busyboxImage];
    expect(await docker(...other, ...ping, '10.8.0.1'), 'the router').to.include('1 packets received');
    expect(await docker(...other, ...read('desk')), 'by name').to.equal('from the image');
    const url = 'http://10.8.0.5/of-the-image';
    expect((await run('ip', ['netns', 'exec', lan, 'curl', '-s', url])).stdout).to.equal('from the image\n');
    const elsewhere = ['run', '--rm', '--network', 'floor', '--ip', '10.18.0.9', busyboxImage, 'ip', 'route'];
    expect(await docker(...elsewhere), 'of another subnet').to.include('default via 10.18.0.1');
    const shown = await docker(
      'network',
      'ls',
      '--filter',
      'driver=macvlan',
      '--format',
      '{{.Name}} {{.Driver}}',
    );
    expect(shown).to.equal('floor macvlan');
    expect(await refusal('network', 'create', '-d', 'macvlan', '-o', 'parent=lan0', 'x')).to.include(
      'network floor is already using parent interface lan0',
    );
    // Not every kernel has VLANs.
    const vlan = await refusal('network', 'create', '-d', 'macvlan', '-o', 'parent=lan0.7', 'vlan');
    if (!vlan.includes('module 8021q')) {
      expect(vlan).to.include('no refusal');
      expect(await onNode('ip', '-br', 'link')).to.include('lan0.7@lan0');
      await docker('network', 'rm', 'vlan');
    }
    expect(await onNode('ip', '-br', 'link')).to.not.include('lan0.7');
  });

  it('keep working without the agent, and leave nothing behind', async () => {
    await docker('network', 'create', '-d', 'macvlan', '--internal', 'cellar');
    await docker('run', '-d', '--name', 'wine', '--network', 'cellar', ...sleeper);
    expect(await onNode('ip', '-br', 'link')).to.match(/^dm-/m);
    const agent = cluster.agentPid(node);
    process.kill(agent, 'SIGKILL');
    await eventually('a new agent', 30_000, async () => {
      const pid = cluster.agentPid(node);
      return pid !== undefined && pid !== agent && (await cluster.tryDocker(['ps'], { node })).code === 0;
    });
    const found = ['run', '--rm', '--network', 'cellar', busyboxImage, 'ping', '-c', '1', '-W', '10', 'wine'];
    expect(await docker(...found)).to.include('1 packets received');
    expect(await onNode('curl', '-s', 'http://[fd99::1]:8080/of-the-image')).to.equal('from the image\n');
    await docker('rm', '-f', ...(await docker('ps', '-aq')).split('\n'));
    for (const name of ['six', 'any', 'floor', 'cellar']) await docker('network', 'rm', name);
    expect(await onNode('ip', '-br', 'link'))
      .to.include('lan0')
      .and.not.match(/^dm-/m);
    // The routing guard stays for as long as IPv6 forwarding is on.
    expect(await onNode('nft', 'list', 'tables')).to.not.match(/^table ip6 (?!.*-routing$)/m);
    expect(await onNode('ip', '-6', 'route')).to.not.include('fd07::/64');
    await docker('network', 'create', '--ipv6', '--subnet', 'fd07::/64', '--subnet', '10.7.0.0/24', 'six');
  });

  it('give tasks LAN addresses, from a config-only network on each node', async () => {
    const range = ['--subnet', '10.8.0.0/24', '--gateway', '10.8.0.1', '--ip-range', '10.8.0.64/28'];
    await docker('network', 'create', '--config-only', ...range, '-o', 'parent=lan0', 'floor-settings');
    const ofCluster = ['-d', 'macvlan', '--scope', 'swarm', '--config-from', 'floor-settings'];
    await cluster.docker(['network', 'create', ...ofCluster, '--attachable', 'floors']);
    const there = ['--constraint', `node.hostname==${await docker('info', '--format', '{{.Name}}')}`];
    await cluster.docker([
      'service',
      'create',
      '-d',
      '--name',
      'desks',
      '--network',
      'floors',
      ...there,
      ...server,
    ]);
    const task = await eventually('a task', 30_000, async () => {
      return (await docker('ps', '-q', '--filter', 'name=desks')) || undefined;
    });
    const format = '{{.NetworkSettings.Networks.floors.IPAddress}}';
    const address = await docker('inspect', task, '--format', format);
    expect(address).to.match(/^10\.8\.0\.[67]\d$/);
    const url = `http://${address}/of-the-image`;
    expect((await run('ip', ['netns', 'exec', lan, 'curl', '-s', url])).stdout).to.equal('from the image\n');
    expect(await docker('run', '--rm', '--network', 'floors', busyboxImage, ...read(task))).to.equal(
      'from the image',
    );
    expect(await refusal('network', 'rm', 'floor-settings')).to.include('is in use');
    await cluster.docker(['service', 'rm', 'desks']);
    await docker('rm', '-f', task);
    await cluster.docker(['network', 'rm', 'floors']);
    await eventually('no network left', 10_000, async () =>
      (await refusal('network', 'rm', 'floor-settings')).startsWith('no refusal'),
    );
  });

  it('come back with their node and its containers', async () => {
    await docker('network', 'create', '-d', 'macvlan', 'attic');
    await docker(
      'run',
      '-d',
      '--name',
      'box',
      '--init',
      '--restart',
      'always',
      '--network',
      'attic',
      ...sleeper,
    );
    const command = (...args: string[]): Promise<{ code: number }> =>
      run(process.execPath, [enxameMain, 'dev', ...args, '--name', cluster.name], { timeoutMs: 100_000 });
    expect((await command('down')).code).to.equal(0);
    expect((await command('up', '--managers', '1', '--workers', '1', '--detach')).code).to.equal(0);
    const state = ['inspect', 'box', '--format', '{{.State.Running}}'];
    await eventually('the container', 30_000, async () => (await docker(...state)) === 'true');
    await docker('rm', '-f', 'box');
    await docker('network', 'rm', 'attic');
  });

  it("take Docker's options, or refuse them by name", async () => {
    const option = (name: string, value: string): string[] => ['-o', `com.docker.network.${name}=${value}`];
    const options = [
      ...option('bridge.host_binding_ipv4', '127.0.0.1'),
      ...option('container_iface_prefix', 'lan'),
      ...option('bridge.enable_icc', 'false'),
    ];
    await docker('network', 'create', ...options, 'shy');
    await docker('run', '-d', '--name', 'one', '--network', 'shy', '-p', '8081:80', ...server);
    expect(await docker('port', 'one')).to.equal('80/tcp -> 127.0.0.1:8081');
    expect(await onNode('curl', '-s', 'http://127.0.0.1:8081/of-the-image')).to.equal('from the image\n');
    const two = ['run', '--rm', '--network', 'shy', busyboxImage];
    expect(await docker(...two, 'ip', 'addr')).to.include('lan0');
    expect(await refusal(...two, ...read('one'))).to.not.include('no refusal');
    await docker(
      'network',
      'create',
      ...option('bridge.name', 'br-e2e'),
      '--subnet',
      '10.9.0.0/24',
      'called',
    );
    await docker('run', '-d', '--name', 'three', '--network', 'called', ...server);
    expect(await onNode('ip', '-br', 'addr', 'show', 'br-e2e')).to.include('10.9.0.1/');
    const four = ['run', '--rm', '--network', 'called', busyboxImage];
    expect(await docker(...four, ...read('three'))).to.equal('from the image');
    const log = 'driver-opt=com.docker.network.endpoint.sysctls=net.ipv4.conf.IFNAME.log_martians=1';
    const file = '/proc/sys/net/ipv4/conf/eth0/log_martians';
    expect(
      await docker('run', '--rm', '--network', `name=called,${log}`, busyboxImage, 'cat', file),
    ).to.equal('1');
    await docker('rm', '-f', 'three');
    await docker('network', 'rm', 'called');
    expect(await onNode('ip', '-br', 'link')).to.not.include('br-e2e');
    expect(
      await refusal('network', 'create', ...option('bridge.gateway_mode_ipv4', 'routed'), 'x'),
    ).to.include('com.docker.network.bridge.gateway_mode_ipv4=routed');
  });

  it("emit Docker's events, and can be found with filters", async () => {
    const since = String(Date.now() / 1_000);
    await docker('network', 'create', 'heard');
    const id = await docker('run', '-d', '--name', 'speaker', '--network', 'heard', ...sleeper);
    await docker('network', 'connect', 'bridge', 'speaker');
    await docker('rm', '-f', 'speaker');
    await docker('network', 'rm', 'heard');
    const until = String(Date.now() / 1_000);
    const events = async (...filters: string[]): Promise<string[]> => {
      const asked = filters.flatMap((filter) => ['--filter', filter]);
      const format =
        '{{.Action}} {{.Actor.Attributes.name}} {{.Actor.Attributes.type}} {{.Actor.Attributes.container}}';
      const text = await docker('events', '--since', since, '--until', until, ...asked, '--format', format);
      return text.split('\n');
    };
    const nobody = '<no value>';
    expect(await events('network=heard')).to.deep.equal([
      `create heard bridge ${nobody}`,
      `connect heard bridge ${id}`,
      `disconnect heard bridge ${id}`,
      `destroy heard bridge ${nobody}`,
    ]);
    expect(await events('type=network', 'event=connect')).to.deep.equal([
      `connect heard bridge ${id}`,
      `connect bridge bridge ${id}`,
    ]);
  });
});
