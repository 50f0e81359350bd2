/** Tests who can reach the overlay's UDP port on a node, on a real kernel. */
import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import type { ContainerInterface, NetworkId, NodeId } from '#libs/model';
import type { NetworkProgram } from '../contract.js';
import { mustRun } from './command.js';
import { TestWorld, type TestNode } from './testing/test-world.js';

const networkId = 'net1' as NetworkId;
const addresses = ['192.0.2.1', '192.0.2.2'] as const;
/** An address of the second node that the cluster does not know. */
const secondAddress = '192.0.2.22';
const outsiderAddress = '192.0.2.9';
const overlayPort = 4789;
const openPort = 4790;

const programFor = (self: number): NetworkProgram => ({
  generation: 1,
  self: `n${self}` as NodeId,
  settings: { kind: 'settings', id: 'settings', dataPathPort: overlayPort, addressPools: ['10.0.0.0/8'] },
  networks: [
    {
      kind: 'network',
      id: networkId,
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
  peers: addresses.map((address, at) => ({
    kind: 'peer',
    id: `n${at + 1}` as NodeId,
    hostname: `n${at + 1}`,
    index: at + 1,
    address,
  })),
  balance: [],
});

describe("the overlay's port", function () {
  this.timeout(60_000);
  const world = new TestWorld();
  let nodes: TestNode[] = [];
  let outsider: string;
  let container: string;

  const inside = (namespace: string, args: string[], input?: string): Promise<string> =>
    mustRun('ip', ['netns', 'exec', namespace, ...args], input);

  /**
   * Returns how many datagrams to the overlay's port pass the filters of `to`. A datagram to an open port marks the
   * end. `first` is the destination of the datagram before it.
   */
  async function arriving(
    from: string,
    to: string,
    address: string,
    first = `${address}/${overlayPort}`,
  ): Promise<number> {
    const table = `table ip seen {
      chain input {
        type filter hook input priority 10
        udp dport ${overlayPort} counter
        udp dport ${openPort} counter
      }
    }\n`;
    await inside(to, ['nft', '-f', '-'], table);
    const sends = [first, `${address}/${openPort}`].map((place) => `echo hello > /dev/udp/${place}`);
    await inside(from, ['bash', '-c', sends.join('; ')]);
    const count = await eventually('the datagram to the open port', async () => {
      const listed = await inside(to, ['nft', 'list', 'table', 'ip', 'seen']);
      const [overlay, open] = [...listed.matchAll(/packets (\d+)/g)].map((match) => Number(match[1]));
      return open === 1 ? { overlay: overlay ?? Number.NaN } : undefined;
    });
    await inside(to, ['nft', 'delete', 'table', 'ip', 'seen']);
    return count.overlay;
  }

  before(async () => {
    outsider = await world.machine('outsider', outsiderAddress);
    nodes = await Promise.all(
      addresses.map((address, at) =>
        world.node(`n${at + 1}`, {
          tag: `guard${at}`,
          stateDir: `${world.stateDir}/${at}`,
          linkLocalGateway: '169.254.78.1',
          markBase: 0x0e000000,
          address,
          dnsUpstreams: [],
        }),
      ),
    );
    for (const [at, node] of nodes.entries()) await node.send({ verb: 'apply', program: programFor(at + 1) });
    await inside(nodes[1]!.namespace, ['ip', 'addr', 'add', `${secondAddress}/24`, 'dev', 'eth0']);
    const wanted = {
      verb: 'interfacesFor',
      containerId: 'c1',
      networks: [{ networkId, address: '10.77.1.5' }],
    };
    const [link] = (await nodes[0]!.send(wanted as never)) as ContainerInterface[];
    const running = await world.running('c1');
    await nodes[0]!.send({ verb: 'plug', pid: running.pid, link: link!, others: [] });
    container = running.namespace;
  });
  after(async () => {
    for (const node of nodes) await node.send({ verb: 'destroy' });
    await world.close();
  });

  it("is open to other nodes' overlays and closed to strangers", async () => {
    expect(await arriving(container, nodes[1]!.namespace, addresses[1], '10.77.2.5/9')).to.be.above(0);
    expect(await arriving(outsider, nodes[1]!.namespace, addresses[1])).to.equal(0);
  });

  it('is closed to containers, on every address of every node', async () => {
    expect({
      own: await arriving(container, nodes[0]!.namespace, addresses[0]),
      other: await arriving(container, nodes[1]!.namespace, addresses[1]),
      second: await arriving(container, nodes[1]!.namespace, secondAddress),
    }).to.deep.equal({ own: 0, other: 0, second: 0 });
  });

  it('is closed to containers that another program masquerades', async () => {
    const [node, guest] = [nodes[0]!.namespace, await world.namespace('guest')];
    const outer = `link add docker0 up type veth peer name eth0 netns ${guest}\naddr add 198.51.100.1/24 dev docker0\n`;
    const inner = 'link set eth0 up\naddr add 198.51.100.2/24 dev eth0\nroute add default via 198.51.100.1\n';
    await inside(node, ['ip', '-batch', '-'], outer);
    await inside(guest, ['ip', '-batch', '-'], inner);
    const table = `table ip docker {
      chain forward { type filter hook forward priority -10; iifname "docker0" meta mark set 1; }
      chain source { type nat hook postrouting priority 100; ip saddr 198.51.100.0/24 masquerade; }
    }\n`;
    await inside(node, ['nft', '-f', '-'], table);
    expect(await arriving(guest, nodes[1]!.namespace, addresses[1])).to.equal(0);
  });

  it('does not keep containers from the same port of other machines', async () => {
    expect(await arriving(container, outsider, outsiderAddress)).to.equal(1);
  });
});
