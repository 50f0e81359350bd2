/** Networks and published ports of `docker run` on one node. */
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { expect } from 'chai';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { eventually, run, TestCluster } from '../harness/cluster.js';

describe('networks and ports of docker run', function () {
  this.timeout(120_000);
  const cluster = new TestCluster('e2e-nets', 0);
  const docker = (...args: string[]): Promise<string> => cluster.docker(args);
  const refusal = async (...args: string[]): Promise<string> => {
    const result = await cluster.tryDocker(args);
    return result.code === 0 ? `no refusal: ${result.stdout}` : result.stderr;
  };
  const curl = async (url: string): Promise<string> =>
    (await run('curl', ['-s', '--retry', '5', '--retry-connrefused', '-H', 'Accept: application/json', url]))
      .stdout;

  before(async () => {
    await cluster.up();
    await cluster.loadDemo();
    await loadBusybox(cluster);
  });
  after(() => cluster.end());

  it('lets containers of a network find each other by name and alias, and nobody else', async () => {
    await docker('network', 'create', '--subnet', '10.77.0.0/24', '--gateway', '10.77.0.9', 'front');
    await docker('network', 'create', '--internal', '--label', 'a=b', 'back');
    await docker(
      'run',
      '-d',
      '--name',
      'web',
      '--network',
      'front',
      '--network-alias',
      'www',
      '--ip',
      '10.77.0.33',
      'enxame/demo:1',
    );
    await docker('run', '-d', '--name', 'db', '--network', 'back', 'enxame/demo:1');
    const ask = (network: string, script: string): Promise<{ code: number; stdout: string }> =>
      cluster.tryDocker(['run', '--rm', '--network', network, busyboxImage, 'sh', '-c', script]);
    for (const name of ['web', 'www', '10.77.0.33']) {
      const answer = await ask('front', `timeout 5 wget -q -O - http://${name}:8080/json`);
      expect(answer.stdout, name).to.include('"version"');
    }
    expect((await ask('front', 'ping -c 1 -W 2 10.77.0.9')).code, 'the gateway is the node').to.equal(0);
    const gateway = await docker(
      'network',
      'inspect',
      'bridge',
      '--format',
      '{{(index .IPAM.Config 0).Gateway}}',
    );
    expect(gateway).to.match(/^172\.\d+\.0\.1$/);
    expect((await ask('bridge', `ping -c 1 -W 2 ${gateway}`)).code, 'as on bridge').to.equal(0);
    expect((await ask('front', 'nslookup db')).code, 'names of other networks').to.not.equal(0);
    expect((await ask('bridge', 'nslookup web')).code, 'names on bridge').to.not.equal(0);
    // The configurations of nginx, HAProxy and others hard-code 127.0.0.11. It forwards to the servers that the user
    // chooses.
    const own = await ask('front', 'nslookup www 127.0.0.11; grep -v "^#" /etc/resolv.conf');
    expect(own.stdout).to.include('10.77.0.33').and.include('nameserver 127.0.0.11\n');
    // Nothing listens on port 53 of this "server", but its kernel counts the queries that arrive.
    const place = ['--name', 'names', '--network', 'front', '--ip', '10.77.0.53'];
    await docker('run', '-d', ...place, busyboxImage, 'sleep', '1000');
    const elsewhere = ['run', '--rm', '--network', 'front', '--dns', '10.77.0.53', busyboxImage];
    await cluster.tryDocker([...elsewhere, 'timeout', '5', 'nslookup', 'printer.corp']);
    const knocks = await docker('exec', 'names', 'awk', '/^Udp: [0-9]/ { print $3 }', '/proc/net/snmp');
    expect(Number(knocks), 'what --dns names is asked').to.be.above(0);
    expect(await docker(...elsewhere, 'nslookup', 'www')).to.include('10.77.0.33');
    await docker('rm', '-f', 'names');
    const gatewayOf = (name: string, network: string): Promise<string> =>
      docker('inspect', name, '--format', `{{.NetworkSettings.Networks.${network}.Gateway}}`);
    expect(await gatewayOf('web', 'front')).to.equal('10.77.0.9');
    const db = await docker('inspect', 'db', '--format', '{{.NetworkSettings.Networks.back.IPAddress}}');
    expect(
      (await ask('front', `timeout 5 wget -q -O - http://${db}:8080/`)).code,
      'other networks',
    ).to.not.equal(0);
    expect((await ask('back', `timeout 5 wget -q -O - http://${db}:8080/json`)).stdout).to.include(
      '"version"',
    );
    expect(
      (await ask('back', 'wget -O - http://10.77.0.33:8080/ 2>&1')).stdout,
      'out of an internal one',
    ).to.include('Network is unreachable');
  });

  it('makes a bridge network one LAN', async () => {
    await docker('network', 'create', '--subnet', '10.179.0.0/24', 'lan');
    const onLan = ['--network', 'lan', '--cap-add', 'NET_ADMIN'];
    const serve = [
      '--ip',
      '10.179.0.10',
      '-p',
      '18079:80',
      '--sysctl',
      'net.ipv4.icmp_echo_ignore_broadcasts=0',
    ];
    const server = [...onLan, ...serve, busyboxImage, 'httpd', '-f', '-h', '/srv'];
    const neighbour = (script: string): Promise<string> =>
      docker('run', '--rm', ...onLan, busyboxImage, 'sh', '-ec', script);
    await docker('run', '-d', '--name', 'router', ...server);
    await docker(
      'exec',
      'router',
      'sh',
      '-c',
      'ip addr add 10.179.0.200/24 dev eth0; ip addr add 198.51.100.1/32 dev lo',
    );
    expect(await neighbour('ip -o -4 addr show eth0; ip route'))
      .to.match(/inet 10\.179\.0\.\d+\/24 brd 10\.179\.0\.255/)
      .and.include('default via 10.179.0.1 ');
    // A new link may drop its first packet. ARP asks again, but nothing repeats a broadcast, so that goes second.
    const targets = ['10.179.0.200', '10.179.0.255', '224.0.0.1', '198.51.100.1'];
    const pings = targets.map((address) => `ping -c 1 -w 10 ${address}`);
    const replies = await neighbour(['ip route add 198.51.100.0/24 via 10.179.0.10', ...pings].join('; '));
    expect(replies.match(/bytes from [\d.]+/g)?.map((line) => line.split(' ')[2])).to.deep.equal([
      '10.179.0.200',
      '10.179.0.10',
      '10.179.0.10',
      '198.51.100.1',
    ]);
    const published = 'timeout 10 wget -q -O - http://10.179.0.1:18079/of-the-image';
    expect(await docker('exec', 'router', 'sh', '-c', published), 'its own port').to.equal('from the image');
    expect(await neighbour('nslookup 10.179.0.10')).to.include('router.lan');
    await docker('rm', '-f', 'router');
    await docker('run', '-d', '--name', 'router', ...server);
    expect(await neighbour(published), 'the next container with that address').to.equal('from the image');
    await docker('rm', '-f', 'router');
    await docker('network', 'rm', 'lan');
  });

  it('does not let a local network and a cluster network share a name', async () => {
    await docker('network', 'create', '-d', 'overlay', 'wide');
    for (const [driver, name] of [
      ['bridge', 'wide'],
      ['overlay', 'front'],
    ] as const) {
      const refused = await cluster.tryDocker(['network', 'create', '-d', driver, name]);
      expect(refused.stderr).to.include(`network with name ${name} already exists`);
    }
    const scoped = async (scope: string): Promise<number> =>
      (await cluster.ask(1, 'GET', `/networks/wide?scope=${scope}`)).status;
    expect([await scoped('local'), await scoped('swarm')]).to.deep.equal([404, 200]);
    await docker('network', 'rm', 'wide');
  });

  it("shows networks as Docker does, and refuses with Docker's messages", async () => {
    expect(
      await docker('network', 'ls', '--filter', 'label=a=b', '--format', '{{.Name}} {{.Driver}} {{.Scope}}'),
    ).to.equal('back bridge local');
    expect(
      await docker(
        'network',
        'inspect',
        'front',
        '--format',
        '{{(index .IPAM.Config 0).Subnet}} {{range .Containers}}{{.Name}} {{.IPv4Address}}{{end}}',
      ),
    ).to.equal('10.77.0.0/24 web 10.77.0.33/24');
    const table: [string[], string][] = [
      [['network', 'create', 'front'], 'network with name front already exists'],
      [
        ['network', 'create', '--subnet', '10.77.0.128/25', 'other'],
        'Pool overlaps with other one on this address space',
      ],
      [['network', 'create', '-d', 'weave', 'other'], 'could not find plugin weave'],
      [['network', 'rm', 'front'], 'has active endpoints'],
      [['network', 'rm', 'bridge'], 'pre-defined network'],
      [['run', '--rm', '--network', 'nosuch', busyboxImage, 'true'], 'network nosuch not found'],
      [['run', '--network', 'front', '--ip', '10.77.0.33', busyboxImage, 'true'], 'Address already in use'],
      [
        ['run', '--network', 'front', '--ip', '10.78.0.1', busyboxImage, 'true'],
        'no configured subnet contains IP address',
      ],
    ];
    for (const [args, expected] of table) expect(await refusal(...args), args.join(' ')).to.include(expected);
  });

  it('gives distinct subnets to networks that are created concurrently', async () => {
    const names = ['one', 'two', 'three', 'four'];
    await Promise.all(names.map((name) => docker('network', 'create', name)));
    const format = '{{(index .IPAM.Config 0).Subnet}}';
    const subnets = await docker('network', 'inspect', ...names, '--format', format);
    expect(new Set(subnets.split('\n'))).to.have.lengthOf(names.length);
    await docker('network', 'rm', ...names);
  });

  it('starts a container on a network that was created after the container', async () => {
    await docker(
      'create',
      '--name',
      'early',
      '--network',
      'soon',
      '--ip',
      '10.81.0.7',
      busyboxImage,
      'sleep',
      '60',
    );
    expect(await refusal('start', 'early')).to.include('network soon not found');
    await docker('network', 'create', '--subnet', '10.81.0.0/24', 'soon');
    await docker('start', 'early');
    expect(await docker('exec', 'early', 'ip', 'addr', 'show', 'eth0')).to.include('10.81.0.7/');
    await docker('rm', '-f', 'early');
    await docker('network', 'rm', 'soon');
  });

  it("publishes ports on all addresses or one, a random port and a range, and preserves the client's address", async () => {
    await docker(
      'run',
      '-d',
      '--name',
      'pub',
      '-p',
      '18191:8080',
      '-p',
      '127.0.0.1:18192:8080',
      '-p',
      '18193-18195:8080',
      '-p',
      '[::1]:18198:8080',
      '-p',
      '18191:8080/udp',
      '-P',
      '--expose',
      '9000',
      'enxame/demo:1',
    );
    const ports = await docker('port', 'pub');
    expect(ports)
      .to.include('8080/tcp -> 0.0.0.0:18191')
      .and.include('8080/tcp -> [::]:18191')
      .and.include('8080/tcp -> [::1]:18198')
      .and.include('8080/udp -> 0.0.0.0:18191')
      .and.include('8080/tcp -> 127.0.0.1:18192')
      .and.include('8080/tcp -> 0.0.0.0:18193');
    expect(ports).to.match(/9000\/tcp -> 0\.0\.0\.0:3\d{4}/);
    for (const place of [
      'localhost:18191',
      '127.0.0.1:18192',
      'localhost:18193',
      '[::1]:18191',
      '[::1]:18198',
    ])
      expect(await curl(`http://${place}/`), place).to.include('"version"');
    const [{ Status }] = (await cluster.api<[{ Status: { Addr: string } }]>('GET', '/nodes')).body;
    expect(JSON.parse(await curl(`http://${Status.Addr}:18191/`)).client).to.match(
      new RegExp(`^${Status.Addr}:`),
    );
    expect(
      (await run('curl', ['-s', '-m', '3', `http://${Status.Addr}:18192/`])).code,
      'of 127.0.0.1 alone',
    ).to.not.equal(0);
    expect(await refusal('run', '-p', '18191:80', 'enxame/demo:1')).to.include(
      'Bind for 0.0.0.0:18191 failed: port is already allocated',
    );
    expect(await docker('ps', '-l', '--format', '{{.Status}}')).to.equal('Created');
    expect(await docker('inspect', '--format', '{{.State.Error}}', await docker('ps', '-lq'))).to.include(
      'port is already allocated',
    );
    expect(await refusal('restart', await docker('ps', '-lq')), 'a restart is a start').to.include(
      'port is already allocated',
    );
    const server = createServer().listen(18_196);
    await once(server, 'listening');
    expect(await refusal('run', '-p', '18196:80', 'enxame/demo:1')).to.include('address already in use');
    const next = await docker('run', '-d', '-p', '18196-18197:80', 'enxame/demo:1');
    expect(await docker('port', next)).to.equal('80/tcp -> 0.0.0.0:18197\n80/tcp -> [::]:18197');
    server.close();
    await docker('stop', '-t', '0', 'pub');
    expect(
      (await run('curl', ['-s', '-m', '3', 'http://localhost:18191/'])).code,
      'after its end',
    ).to.not.equal(0);
    await docker('start', 'pub');
    expect(await curl('http://localhost:18191/')).to.include('"version"');
  });

  it('links containers: by /etc/hosts and variables on the bridge, by name on other networks', async () => {
    await docker(
      'run',
      '-d',
      '--name',
      'store',
      '--expose',
      '6379',
      '-e',
      'MODE=fast',
      busyboxImage,
      'sleep',
      '999',
    );
    const show = 'grep kv /etc/hosts | cut -f 2; env | grep ^KV_ | sort';
    const seen = await docker(
      'run',
      '--name',
      'client',
      '--link',
      'store:kv',
      busyboxImage,
      'sh',
      '-c',
      show,
    );
    expect(seen)
      .to.match(/^kv [0-9a-f]{12} store\n/)
      .and.match(/KV_PORT_6379_TCP=tcp:\/\/172[.\d]+:6379/)
      .and.include('KV_ENV_MODE=fast');
    expect(await docker('inspect', 'client', '--format', '{{.HostConfig.Links}}')).to.equal(
      '[/store:/client/kv]',
    );
    expect(await docker('ps', '--no-trunc', '--filter', 'name=store', '--format', '{{.Names}}')).to.equal(
      'store,client/kv',
    );
    expect(await docker('inspect', 'client/kv', '--format', '{{.Name}}')).to.equal('/store');
    await docker('stop', '-t', '0', 'store');
    expect(await refusal('start', 'client')).to.include(
      'Cannot link to a non running container: /store AS /client/kv',
    );
    await docker('rm', '--link', 'client/kv');
    expect(await docker('inspect', 'client', '--format', '{{.HostConfig.Links}}')).to.equal('[]');
    await docker('start', 'client');

    await docker('run', '-d', '--name', 'cache', '--network', 'front', busyboxImage, 'sleep', '999');
    const ask = ['run', '--rm', '--network', 'front'];
    await docker(...ask, '--link', 'cache:memo', busyboxImage, 'ping', '-c', '1', '-W', '5', 'memo');
    expect(await refusal(...ask, busyboxImage, 'ping', '-c', '1', '-W', '5', 'memo')).to.include(
      'bad address',
    );
  });

  it('assigns MAC addresses as requested or derived from the IP address, and IP addresses only from the range', async () => {
    const range = [
      '--subnet',
      '10.180.0.0/16',
      '--ip-range',
      '10.180.5.2/31',
      '--aux-address',
      'router=10.180.5.3',
    ];
    await docker('network', 'create', ...range, '-o', 'com.docker.network.driver.mtu=1400', 'ranged');
    const show = ['--network', 'ranged', busyboxImage, 'ip', 'addr', 'show', 'eth0'];
    expect(await docker('run', '--rm', ...show))
      .to.include('inet 10.180.5.2/')
      .and.include('link/ether 02:42:0a:b4:05:02')
      .and.include('mtu 1400');
    const mac = '92:d0:c6:0a:29:33';
    expect(await docker('run', '--rm', '--mac-address', mac, ...show)).to.include(`link/ether ${mac}`);
    await docker('run', '-d', '--name', 'known', '--mac-address', mac, busyboxImage, 'sleep', '999');
    const format = '{{.Config.MacAddress}} {{.NetworkSettings.Networks.bridge.MacAddress}}';
    expect(await docker('inspect', 'known', '--format', format)).to.equal(`${mac} ${mac}`);
    expect(await refusal('run', '--mac-address', 'xyz', busyboxImage, 'true')).to.include('xyz');
  });

  it('connects a running container to another network and disconnects it again', async () => {
    await docker('run', '-d', '--name', 'walker', busyboxImage, 'sleep', '1000');
    const asks = (name: string): Promise<{ code: number; stdout: string }> =>
      cluster.tryDocker([
        'exec',
        'walker',
        'timeout',
        '5',
        'wget',
        '-q',
        '-O',
        '-',
        `http://${name}:8080/json`,
      ]);
    expect((await asks('www')).code).to.not.equal(0);
    await docker('network', 'connect', '--alias', 'guest', '--ip', '10.77.0.44', 'front', 'walker');
    expect((await asks('www')).stdout).to.include('"version"');
    expect(await docker('run', '--rm', '--network', 'front', busyboxImage, 'nslookup', 'guest')).to.include(
      '10.77.0.44',
    );
    expect(await refusal('network', 'connect', 'front', 'walker')).to.include(
      'already exists in network front',
    );
    expect(await refusal('network', 'disconnect', 'back', 'walker')).to.include(
      'is not connected to network back',
    );
    await docker('network', 'disconnect', 'bridge', 'walker');
    expect((await asks('www')).stdout, 'the other one is the way out now').to.include('"version"');
    await docker('restart', '-t', '0', 'walker');
    expect((await asks('www')).stdout, 'after a restart').to.include('"version"');
    await docker('network', 'disconnect', 'front', 'walker');
    expect((await asks('10.77.0.33')).code).to.not.equal(0);
    await docker('network', 'connect', 'back', 'walker');
    await docker('network', 'connect', 'front', 'walker');
    const way = ['exec', 'walker', 'ip', 'route', 'show', 'default'];
    expect(await docker(...way), 'an internal network leads nowhere').to.include('dev eth1');
    await docker('rm', '-f', 'walker');
  });

  it('applies all endpoint options, with run and with connect', async () => {
    await docker(
      'network',
      'create',
      '--ipv6',
      '--subnet',
      '10.78.0.0/24',
      '--subnet',
      'fd78::/64',
      'places',
    );
    await docker('network', 'create', 'aside');
    const endpoint = 'com.docker.network.endpoint';
    // `#` is 8 for one container and 9 for the other.
    const places: [word: string, value: string, fact: string, shows: string][] = [
      ['alias', 'number-#', 'nslookup number-# | grep -o "10.78.0.*"', '10.78.0.#'],
      ['ip', '10.78.0.#', 'ip -4 -o addr show lan | grep -o "10.78.0.#/"', '10.78.0.#/'],
      ['ip6', 'fd78::#', 'ip -6 -o addr show lan | grep -o "fd78::#/"', 'fd78::#/'],
      ['link-local-ip', '169.254.78.#', 'ip -4 -o addr show lan | grep -o "169.254.78.#/"', '169.254.78.#/'],
      ['driver-opt', `${endpoint}.ifname=lan`, 'ls /sys/class/net | grep lan', 'lan'],
      [
        'driver-opt',
        `${endpoint}.sysctls=net.ipv4.conf.IFNAME.log_martians=1`,
        'cat /proc/sys/net/ipv4/conf/lan/log_martians',
        '1',
      ],
      ['gw-priority', '7', 'ip route | grep -o "^default.* dev [a-z0-9]*" | cut -d " " -f 5', 'lan'],
    ];
    const numbered = (text: string, number: number): string => text.replaceAll('#', String(number));
    const words = (number: number): string[] =>
      places.map(([word, value]) => numbered(`${word}=${value}`, number));
    const script = places.map(([, , fact]) => fact).join('; ');
    const asked = ['--network', 'aside', '--network', `name=places,${words(8).join(',')}`];
    await docker('run', '-d', '--name', 'eight', ...asked, busyboxImage, 'sleep', '999');
    await docker('run', '-d', '--name', 'nine', busyboxImage, 'sleep', '999');
    await docker(
      'network',
      'connect',
      ...words(9).map((word) => `--${word}`),
      '--link',
      'eight:other',
      'places',
      'nine',
    );
    for (const [number, name] of [
      [8, 'eight'],
      [9, 'nine'],
    ] as const) {
      const shown = numbered(places.map(([, , , shows]) => shows).join('\n'), number);
      expect(await docker('exec', name, 'sh', '-c', numbered(script, number)), name).to.equal(shown);
    }
    await docker('exec', 'nine', 'ping', '-c', '1', '-W', '2', '169.254.78.8');
    await docker('exec', 'nine', 'ping', '-c', '1', '-W', '2', 'other');
    await docker('rm', '-f', 'eight', 'nine');
  });

  it('keeps networks, names and ports across a kill of the agent, and prunes what nobody uses', async () => {
    const agent = Number(cluster.agentPid(1));
    process.kill(agent, 'SIGKILL');
    for (const place of ['127.0.0.1:18191', '[::1]:18191'])
      expect(await curl(`http://${place}/`), `${place} while it is away`).to.include('"version"');
    await eventually('a new agent', 30_000, async () => {
      const pid = cluster.agentPid(1);
      return pid !== undefined && Number(pid) !== agent && (await cluster.tryDocker(['ps'])).code === 0;
    });
    const found = await docker(
      'run',
      '--rm',
      '--network',
      'front',
      busyboxImage,
      'wget',
      '-q',
      '-O',
      '-',
      'http://www:8080/json',
    );
    expect(found).to.include('"version"');
    await docker('rm', '-f', 'web', 'db', 'pub', 'cache');
    await docker('network', 'create', '-d', 'overlay', 'of-the-cluster');
    expect(await docker('network', 'prune', '-f'))
      .to.include('front')
      .and.include('back')
      .and.include('of-the-cluster');
    expect(await docker('network', 'ls', '-q', '--filter', 'name=of-the-cluster')).to.equal('');
    expect(
      await docker('network', 'ls', '-q', '--filter', 'type=custom', '--filter', 'driver=bridge'),
    ).to.equal('');
  });

  it('gives containers on bridge IPv6 where the configuration says so', async () => {
    const file = `${cluster.stateDir}/node-1/config.json`;
    const config = JSON.parse(readFileSync(file, 'utf8')) as { network: object };
    const own = { bridgeIpv6: { subnet: 'fd00:17::/64' } };
    writeFileSync(file, JSON.stringify({ ...config, network: { ...config.network, own } }));
    const agent = cluster.agentPid(1);
    process.kill(agent, 'SIGKILL');
    const format = '{{.EnableIPv6}} {{(index .IPAM.Config 1).Subnet}}';
    await eventually('the bridge with IPv6', 30_000, async () => {
      const { stdout } = await cluster.tryDocker(['network', 'inspect', 'bridge', '--format', format]);
      return stdout.trim() === 'true fd00:17::/64';
    });
    await docker('run', '-d', '--name', 'six', busyboxImage, 'sleep', '1000');
    const address = await docker('inspect', 'six', '--format', '{{.NetworkSettings.GlobalIPv6Address}}');
    expect(address).to.match(/^fd00:17::/);
    await docker('run', '--rm', busyboxImage, 'ping', '-6', '-c', '1', '-W', '5', address);
    await docker('rm', '-f', 'six');
  });
});
