/** Tests node-local networks on a real kernel: IPv6, options, and networks on a parent device. */
import { expect } from 'chai';
import type { ContainerInterface, NodeId } from '#libs/model';
import type { LocalEndpoint, LocalNetworkItem, LocalPort } from '../contract.js';
import { runCommand } from './command.js';
import { portsProgram, TestWorld, type TestNode } from './testing/test-world.js';

const options = {
  tag: 'own1',
  linkLocalGateway: '169.254.78.1',
  markBase: 0x0b000000,
  address: '192.0.2.1',
  dnsUpstreams: [],
};
const nodeIpv6 = 'fd99::1';
const clientIpv6 = 'fd99::9';

function network(id: string, third: number, more: Partial<LocalNetworkItem> = {}): LocalNetworkItem {
  const ipv6 = { subnet: `fd0${third}::/64`, gateway: `fd0${third}::1` };
  return { id, subnet: `10.7.${third}.0/24`, gateway: `10.7.${third}.1`, internal: false, ipv6, ...more };
}

const front = network('front', 1);
const back = network('back', 2, { internal: true });
const closed = network('closed', 3, { isClosed: true, keepsSource: true });
const named = network('named', 7, { bridge: { device: 'br-own', isMade: true } });
const beyond = network('beyond', 4, { parent: { device: 'dm-beyond', kind: 'macvlan bridge', made: {} } });

