import type { NodeId } from '#libs/model';
import { expect } from 'chai';
import type { NodeNetworkOptions } from '../contract.js';
import { mustRun, runCommand } from './command.js';
import { turnsOnForwarding } from './routing-guard.js';
import { TestWorld, type TestNode } from './testing/test-world.js';

describe('a node with two networks', function () {
  this.timeout(60_000);
  let world: TestWorld;
  let options: NodeNetworkOptions;
  let machine: string;
  let neighbour: string;

  const sh = (namespace: string, script: string): Promise<string> =>
    mustRun('ip', ['netns', 'exec', namespace, 'sh', '-ec', script]);
  const reaches = async (address: string): Promise<boolean> => {
    const ping = ['/bin/busybox', 'ping', '-c', '1', '-W', '2', address];
    return (await runCommand('ip', ['netns', 'exec', neighbour, ...ping])).code === 0;
  };
  /** A new interface forwards IPv6 only after duplicate address detection has passed its link-local address. */
  const reachesSoon = async (address: string): Promise<boolean> => {
    for (let attempt = 0; attempt < 10; attempt++) if (await reaches(address)) return true;
    return false;
  };

  beforeEach(async () => {
    world = new TestWorld();
    options = {
      tag: 'rout',
      stateDir: `${world.stateDir}/a`,
      linkLocalGateway: '169.254.81.1',
      markBase: 0x0c100000,
      address: '192.0.2.1',
      dnsUpstreams: [],
    };
    machine = await world.machine('a', options.address);
    neighbour = await world.machine('neighbour', '192.0.2.9');
    const behind = await world.namespace('behind');
    await sh(
      machine,
      `sysctl -qw net.ipv4.ip_forward=0; ip link add eth1 up type veth peer name eth0 netns ${behind}
       ip addr add 198.51.100.1/24 dev eth1; ip addr add fd51::1/64 dev eth1 nodad; ip addr add fd02::1/64 dev eth0 nodad`,
    );
    const configure = (ipv4: string, ipv6: string): string =>
      `ip link set eth0 up; ip addr replace ${ipv4}.9/24 dev eth0; ip addr add ${ipv6}::9/64 dev eth0 nodad
       ip route add default via ${ipv4}.1; ip route add default via ${ipv6}::1`;
    await sh(behind, configure('198.51.100', 'fd51'));
    await sh(neighbour, configure('192.0.2', 'fd02'));
  });
  afterEach(() => world.close());

  async function addIpv6Network(node: TestNode): Promise<void> {
    const self = 'node-a' as NodeId;
    const ipv6 = { subnet: 'fd07::/64', gateway: 'fd07::1' };
    const networks = [{ id: 'six', subnet: '10.7.1.0/24', gateway: '10.7.1.1', internal: false, ipv6 }];
    await node.send({ verb: 'applyLocal', program: { networks, endpoints: [] } });
    await node.send({
      verb: 'apply',
      program: {
        generation: 1,
        self,
        settings: { kind: 'settings', id: 'settings', dataPathPort: 4789, addressPools: ['10.0.0.0/8'] },
        networks: [],
        peers: [{ kind: 'peer', id: self, hostname: 'a', index: 1, address: options.address }],
        balance: [],
      },
    });
  }

  it('routes nothing between them, also after a restart of the agent', async () => {
    const first = await world.restart('a', options);
    await addIpv6Network(first);
    await first.end();
    await world.restart('a', options);
    expect(await sh(machine, 'sysctl -n net.ipv4.ip_forward net.ipv6.conf.all.forwarding')).to.equal(
      '1\n1\n',
    );
    expect(await Promise.all(['198.51.100.9', 'fd51::9'].map(reaches))).to.deep.equal([false, false]);
    const dropped = await sh(machine, 'nft list ruleset | grep -c "counter packets [1-9].* drop"');
    expect(dropped, 'one in each family').to.equal('2\n');
  });

  it('keeps routing if the machine routed before', async () => {
    await sh(machine, 'sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1');
    await addIpv6Network(await world.restart('a', options));
    expect(await Promise.all(['198.51.100.9', 'fd51::9'].map(reachesSoon))).to.deep.equal([true, true]);
  });

  it('routes after a reboot that turned the machine into a router', async () => {
    await (await world.restart('a', options)).end();
    await sh(machine, `ip addr del ${options.linkLocalGateway}/32 dev lo`);
    await world.restart('a', options);
    expect(await reaches('198.51.100.9')).to.equal(true);
  });

  it('does not filter the bridge of a Docker or libvirt that starts later', async () => {
    await world.restart('a', options);
    await sh(
      machine,
      `ip addr flush dev eth1; ip link add docker0 up type bridge; ip link set eth1 master docker0
       ip addr add 198.51.100.1/24 dev docker0`,
    );
    expect(await reaches('198.51.100.9')).to.equal(true);
  });

  it('keeps accepting advertisements from both IPv6 routers when it turns forwarding on', async () => {
    await sh(
      machine,
      'ip -6 route add default proto ra nexthop via fe80::1 dev eth0 nexthop via fe80::2 dev eth1',
    );
    await addIpv6Network(await world.restart('a', options));
    expect(await sh(machine, 'cat /proc/sys/net/ipv6/conf/eth[01]/accept_ra')).to.equal('2\n2\n');
  });
});

describe('sysctl files', () => {
  it('turn forwarding on or off by their last setting', () => {
    const cases: [files: string[], isOn: boolean][] = [
      [[], false],
      [['#net.ipv4.ip_forward=1'], false],
      [['net.ipv4.ip_forward = 1'], true],
      [['-net/ipv4/conf/all/forwarding=1'], true],
      [['net.ipv4.ip_forward=1', 'net.ipv4.ip_forward=0'], false],
      [['net.ipv4.ip_forward_use_pmtu=1', 'net.ipv6.conf.all.forwarding=1'], false],
    ];
    for (const [files, isOn] of cases) expect(turnsOnForwarding('ipv4', files), files.join()).to.equal(isOn);
    expect(turnsOnForwarding('ipv6', ['net.ipv6.conf.all.forwarding=1'])).to.equal(true);
  });
});
