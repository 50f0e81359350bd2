/**
 * Tests machines at 10.0.1.x in a site 10.0.0.0/16, whose cluster gives containers addresses in the same range. The
 * machines, their clients and the containers must each reach the right host.
 */
import { expect } from 'chai';
import type {
  BalanceItem,
  ContainerInterface,
  NetworkId,
  NetworkItem,
  NodeId,
  ServiceId,
  TaskId,
} from '#libs/model';
import type { NetworkProgram } from '../contract.js';
import { runCommand } from './command.js';
import { TestWorld } from './testing/test-world.js';
import type { TestNode } from './testing/test-world.js';

const gateway = '169.254.79.1';
const addresses = { a: '10.0.1.16', b: '10.0.1.17' };
const router = { near: '10.0.1.1', far: '10.0.0.1' };
/** A host in the site's next subnet, reachable only through the router. A container has the same address. */
const database = '10.0.0.2';

const networkOf = (name: string, subnet: string, vni: number): NetworkItem => ({
  kind: 'network',
  id: name as NetworkId,
  name,
  subnet,
  vni,
  internal: false,
  attachable: false,
  createdAtMs: 0,
  labels: {},
  blocks: {},
});
const networks = [
  networkOf('front', '10.0.0.0/24', 4096),
  { ...networkOf('back', '10.0.2.0/24', 4097), mtu: 1280 },
];
const tasks = [
  { name: 'web1', node: 'a', network: 'front', address: '10.0.0.5' },
  { name: 'web2', node: 'b', network: 'front', address: database },
  { name: 'app', node: 'a', network: 'back', address: '10.0.2.5' },
] as const;

function programFor(self: 'a' | 'b', generation: number): NetworkProgram {
  const service = (name: string, address: string, ports: BalanceItem['endpoint']['ports']): BalanceItem => ({
    kind: 'balance',
    id: `svc${name}` as ServiceId,
    name,
    aliases: {} as Record<NetworkId, string[]>,
    endpoint: {
      mode: 'vip',
      virtualIps: [{ networkId: (name === 'web' ? 'front' : 'back') as NetworkId, address }],
      ports,
    },
    endpoints: tasks
      .filter((task) => task.name.startsWith(name))
      .map((task, index) => ({
        taskId: task.name as TaskId,
        nodeId: task.node as NodeId,
        slot: index + 1,
        networks: [{ networkId: task.network as NetworkId, address: task.address }],
      })),
  });
  const port = { Protocol: 'tcp', TargetPort: 80, PublishedPort: 8080, PublishMode: 'ingress' } as const;
  return {
    generation,
    self: self as NodeId,
    settings: { kind: 'settings', id: 'settings', dataPathPort: 4789, addressPools: ['10.0.0.0/8'] },
    networks,
    peers: (['a', 'b'] as const).map((name, index) => ({
      kind: 'peer',
      id: name as NodeId,
      hostname: name,
      index: index + 1,
      address: addresses[name],
      mtu: name === 'a' ? 9000 : 1400,
    })),
    balance: [service('web', '10.0.0.20', [port]), service('app', '10.0.2.20', [])],
  };
}