describe('node-local networks on the kernel', function () {
  this.timeout(30_000);
  const world = new TestWorld();
  const settings = {
    ...options,
    stateDir: `${world.stateDir}/a`,
    ports: { binaryPath: portsProgram, socketPath: `${world.stateDir}/ports.sock` },
  };
  let node: TestNode;
  let client: string;
  const links = new Map<string, { namespace: string; pid: number; link: ContainerInterface }>();

  const on = async (namespace: string, ...args: string[]): Promise<string> =>
    (await runCommand('ip', ['netns', 'exec', namespace, ...args])).stdout;
  const place = (name: string): { namespace: string; pid: number; link: ContainerInterface } =>
    links.get(name)!;
  const ipv6Of = (name: string): string => place(name).link.ipv6!.address;

  async function run(name: string, on: LocalNetworkItem): Promise<void> {
    const taken = [...links.values()].flatMap(({ link }) => [link.address, link.ipv6!.address]);
    const link = (await node.send({
      verb: 'localInterface',
      containerId: name,
      network: on,
      taken,
    })) as ContainerInterface;
    const container = await world.running(name);
    await node.send({ verb: 'plug', pid: container.pid, link, others: [] });
    links.set(name, { ...container, link: { ...link, network: { id: on.id } as never } });
  }

  function applyLocal(
    networks: LocalNetworkItem[],
    ports: Record<string, LocalPort[]> = {},
  ): Promise<unknown> {
    const endpoints = [...links].map(([name, { link }]): LocalEndpoint => {
      const { address, ipv6, network: own } = link;
      const at = { networkId: own!.id, address, ipv6Address: ipv6!.address, names: [name] };
      return { addresses: [at], asksFrom: [address], ports: ports[name] ?? [] };
    });
    return node.send({ verb: 'applyLocal', program: { networks, endpoints } });
  }

  const webPorts = (): Record<string, LocalPort[]> => ({
    web: [
      {
        protocol: 'tcp',
        hostPort: 8080,
        address: place('web').link.address,
        ipv6Address: ipv6Of('web'),
        port: 80,
      },
      {
        protocol: 'tcp',
        hostAddress: '::',
        hostPort: 8081,
        address: place('web').link.address,
        ipv6Address: ipv6Of('web'),
        port: 80,
      },
      { protocol: 'tcp', hostPort: 8082, address: place('web').link.address, port: 80 },
      { protocol: 'tcp', hostAddress: '::1', hostPort: 8083, address: place('web').link.address, port: 80 },
    ],
  });

  before(async () => {
    const machine = await world.machine('a', options.address);
    // Strict reverse path filtering, as on many machines.
    const strict = ['all', 'default'].map((where) => `net.ipv4.conf.${where}.rp_filter=1`);
    await on(machine, 'sysctl', '-qw', ...strict);
    node = await world.restart('a', settings);
    client = await world.machine('client', '192.0.2.9');
    for (const [name, address] of [
      [node.namespace, nodeIpv6],
      [client, clientIpv6],
    ] as const)
      await runCommand('ip', ['-n', name, 'addr', 'add', `${address}/64`, 'dev', 'eth0', 'nodad']);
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
    await applyLocal([front, back, closed, beyond]);
    for (const [name, where] of [
      ['web', front],
      ['front2', front],
      ['db', back],
      ['shy1', closed],
      ['shy2', closed],
      ['far1', beyond],
      ['far2', beyond],
    ] as const)
      await run(name, where);
    for (const name of links.keys()) await world.serve(place(name).namespace, 80, name, '::');
    await world.serve(client, 80, 'outside', '::');
    await applyLocal([front, back, closed, beyond], webPorts());
  });
  after(() => world.close());

  const ask = (from: string, address: string, port = 80): Promise<string | undefined> =>
    world.ask(links.get(from)?.namespace ?? from, address, port);

  it('have IPv6 between containers, to the node and to the outside, with or without masquerading', async () => {
    expect(await ask('front2', ipv6Of('web'))).to.equal(`web ${ipv6Of('front2')} hello`);
    expect(await ask(node.namespace, ipv6Of('web'))).to.match(/^web .* hello$/);
    await on(place('web').namespace, '/bin/busybox', 'ping', '-c', '1', '-W', '5', 'fd01::1').then((text) =>
      expect(text, 'the gateway is the node').to.include('1 packets received'),
    );
    expect(await ask('web', clientIpv6)).to.equal(`outside ${nodeIpv6} hello`);
    await runCommand('ip', ['-n', client, 'route', 'add', 'fd03::/64', 'via', nodeIpv6]);
    expect(await ask('shy1', clientIpv6)).to.equal(`outside ${ipv6Of('shy1')} hello`);
  });

  it('block other networks and outside hosts, and isolate their containers if icc is off', async () => {
    await runCommand('ip', ['-n', client, 'route', 'add', 'fd01::/64', 'via', nodeIpv6]);
    const refused: [from: string, address: string, why: string][] = [
      ['front2', ipv6Of('db'), 'another network'],
      ['db', clientIpv6, 'out of an internal one'],
      [client, ipv6Of('web'), 'from outside'],
      ['shy1', ipv6Of('shy2'), 'without icc'],
      ['shy1', place('shy2').link.address, 'without icc, IPv4'],
    ];
    for (const [from, address, why] of refused) expect(await ask(from, address), why).to.equal(undefined);
  });

  it('publish ports of the node for both address families, or for one', async () => {
    expect(await ask(client, nodeIpv6, 8080)).to.equal(`web ${clientIpv6} hello`);
    expect(await ask(client, options.address, 8080)).to.equal('web ::ffff:192.0.2.9 hello');
    expect(await ask(client, nodeIpv6, 8081)).to.equal(`web ${clientIpv6} hello`);
    expect(await ask(client, options.address, 8081)).to.equal(undefined);
    expect(await ask('web', nodeIpv6, 8080), 'itself').to.match(/^web /);
    expect(await ask(node.namespace, nodeIpv6, 8080), 'the node').to.match(/^web /);
  });

  it('publish ports for IPv6 clients of containers that have IPv4 alone, and at ::1', async () => {
    expect(await ask(client, nodeIpv6, 8082)).to.equal('web ::ffff:192.0.2.1 hello');
    expect(await ask(client, options.address, 8082)).to.equal('web ::ffff:192.0.2.9 hello');
    for (const port of [8080, 8081, 8082, 8083])
      expect(await ask(node.namespace, '::1', port), String(port)).to.match(/^web .* hello$/);
    expect(await ask(client, nodeIpv6, 8083), 'of ::1 alone').to.equal(undefined);
  });

  it('publish ports at their gateways, even on a node with no other IPv6 address', async () => {
    const own = (verb: string): Promise<string> =>
      on(node.namespace, 'ip', 'addr', verb, `${nodeIpv6}/64`, 'dev', 'eth0', 'nodad');
    const gateways = [front.gateway, front.ipv6!.gateway];
    for (const address of gateways) expect(await ask(node.namespace, address, 8080)).to.match(/^web /);
    await own('del');
    for (const address of gateways) expect(await ask(node.namespace, address, 8080)).to.match(/^web /);
    await own('add');
  });

  it('can be IPv6-only, and still publish ports for clients of both families', async () => {
    const six = network('six', 8, { subnet: '240.0.0.0/16', gateway: '240.0.0.1', isIpv6Only: true });
    await applyLocal([front, back, closed, beyond, six], webPorts());
    await run('only', six);
    const { namespace, pid, link } = place('only');
    expect(await on(namespace, 'ip', '-4', 'addr')).to.not.include('eth0');
    await world.serve(namespace, 80, 'only', '::');
    const address = link.ipv6!.address;
    const port = { protocol: 'tcp', address, port: 80 } as const;
    links.delete('only');
    await node.send({
      verb: 'applyLocal',
      program: {
        networks: [front, back, closed, beyond, six],
        endpoints: [
          { addresses: [], asksFrom: [], ports: [{ ...port, ipv6Address: address, hostPort: 8085 }] },
        ],
      },
    });
    expect(await ask(client, nodeIpv6, 8085)).to.equal(`only ${clientIpv6} hello`);
    expect(await ask(client, options.address, 8085)).to.match(/^only fd/);
    expect(await ask(node.namespace, '127.0.0.1', 8085)).to.match(/^only fd/);
    expect(await ask(namespace, clientIpv6)).to.equal(`outside ${nodeIpv6} hello`);
    await node.send({ verb: 'unplug', pid, link, left: [] });
    await applyLocal([front, back, closed, beyond], webPorts());
  });

  it('can use a named bridge, whose containers are isolated like all others', async () => {
    await applyLocal([front, back, closed, beyond, named], webPorts());
    for (const name of ['shop1', 'shop2']) {
      await run(name, named);
      await world.serve(place(name).namespace, 80, name, '::');
    }
    await applyLocal([front, back, closed, beyond, named], {
      ...webPorts(),
      shop1: [{ protocol: 'tcp', hostPort: 8084, address: place('shop1').link.address, port: 80 }],
    });
    const shown = await on(node.namespace, 'ip', '-br', 'addr', 'show', 'br-own');
    expect(shown).to.match(/ UP .*10\.7\.7\.1\/32 .*fd07::1\/128/);
    expect(await on(node.namespace, 'ip', '-br', 'link', 'show', 'master', 'br-own')).to.match(/UP.*\n.*UP/);
    expect(await ask('shop2', place('shop1').link.address)).to.match(/^shop1 /);
    expect(await ask('shop2', ipv6Of('shop1'))).to.equal(`shop1 ${ipv6Of('shop2')} hello`);
    expect(await ask(node.namespace, place('shop1').link.address)).to.match(/^shop1 /);
    expect(await ask('shop1', '192.0.2.9')).to.equal('outside ::ffff:192.0.2.1 hello');
    expect(await ask(client, options.address, 8084)).to.equal('shop1 ::ffff:192.0.2.9 hello');
    expect(await ask('front2', place('shop1').link.address), 'another network').to.equal(undefined);
    for (const name of ['shop1', 'shop2']) {
      const { pid, link } = place(name);
      await node.send({ verb: 'unplug', pid, link, left: [] });
      links.delete(name);
    }
    await applyLocal([front, back, closed, beyond], webPorts());
    expect(await on(node.namespace, 'ip', '-br', 'link')).to.not.include('br-own');
  });

  it('resolve names to addresses of both families, and addresses to names', async () => {
    const lookup = (name: string): Promise<string> =>
      on(place('front2').namespace, '/bin/busybox', 'nslookup', name, options.linkLocalGateway);
    expect(await lookup('web'))
      .to.include(ipv6Of('web'))
      .and.include(place('web').link.address);
    expect(await lookup(ipv6Of('web'))).to.match(/name = web/);
  });

  it("can be on a parent device, with the node's DNS but no access to the node", async () => {
    expect(await ask('far1', place('far2').link.address)).to.match(/^far2 .* hello$/);
    expect(await ask('far1', ipv6Of('far2'))).to.equal(`far2 ${ipv6Of('far1')} hello`);
    const names = await on(
      place('far1').namespace,
      '/bin/busybox',
      'nslookup',
      'far2',
      options.linkLocalGateway,
    );
    expect(names).to.include(place('far2').link.address);
    expect(await ask('far1', options.address), 'no way to the node').to.equal(undefined);
  });

  it('can be joined again after an agent was killed while attaching a container', async () => {
    for (const name of ['web', 'far1']) {
      const { pid, link } = place(name);
      await node.send({ verb: 'plug', pid, link, others: [] });
    }
    expect(await ask('front2', place('web').link.address)).to.match(/^web /);
  });

  it('can be left by a container, whose default route then moves', async () => {
    const { pid, namespace, link } = place('far2');
    const next = (await node.send({
      verb: 'localInterface',
      containerId: 'far2',
      network: front,
      taken: [place('web').link.address, place('front2').link.address, ipv6Of('web'), ipv6Of('front2')],
      index: 1,
    })) as ContainerInterface;
    await node.send({ verb: 'plug', pid, link: next, others: [link] });
    const out = { ...next, defaultRoute: true, ipv6: { ...next.ipv6!, defaultRoute: true } };
    await node.send({ verb: 'unplug', pid, link, left: [out] });
    expect(await on(namespace, 'ip', '-br', 'link')).to.not.include('eth0');
    expect(await ask(namespace, clientIpv6)).to.equal(`outside ${nodeIpv6} hello`);
    expect(await ask(namespace, '192.0.2.9')).to.match(/^outside /);
  });

  it("do not affect other networks when their parent's underlying device is gone", async () => {
    const vlan = { of: 'gone', id: 5 };
    const lost = network('lost', 5, { parent: { device: 'gone.5', kind: 'macvlan bridge', made: { vlan } } });
    const late = network('late', 6);
    await applyLocal([front, back, closed, beyond, lost, late], webPorts());
    expect(await on(node.namespace, 'ip', '-6', 'route')).to.include('fd06::/64');
    await applyLocal([front, back, closed, beyond], webPorts());
  });

  it('outlive the agent, and leave nothing behind', async () => {
    await node.end();
    expect(await ask(client, nodeIpv6, 8080), 'while it is away').to.equal(`web ${clientIpv6} hello`);
    expect(await ask(client, nodeIpv6, 8082), 'while it is away').to.match(/^web /);
    node = await world.restart('a', settings);
    await applyLocal([front]);
    const devices = await on(node.namespace, 'ip', '-br', 'link');
    expect(devices, 'of a network that was removed meanwhile').to.not.include('dm-beyond');
    expect(await on(node.namespace, 'ip', '-6', 'route'))
      .to.include('fd01::/64')
      .and.not.include('fd02::/64');
    expect(await ask('front2', ipv6Of('web'))).to.match(/^web /);

    await node.send({ verb: 'destroy' });
    expect(await on(node.namespace, 'nft', 'list', 'ruleset')).to.equal('');
    expect(await on(node.namespace, '/bin/busybox', 'netstat', '-ltn')).to.not.include(':808');
    expect(await on(node.namespace, 'ip', '-6', 'route', 'show', 'table', 'all')).to.not.include('fd01');
    expect(await on(node.namespace, 'sysctl', '-n', 'net.ipv6.conf.all.forwarding')).to.equal('0\n');
    expect(await on(node.namespace, 'ip', '-br', 'link')).to.not.match(/^(dm|dn|e\w{4})-/m);
  });
});
