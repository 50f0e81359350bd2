/** Networks on a Linux bridge, on a real kernel. Bridged frames pass the node's IP rules only where br_netfilter is on. */
import { existsSync } from 'node:fs';
import { expect } from 'chai';
import type { ContainerInterface, NodeId } from '#libs/model';
import type { LocalNetworkItem } from '../contract.js';
import { runCommand } from './command.js';
import { bridgeDevice } from './names.js';
import { TestWorld, type TestNode } from './testing/test-world.js';

const options = {
  tag: 'lan1',
  linkLocalGateway: '169.254.79.1',
  markBase: 0x0b000000,
  address: '192.0.2.1',
  dnsUpstreams: [],
};

function network(id: string, third: number, device?: string): LocalNetworkItem {
  return {
    id,
    subnet: `10.8.${third}.0/24`,
    gateway: `10.8.${third}.1`,
    internal: false,
    ipv6: { subnet: `fd0${third}::/64`, gateway: `fd0${third}::1` },
    ...(device === undefined ? {} : { bridge: { device, isMade: true, isSwitched: true } }),
  };
}

const lan = network('lan', 1, bridgeDevice(options.tag, 'lan'));
const named = network('named', 2, 'br-named');
const routed = network('routed', 3);
const hasBridgeFilter = existsSync('/proc/sys/net/bridge/bridge-nf-call-iptables');

