/** Tests containers and clients of two nodes that reach each other only over IPv6, on a real kernel. */
import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import type { ContainerInterface, NetworkId, NodeId, ServiceId, TaskId } from '#libs/model';
import type { NetworkProgram } from '../contract.js';
import { mustRun, runCommand } from './command.js';
import { portsProgram, TestWorld, type TestNode } from './testing/test-world.js';

const network = 'net1' as NetworkId;
const addresses = ['2001:db8::1', '2001:db8::2'];
/** The nodes' IPv4 addresses inside the overlay. */
const inner = ['169.254.208.1', '169.254.208.2'];
const vip = '10.77.0.20';
const task = { address: '10.77.2.5', ipv6: 'fd77::205' };

describe('nodes that reach each other by IPv6', function () {
  this.timeout(30_000);
  const world = new TestWorld();
  let nodes: TestNode[] = [];
  let client: string;
  let asker: string;

  const programFor = (self: number): NetworkProgram => ({
    generation: 1,
    self: `n${self}` as NodeId,
    settings: { kind: 'settings', id: 'settings', dataPathPort: 4789, addressPools: ['10.0.0.0/8'] },
    networks: [
      {
        kind: 'network',
        id: network,
        name: 'front',
        subnet: '10.77.0.0/16',
        ipv6Subnet: 'fd77::/64',
        vni: 4096,
        internal: false,
        attachable: false,
        createdAtMs: 0,
        labels: {},
        blocks: { ['n1' as NodeId]: ['10.77.1.0/24'], ['n2' as NodeId]: ['10.77.2.0/24'] },
      },
    ],
    peers: addresses.map((address, place) => ({
      kind: 'peer',
      id: `n${place + 1}` as NodeId,
      hostname: `n${place + 1}`,
      index: place + 1,
      address,
      ipv4Address: `192.0.2.${place + 1}`,
    })),
    balance: [
      {
        kind: 'balance',
        id: 'web' as ServiceId,
        name: 'web',
        aliases: {},
        endpoint: {
          mode: 'vip',
          virtualIps: [{ networkId: network, address: vip }],
          ports: [{ Protocol: 'tcp', TargetPort: 80, PublishedPort: 8080, PublishMode: 'ingress' }],
        },
        endpoints: [
          {
            taskId: 'web1' as TaskId,
            nodeId: 'n2' as NodeId,
            slot: 1,
            networks: [{ networkId: network, address: task.address }],
          },
        ],
      },
    ],
  });

  const container = async (short: string, node: TestNode, address: string): Promise<string> => {
    const { namespace, pid } = await world.running(short);
    const wanted = { verb: 'interfacesFor', containerId: short, networks: [{ networkId: network, address }] };
    const [link] = (await node.send(wanted as never)) as ContainerInterface[];
    await node.send({ verb: 'plug', pid, link: link!, others: [] });
    return namespace;
  };

  before(async () => {
    client = await world.machine('client', '2001:db8::9');
    await mustRun('ip', ['-n', client, 'addr', 'add', '192.0.2.9/24', 'dev', 'eth0']);
    nodes = await Promise.all(
      addresses.map((address, place) =>
        world.node(`n${place + 1}`, {
          tag: `six${place}`,
          stateDir: `${world.stateDir}/${place}`,
          linkLocalGateway: '169.254.78.1',
          markBase: 0x0e000000,
          address,
          dnsUpstreams: [],
          ports: { binaryPath: portsProgram, socketPath: `${world.stateDir}/${place}.sock` },
        }),
      ),
    );
    for (const [place, node] of nodes.entries())
      await node.send({ verb: 'apply', program: programFor(place + 1) });
    asker = await container('asker', nodes[0]!, '10.77.1.5');
    await world.serve(await container('web1', nodes[1]!, task.address), 80, 'web1', '::');
  });
  after(async () => {
    for (const node of nodes) await node.send({ verb: 'destroy' });
    await world.close();
  });

  it('carries both families between containers, with full packets', async () => {
    expect(await world.ask(asker, task.address, 80)).to.equal('web1 ::ffff:10.77.1.5 hello');
    expect(await world.ask(asker, vip, 80)).to.equal('web1 ::ffff:10.77.1.5 hello');
    expect(await world.ask(asker, task.ipv6, 80)).to.equal('web1 fd77::105 hello');
    // Ethernet's 1500 bytes without 70 for IPv6, UDP, VXLAN and the inner Ethernet.
    expect(await mustRun('ip', ['-n', asker, 'link', 'show', 'eth0'])).to.include(' mtu 1430 ');
    const nc = ['/bin/busybox', 'nc', '-w', '3', task.address, '80'];
    const { stdout } = await runCommand('ip', ['netns', 'exec', asker, ...nc], `${'x'.repeat(20_000)}\n`);
    expect(stdout.match(/x/g)).to.have.length(20_000);
  });

  it('publishes ports on nodes without the task, for clients of both families and for the node itself', async () => {
    expect(await world.ask(client, addresses[0]!, 8080)).to.equal(`web1 ::ffff:${inner[0]} hello`);
    expect(await world.ask(nodes[0]!.namespace, '127.0.0.1', 8080)).to.equal(`web1 ::ffff:${inner[0]} hello`);
    for (const [place, { namespace }] of nodes.entries())
      await mustRun('ip', ['-n', namespace, 'addr', 'add', `192.0.2.${place + 1}/24`, 'dev', 'eth0']);
    expect(await world.ask(client, '192.0.2.1', 8080)).to.equal('web1 ::ffff:192.0.2.9 hello');
    // The node that runs the task connects through the other node's published port.
    expect(await world.ask(nodes[1]!.namespace, '192.0.2.1', 8080)).to.equal(`web1 ::ffff:${inner[0]} hello`);
  });

  it('drops overlay packets from non-members', async () => {
    const stranger = `
      const socket = require('node:dgram').createSocket('udp6');
      socket.send(Buffer.alloc(64), 4789, '${addresses[0]}', () => socket.close());`;
    const drops = async (): Promise<string> => {
      const list = ['nft', 'list', 'chain', 'ip6', 'enxame_six0-underlay', 'seen'];
      return (await mustRun('ip', ['netns', 'exec', nodes[0]!.namespace, ...list])).replace(/\s+/g, ' ');
    };
    const count = `add chain ip6 enxame_six0-underlay seen { type filter hook input priority 10; }
add rule ip6 enxame_six0-underlay seen udp dport 4789 ip6 saddr 2001:db8::9 counter
add rule ip6 enxame_six0-underlay seen udp dport 4789 ip6 saddr ${addresses[1]} counter`;
    await mustRun('ip', ['netns', 'exec', nodes[0]!.namespace, 'nft', '-f', '-'], `${count}\n`);
    await runCommand('ip', ['netns', 'exec', client, process.execPath, '-e', stranger]);
    expect(await world.ask(asker, task.address, 80)).to.match(/^web1/);
    expect(await drops()).to.match(/::9 counter packets 0 .*::2 counter packets [1-9]/);
  });

  it('drops overlay packets from containers', async () => {
    const inNode = (args: string[], input?: string): Promise<string> =>
      mustRun('ip', ['netns', 'exec', nodes[1]!.namespace, ...args], input);
    // 8 bytes of UDP and 6 of text: no packet of the overlay is that short.
    const count = `add table ip6 seen
add chain ip6 seen input { type filter hook input priority 10; }
add rule ip6 seen input udp dport 4789 udp length 14 counter
add rule ip6 seen input udp dport 4790 counter\n`;
    await inNode(['nft', '-f', '-'], count);
    const send = [4789, 4790].map((port) => `echo hello > /dev/udp/${addresses[1]}/${port}`).join('; ');
    await mustRun('ip', ['netns', 'exec', asker, 'bash', '-c', send]);
    const seen = await eventually('the datagram to the open port', async () => {
      const listed = await inNode(['nft', 'list', 'table', 'ip6', 'seen']);
      return listed.includes('4790 counter packets 1') ? listed : undefined;
    });
    expect(seen).to.include('14 counter packets 0');
  });
});
