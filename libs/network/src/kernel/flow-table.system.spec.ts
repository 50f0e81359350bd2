/** Tests connections in the kernel's flow table, which the virtual machine's kernel has. */
import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import type { ChildProcess } from 'node:child_process';
import type { ContainerInterface, NetworkId, NodeId, ServiceId, TaskId } from '#libs/model';
import type { NetworkProgram } from '../contract.js';
import { mustRun, runCommand } from './command.js';
import { flowDevices, watchesPackets } from './flow-table.js';
import { TestWorld, type TestNode } from './testing/test-world.js';

const tag = 'flow';
const front = 'front' as NetworkId;
const place = { networkId: front, address: '10.77.1.5' };
const client = '192.0.2.9';

function programFor(number: number): NetworkProgram {
  const networks = [{ ...place }];
  return {
    generation: 1,
    self: `n${number}` as NodeId,
    settings: { kind: 'settings', id: 'settings', dataPathPort: 4789, addressPools: ['10.0.0.0/8'] },
    networks: [
      {
        kind: 'network',
        id: front,
        name: 'front',
        subnet: '10.77.0.0/16',
        vni: 4096,
        internal: false,
        attachable: false,
        createdAtMs: 0,
        labels: {},
        blocks: { ['n1' as NodeId]: ['10.77.1.0/24'], ['n2' as NodeId]: ['10.77.2.0/24'] },
      },
    ],
    peers: [1, 2].map((index) => ({
      kind: 'peer',
      id: `n${index}` as NodeId,
      hostname: `n${index}`,
      index,
      address: `192.0.2.${index}`,
    })),
    balance: [
      {
        kind: 'balance',
        id: 'web' as ServiceId,
        name: 'web',
        aliases: {},
        endpoint: {
          mode: 'vip',
          virtualIps: [],
          ports: [{ Protocol: 'tcp', TargetPort: 80, PublishedPort: 8080, PublishMode: 'ingress' }],
        },
        endpoints: [{ taskId: 'web1' as TaskId, nodeId: 'n1' as NodeId, slot: 1, networks }],
      },
    ],
  };
}

describe('flowDevices', () => {
  it("returns the machine's and this node's devices, but no bridge ports", () => {
    const links = [
      { ifname: 'lo', link_type: 'loopback' },
      { ifname: 'eth0', link_type: 'ether' },
      { ifname: 'wg0', link_type: 'none' },
      { ifname: 'veth1', link_type: 'ether', master: 'docker0' },
      { ifname: 'xflow-35s', link_type: 'ether' },
      { ifname: 'xother-35s', link_type: 'ether' },
    ];
    expect(flowDevices(links, tag)).to.deep.equal(['eth0', 'xflow-35s']);
  });
});

describe('watchesPackets', () => {
  const chain = (fields: object): { chain: { name: string } } => ({ chain: { name: 'c', ...fields } });
  const rule = { rule: { chain: 'c' } };
  const forward = chain({ hook: 'forward', type: 'filter', policy: 'accept' });
  const cases: [string, boolean, Parameters<typeof watchesPackets>[0]][] = [
    ['a rule for what the machine passes on', true, [forward, rule]],
    ['a chain that drops what no rule takes', true, [chain({ hook: 'forward', policy: 'drop' })]],
    ['an empty chain, as iptables makes with the first rule of another one', false, [forward]],
    ['rules for the machine itself', false, [chain({ hook: 'input', type: 'filter' }), rule]],
    ['address translation', false, [chain({ hook: 'prerouting', type: 'nat', policy: 'accept' }), rule]],
    ['rules that no chain leads to', false, [chain({}), rule]],
  ];
  for (const [name, expected, objects] of cases)
    it(`${expected ? 'detects' : 'ignores'} ${name}`, () => {
      expect(watchesPackets(objects)).to.equal(expected);
    });
});