describe('subnets of containers that overlap those of the machines', function () {
  this.timeout(30_000);
  const world = new TestWorld();
  const nodes = new Map<'a' | 'b', TestNode>();
  const inside = new Map<string, string>();
  const mtus = new Map<string, number>();
  let far: string;
  const ip = async (namespace: string, ...args: string[]): Promise<string> => {
    const { stdout, stderr } = await runCommand('ip', ['-n', namespace, ...args]);
    return stdout + stderr;
  };
  /** Returns the machine's routes to addresses of the site, of containers and of the internet. */
  const ways = (namespace: string): Promise<string[]> =>
    Promise.all(
      [database, '10.0.0.5', '10.0.0.20', '10.0.2.5', '10.0.2.77', '10.9.8.7', '192.0.2.1', addresses.b].map(
        async (address) => (await ip(namespace, 'route', 'get', address)).replace(/ uid \d+/, ''),
      ),
    );
  let found: string[];

  before(async () => {
    const way = await world.machine('router', router.near);
    await ip(way, 'addr', 'add', `${router.far}/24`, 'dev', 'eth0');
    const settings = [
      'net.ipv4.ip_forward=1',
      'net.ipv4.conf.all.send_redirects=0',
      'net.ipv4.conf.eth0.send_redirects=0',
    ];
    await runCommand('ip', ['netns', 'exec', way, 'sysctl', '-qw', ...settings]);
    far = await world.machine('far', database);
    await ip(far, 'route', 'add', 'default', 'via', router.far);
    await world.serve(far, 5432, 'database');
    for (const name of ['a', 'b'] as const) {
      await world.machine(name, addresses[name]);
      await ip(world.name(name), 'route', 'add', 'default', 'via', router.near);
    }
    found = await ways(world.name('a'));
    for (const name of ['a', 'b'] as const) {
      const node = await world.restart(name, {
        tag: 'over1',
        stateDir: `${world.stateDir}/${name}`,
        linkLocalGateway: gateway,
        markBase: 0x0d000000,
        address: addresses[name],
        dnsUpstreams: [],
      });
      nodes.set(name, node);
      // No endpoints yet: a node whose tasks do not answer probes is avoided for a while.
      await node.send({ verb: 'apply', program: { ...programFor(name, 1), balance: [] } });
    }
    for (const { name, node: place, network, address } of tasks) {
      const node = nodes.get(place)!;
      const attached = [{ networkId: network as NetworkId, address }];
      const links = await node.send({ verb: 'interfacesFor', containerId: name, networks: attached });
      inside.set(name, await world.container(name, node, links as ContainerInterface[]));
      for (const { mtu } of links as ContainerInterface[]) mtus.set(name, mtu);
      await world.serve(inside.get(name)!, 80, name);
    }
    await Promise.all(
      [...nodes].map(([name, node]) => node.send({ verb: 'apply', program: programFor(name, 2) })),
    );
  });
  after(() => world.close());

  const ask = (from: string, address: string, port = 80): Promise<string | undefined> =>
    world.ask(inside.get(from) ?? from, address, port);
  /** Answers of two requests, which go to two tasks in turn. */
  const both = async (from: string, address: string, port: number): Promise<string[]> =>
    [...new Set([await ask(from, address, port), await ask(from, address, port)])].map(String).sort();

  it("change none of the machine's routes", async () => {
    expect(await ways(world.name('a'))).to.deep.equal(found);
    expect(await ask(world.name('a'), database, 5432)).to.equal(`database ${addresses.a} hello`);
  });

  it("let clients reach the machine and its published ports, regardless of the task's node and address", async () => {
    await world.serve(world.name('a'), 22, 'machine');
    expect(await ask(far, addresses.a, 22)).to.equal(`machine ${database} hello`);
    for (const node of [addresses.a, addresses.b]) {
      const [one, two] = await both(far, node, 8080);
      expect(one).to.equal(`web1 ${database} hello`);
      // This task has the same address as the client, and would otherwise reply to itself.
      expect(two).to.match(/^web2 10\.0\.1\.1[67] hello$/);
    }
  });

  it('let containers reach each other, their services, and hosts that share addresses with other networks', async () => {
    expect(await ask('web1', database)).to.equal('web2 10.0.0.5 hello');
    expect(await both('web1', '10.0.0.20', 80)).to.deep.equal([
      `web1 ${addresses.a} hello`,
      'web2 10.0.0.5 hello',
    ]);
    expect(await ask('app', database, 5432)).to.equal(`database ${addresses.a} hello`);
    expect(await ask('app', '10.0.0.5'), 'another network').to.equal(undefined);
  });

  it('let containers and the machine reach published ports, and containers the machine', async () => {
    expect((await both(world.name('a'), '127.0.0.1', 8080)).map((text) => text.split(' ')[0])).to.deep.equal([
      'web1',
      'web2',
    ]);
    expect((await both('app', addresses.b, 8080)).map((text) => text.split(' ')[0])).to.deep.equal([
      'web1',
      'web2',
    ]);
    expect(await ask('web1', addresses.a, 22)).to.equal('machine 10.0.0.5 hello');
    const lookup = ['netns', 'exec', inside.get('web1')!, '/bin/busybox', 'nslookup', 'web', gateway];
    expect((await runCommand('ip', lookup)).stdout).to.include('10.0.0.20');
  });

  it("are reached from the node's link-local address, as the HTTP gateway does", async () => {
    const askAsGateway = async (node: string, address: string): Promise<string> => {
      const client = `const socket = net.connect({ host: '${address}', port: 80, localAddress: '${gateway}' });
        socket.once('data', (text) => { console.log(String(text)); socket.destroy(); }).write('hello\\n');`;
      const command = ['netns', 'exec', world.name(node), process.execPath, '-e', client];
      return (await runCommand('ip', command)).stdout.trim();
    };
    expect(await askAsGateway('a', '10.0.0.5')).to.equal(`web1 ${addresses.a} hello`);
    expect(await askAsGateway('a', database)).to.equal(`web2 ${addresses.a} hello`);
    expect(await askAsGateway('b', '10.0.2.5')).to.equal(`app ${addresses.b} hello`);
  });

  it('have an MTU that fits every node, or the one that the user set', () => {
    // VXLAN takes 50 bytes of the smallest MTU among the nodes.
    expect([...mtus]).to.deep.equal([
      ['web1', 1350],
      ['web2', 1350],
      ['app', 1280],
    ]);
  });

  it('are reachable from the machine if nothing else can have their addresses', async () => {
    await ip(world.name('a'), 'route', 'del', 'default');
    await ip(world.name('a'), 'route', 'add', '10.0.0.0/24', 'via', router.near);
    await nodes.get('a')!.send({ verb: 'apply', program: programFor('a', 3) });
    expect(await ask(world.name('a'), database, 5432)).to.match(/^database/);
    expect(await ask(world.name('a'), '10.0.2.5')).to.match(/^app /);
    expect(await ask(world.name('a'), '10.0.2.20'), 'its virtual address').to.match(/^app /);
  });
});
