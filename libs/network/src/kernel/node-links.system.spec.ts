/**
 * Tests traffic between agents and managers with only one UDP port open. The manager has a public address, and two
 * nodes are behind separate NAT routers. Needs WireGuard, which the virtual machine's kernel has.
 */
import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { mkdirSync, writeFileSync } from 'node:fs';
import type { NodeId, PeerItem } from '#libs/model';
import type { NetworkProgram, NodeNetworkOptions } from '../contract.js';
import { mustRun, runCommand } from './command.js';
import { TestWorld, type TestNode } from './testing/test-world.js';

const busybox = '/bin/busybox';
const [managerPort, linkPort] = [2377, 2378];
const places = [
  { address: '192.0.2.1', managerPort },
  { address: '192.168.2.2', site: '192.0.2.102' },
  { address: '192.168.3.2', site: '192.0.2.103' },
] as const;

const optionsOf = (place: number, stateDir: string): NodeNetworkOptions => ({
  tag: `lnk${place + 1}`,
  linkLocalGateway: '169.254.79.1',
  markBase: 0x0a000000,
  address: places[place]!.address,
  dnsUpstreams: [],
  stateDir: `${stateDir}/${place + 1}`,
});

/** Drops all new incoming traffic on eth0, except what matches `open`. */
const closedBut = (open: string): string => `table inet closed
delete table inet closed
table inet closed {
  chain in { type filter hook input priority 0; ct state established accept; iifname "eth0" ${open} accept; iifname "eth0" counter drop; }
}
`;

describe("links between nodes' own programs", function () {
  this.timeout(240_000);
  const world = new TestWorld();
  const nodes: TestNode[] = [];

  before(async function () {
    // The first node creates the LAN that the others join.
    nodes.push(await start(0), ...(await Promise.all([start(1), start(2)])));
    const keys = await Promise.all(nodes.map((node) => node.send({ verb: 'linkKey' })));
    if (typeof keys[0] !== 'string') this.skip();
    const peers = places.map(
      (place, index): PeerItem => ({
        kind: 'peer',
        id: idOf(index),
        hostname: idOf(index),
        index: index + 1,
        linkKey: keys[index] as string,
        linkPort,
        ...place,
      }),
    );
    for (const [place, node] of nodes.entries()) {
      await mustRun('ip', [...inside(place), 'nft', '-f', '-'], closedBut(`udp dport ${linkPort}`));
      await node.send({ verb: 'apply', program: programOf(place, peers) });
      await serve(place, linkPort, idOf(place));
    }
    await serve(0, managerPort, 'manager');
  });
  after(() => world.close());

  const idOf = (place: number): NodeId => `n${place + 1}` as NodeId;
  const inside = (place: number): string[] => ['netns', 'exec', nodes[place]!.namespace];

  /**
   * Starts a server that replies with its name and the caller's address. It uses busybox, because a larger program
   * would start too slowly on an emulated processor.
   */
  async function serve(place: number, port: number, name: string): Promise<void> {
    const folder = `${world.stateDir}/${name}`;
    mkdirSync(`${folder}/cgi-bin`, { recursive: true });
    writeFileSync(`${folder}/cgi-bin/who`, `#!${busybox} sh\necho; echo "${name} $REMOTE_ADDR"\n`, {
      mode: 0o755,
    });
    const { namespace } = nodes[place]!;
    world.background(namespace, [busybox, 'httpd', '-f', '-p', String(port), '-h', folder]);
    await eventually(`${name} to listen`, async () => (await ask(place, place, port)) || undefined);
  }

  async function ask(from: number, to: number, port = linkPort): Promise<string> {
    const words = [...inside(from), busybox, 'nc', '-w', '9', places[to]!.address, String(port)];
    const { stdout } = await runCommand('ip', words, 'GET /cgi-bin/who HTTP/1.0\r\n\r\n');
    const [answer = ''] = stdout.trim().split('\n').slice(-1);
    return answer.replace(/\[::ffff:(.*)\]/, '$1');
  }

  const programOf = (place: number, peers: PeerItem[]): NetworkProgram => ({
    generation: 1,
    self: idOf(place),
    settings: {
      kind: 'settings',
      id: 'settings',
      dataPathPort: 4789,
      addressPools: ['10.0.0.0/8'],
      encryptsPublicLinks: true,
      relay: idOf(0),
    },
    networks: [],
    peers,
    balance: [],
  });

  async function start(place: number): Promise<TestNode> {
    const options = optionsOf(place, world.stateDir);
    const { address, site } = { site: undefined, ...places[place]! };
    if (site === undefined) {
      const node = await world.node(`n${place + 1}`, options);
      // A default route, as every real machine has.
      await mustRun('ip', ['-n', node.namespace, 'route', 'add', 'default', 'via', '192.0.2.254']);
      return node;
    }
    const router = await world.machine(`r${place + 1}`, site);
    const home = await world.namespace(`n${place + 1}`);
    const gateway = address.replace(/2$/, '1');
    const wires = [
      `link add lan up type veth peer name eth0 netns ${home}`,
      `addr add ${gateway}/24 dev lan`,
    ];
    await mustRun('ip', ['-n', router, '-batch', '-'], `${wires.join('\n')}\n`);
    const own = [`addr add ${address}/24 dev eth0`, 'link set eth0 up', `route add default via ${gateway}`];
    await mustRun('ip', ['-n', home, '-batch', '-'], `${own.join('\n')}\n`);
    // Each outgoing flow gets a random source port, which cannot be guessed from outside.
    const rules = `table ip router {
  chain in { type filter hook forward priority 0; ct state established accept; iifname "eth0" drop; }
  chain out { type nat hook postrouting priority 100; oifname "eth0" masquerade random; }
}`;
    await mustRun('ip', ['netns', 'exec', router, 'nft', '-f', '-'], `${rules}\n`);
    await mustRun('ip', ['netns', 'exec', router, 'sysctl', '-qw', 'net.ipv4.ip_forward=1']);
    return world.restart(`n${place + 1}`, options);
  }

  it('need no open TCP port, whichever port the peer listens on', async () => {
    expect(await ask(1, 0)).to.equal('n1 192.168.2.2');
    expect(await ask(1, 0, managerPort)).to.equal('manager 192.168.2.2');
  });

  it('reach nodes behind a router, and connect two such nodes', async () => {
    expect(await ask(0, 1)).to.equal('n2 192.0.2.1');
    expect(await ask(1, 2)).to.equal('n3 192.168.2.2');
    expect(await ask(2, 1)).to.equal('n2 192.168.3.2');
  });

  it('fall back to the open port when they are broken', async () => {
    await mustRun('ip', [...inside(0), 'nft', '-f', '-'], closedBut(`tcp dport ${managerPort}`));
    await mustRun('ip', [...inside(0), 'ip', 'link', 'set', 'wlnk1', 'down']);
    expect(await ask(1, 0, managerPort)).to.equal('manager 192.0.2.102');
  });
});