for (const filter of hasBridgeFilter ? [0, 1] : [0]) {
  describe(`switched networks ${filter ? 'with' : 'without'} br_netfilter`, function () {
    this.timeout(60_000);
    const world = new TestWorld();
    const settings = { ...options, stateDir: `${world.stateDir}/a` };
    const spaces = new Map<string, string>();
    let node: TestNode;

    const on = async (name: string, line: string): Promise<string> =>
      (await runCommand('ip', ['netns', 'exec', spaces.get(name)!, 'sh', '-c', line])).stdout;
    const ask = (from: string, address: string, port = 80): Promise<string | undefined> =>
      world.ask(spaces.get(from)!, address, port);

    async function run(name: string, where: LocalNetworkItem, last: number): Promise<void> {
      const link = (await node.send({
        verb: 'localInterface',
        containerId: name,
        network: where,
        taken: [],
        wanted: where.gateway.replace(/1$/, String(last)),
        wantedIpv6: where.ipv6!.gateway.replace(/1$/, String(last)),
      })) as ContainerInterface;
      const { namespace, pid } = await world.running(name);
      await node.send({ verb: 'plug', pid, link, others: [] });
      spaces.set(name, namespace);
    }

    function applyLocal(networks: LocalNetworkItem[]): Promise<unknown> {
      const port = {
        protocol: 'tcp',
        hostPort: 8080,
        address: '10.8.1.10',
        ipv6Address: 'fd01::10',
        port: 80,
      } as const;
      const endpoints = [{ addresses: [], asksFrom: [], ports: [port] }];
      return node.send({ verb: 'applyLocal', program: { networks, endpoints } });
    }

    before(async () => {
      spaces.set('node', await world.machine('a', options.address));
      spaces.set('client', await world.machine('client', '192.0.2.9'));
      await on('node', 'sysctl -qw net.ipv4.conf.all.rp_filter=1 net.ipv4.conf.default.rp_filter=1');
      for (const tables of hasBridgeFilter ? ['iptables', 'ip6tables'] : [])
        await on('node', `sysctl -qw net.bridge.bridge-nf-call-${tables}=${filter}`);
      node = await world.restart('a', settings);
      const self = 'node-a' as NodeId;
      await node.send({
        verb: 'apply',
        program: {
          generation: 1,
          self,
          settings: { kind: 'settings', id: 'settings', dataPathPort: 4789, addressPools: [] },
          networks: [],
          peers: [{ kind: 'peer', id: self, hostname: 'a', index: 1, address: options.address }],
          balance: [],
        },
      });
      await applyLocal([lan, named, routed]);
      await run('web', lan, 10);
      await run('app', lan, 11);
      await run('shop', named, 10);
      await run('till', named, 11);
      await run('far', routed, 10);
      await Promise.all(
        ['web', 'shop', 'client', 'node'].map((name) => world.serve(spaces.get(name)!, 80, name, '::')),
      );
    });
    after(() => world.close());

    it('give containers the prefix, broadcast address and gateway of the subnet', async () => {
      expect(await on('app', 'ip -o addr show eth0'))
        .to.include('10.8.1.11/24 brd 10.8.1.255')
        .and.include('fd01::11/64');
      expect(await on('app', 'ip route')).to.include('default via 10.8.1.1 ');
      expect(await on('far', 'ip -o addr show eth0'), 'a routed network').to.include('10.8.3.10/24');
    });

    for (const [server, client, third] of [
      ['web', 'app', 1],
      ['shop', 'till', 2],
    ] as const) {
      it(`carry unicast, broadcast and multicast to ${server}, and let it be a gateway`, async () => {
        const net = `10.8.${third}`;
        expect(await ask(client, `${net}.10`)).to.equal(`${server} ::ffff:${net}.11 hello`);
        expect(await ask(client, `fd0${third}::10`)).to.equal(`${server} fd0${third}::11 hello`);
        await on(server, 'sysctl -qw net.ipv4.icmp_echo_ignore_broadcasts=0');
        for (const to of [`${net}.255`, '255.255.255.255', '224.0.0.1'])
          expect(await on(client, `/bin/busybox ping -c 1 -W 5 ${to}`), to).to.include(`from ${net}.10`);
        await on(
          server,
          `ip addr add ${net}.200/24 dev eth0; ip addr add 198.51.100.1 dev lo; ip addr add fd77::1 dev lo`,
        );
        await on(
          client,
          `ip route add 198.51.100.0/24 via ${net}.10; ip route add fd77::/64 via fd0${third}::10`,
        );
        for (const to of [`${net}.200`, '198.51.100.1', 'fd77::1'])
          expect(await ask(client, to), to).to.match(new RegExp(`^${server} `));
        expect(await ask('node', `${net}.200`)).to.equal(`${server} ::ffff:${net}.1 hello`);
      });
    }

    it('reach the node and the outside, and publish ports for every kind of client', async () => {
      for (const gateway of ['10.8.1.1', 'fd01::1']) expect(await ask('app', gateway)).to.match(/^node /);
      expect(await ask('app', '192.0.2.9')).to.equal('client ::ffff:192.0.2.1 hello');
      expect(await ask('client', options.address, 8080)).to.equal('web ::ffff:192.0.2.9 hello');
      expect(await ask('node', '127.0.0.1', 8080)).to.match(/^web /);
      for (const from of ['app', 'web', 'shop', 'far', 'node'])
        for (const to of [options.address, '10.8.1.1', 'fd01::1'])
          expect(await ask(from, to, 8080), `${from} to ${to}`).to.match(/^web /);
    });

    it('are closed to other networks and to the outside', async () => {
      await on('client', `ip route add 10.8.1.0/24 via ${options.address}`);
      for (const from of ['shop', 'far', 'client'])
        expect(await ask(from, '10.8.1.10'), from).to.equal(undefined);
      expect(await ask('shop', 'fd01::10')).to.equal(undefined);
    });

    it('keep packets with a foreign source address on their bridge', async () => {
      const pingsAt = async (name: string): Promise<number> =>
        Number((await on(name, "awk '/^Icmp: [0-9]/ { print $2 }' /proc/net/snmp")).trim());
      await on('app', 'ip addr add 192.0.2.77 dev lo');
      for (const [name, address, arrived] of [
        ['web', '10.8.1.10', 1],
        ['node', '10.8.1.1', 0],
        ['client', '192.0.2.9', 0],
      ] as const) {
        const before = await pingsAt(name);
        await on('app', `/bin/busybox ping -c 1 -W 1 -I 192.0.2.77 ${address}`);
        expect(Math.min(1, (await pingsAt(name)) - before), name).to.equal(arrived);
      }
    });

    it("reassign an address while the previous container's namespace still exists", async () => {
      await run('next', named, 10);
      await world.serve(spaces.get('next')!, 80, 'next', '::');
      expect(await on('shop', 'ip -br link')).to.not.include('eth0');
      expect(await ask('till', '10.8.2.10')).to.match(/^next /);
    });

    it('leave nothing behind', async () => {
      await node.send({ verb: 'destroy' });
      expect(await on('node', 'ip -br link show type bridge')).to.equal('');
      expect(await on('node', 'ip route show table all')).to.not.include('10.8.');
    });
  });
}