describe('the flow table of the kernel', function () {
  this.timeout(120_000);
  const world = new TestWorld();
  const nodes: TestNode[] = [];
  let outside: string;

  const offloaded = async (node: TestNode): Promise<number> => {
    const listing = await runCommand('ip', ['netns', 'exec', node.namespace, 'conntrack', '-L', '-p', 'tcp']);
    return listing.stdout.split('\n').filter((line) => line.includes('[OFFLOAD]')).length;
  };
  const count = (): Promise<unknown> =>
    nodes[0]!.send({ verb: 'countConnections', address: place.address, idleMs: 1000 });
  /** Sends a word and waits for its echo, which includes the client's address as the server sees it. */
  const talk = async (held: ChildProcess, word: string): Promise<void> => {
    let output = '';
    const hear = (chunk: Buffer): void => void (output += chunk.toString());
    held.stdout?.on('data', hear);
    held.stdin?.write(`${word}\n`);
    await eventually(word, async () => output.includes(`web1 ${client} ${word}`) || undefined);
    held.stdout?.off('data', hear);
  };
  const call = (number: number): ChildProcess =>
    world.background(outside, ['/bin/busybox', 'nc', `192.0.2.${number}`, '8080']);

  before(async function () {
    for (const number of [1, 2])
      nodes.push(
        await world.node(`n${number}`, {
          tag,
          linkLocalGateway: '169.254.79.1',
          markBase: 0x0a000000,
          address: `192.0.2.${number}`,
          dnsUpstreams: [],
          stateDir: `${world.stateDir}/${number}`,
        }),
      );
    const [first, second] = nodes as [TestNode, TestNode];
    await first.send({ verb: 'apply', program: programFor(1) });
    const links = await first.send({ verb: 'interfacesFor', containerId: 'web1', networks: [place] });
    const container = await world.container('web1', first, links as ContainerInterface[]);
    await world.serve(container, 80, 'web1');
    await first.send({ verb: 'apply', program: { ...programFor(1), generation: 2 } });
    await second.send({ verb: 'apply', program: programFor(2) });
    outside = await world.machine('client', client);
    const rules = await runCommand('ip', ['netns', 'exec', first.namespace, 'nft', 'list', 'flowtables']);
    if (!rules.stdout.includes('flowtable')) this.skip();
  });
  after(() => world.close());

  it('offloads connections of published ports on the node that the client reached', async () => {
    const [first, second] = nodes as [TestNode, TestNode];
    const near = call(1);
    for (const word of ['one', 'two', 'three']) await talk(near, word);
    expect([await offloaded(first), await offloaded(second)]).to.deep.equal([1, 0]);
    const far = call(2);
    for (const word of ['four', 'five', 'six']) await talk(far, word);
    expect([await offloaded(first), await offloaded(second)]).to.deep.equal([1, 1]);
    far.kill();
    near.kill();
  });

  it("returns a draining container's connections to conntrack, so that they are counted and end normally", async () => {
    const [first] = nodes as [TestNode];
    const held = call(1);
    for (const word of ['one', 'two', 'three']) await talk(held, word);
    await first.send({ verb: 'withdraw', taskId: 'web1' });
    expect(await count()).to.have.property('active', 1);
    await talk(held, 'four');
    expect(await offloaded(first)).to.equal(0);
    await eventually('the connection to count as active', async () => {
      if (((await count()) as { active: number }).active === 1) return true;
      // Traffic keeps a connection active for only one second, which may have passed on a slow machine.
      await talk(held, 'four');
      return undefined;
    });
    await eventually(
      'silence',
      async () => ((await count()) as { active: number }).active === 0 || undefined,
    );
    await talk(held, 'five');
  });

  it('keeps its table across a restart of the agent, and offloads again', async () => {
    const [first] = nodes as [TestNode];
    await first.end();
    const list = ['netns', 'exec', first.namespace, 'nft', '-a', 'list', 'table', 'ip', `enxame_${tag}`];
    const heading = async (): Promise<string | undefined> => (await mustRun('ip', list)).split('\n')[0];
    const before = await heading();
    nodes[0] = await world.restart('n1', first.options);
    await nodes[0].send({ verb: 'apply', program: { ...programFor(1), generation: 3 } });
    expect(await heading()).to.equal(before);
    const held = call(1);
    await eventually('the flow table', async () => {
      await talk(held, 'more');
      return (await offloaded(first)) > 0 || undefined;
    });
    held.kill();
  });

  it('offloads nothing while the machine has foreign rules', async () => {
    const [, second] = nodes as [TestNode, TestNode];
    const held = call(2);
    for (const word of ['one', 'two', 'three']) await talk(held, word);
    expect(await offloaded(second)).to.equal(1);
    const nft = (...words: string[]): Promise<unknown> =>
      mustRun('ip', ['netns', 'exec', second.namespace, 'nft', words.join(' ')]);
    await nft('table ip guard { chain c { type filter hook forward priority 0; tcp dport 80 counter; }; }');
    const isSeen = async (): Promise<boolean> => {
      await talk(held, 'again');
      return !/packets 0 /.test(String(await nft('list table ip guard')));
    };
    await eventually('the rule to count', async () => (await isSeen()) || undefined);
    expect(await offloaded(second)).to.equal(0);
    await nft('delete table ip guard');
    await eventually('the flow table', async () => {
      await talk(held, 'more');
      return (await offloaded(second)) === 1 || undefined;
    });
  });
});
