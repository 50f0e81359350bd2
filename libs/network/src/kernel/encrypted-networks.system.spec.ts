/**
 * Tests encrypted traffic between two nodes on a real kernel. Needs WireGuard, which the virtual machine's kernel has.
 */
import { expect } from 'chai';
import type { ContainerInterface, NetworkId, NetworkItem, NodeId, PeerItem } from '#libs/model';
import type { NetworkProgram } from '../contract.js';
import { mustRun, runCommand } from './command.js';
import { newLinkKey } from './encrypted-links.js';
import { TestWorld, type TestNode } from './testing/test-world.js';

const port = 2378;
/** The underlay's address families, and the overhead per packet without and with encryption. */
const underlays = [
  { family: 'IPv4', prefix: '192.0.2.', plainBytes: 50, encryptedBytes: 110 },
  { family: 'IPv6', prefix: '2001:db8::', plainBytes: 70, encryptedBytes: 150 },
] as const;
const optionsOf = (number: number, stateDir: string, prefix: string) => ({
  tag: `enc${number}`,
  linkLocalGateway: '169.254.79.1',
  markBase: 0x0a000000,
  address: `${prefix}${number}`,
  dnsUpstreams: [],
  stateDir: `${stateDir}/${number}`,
});

const networkOf = (vni: number, encrypted: boolean): NetworkItem => ({
  kind: 'network',
  id: `net${vni}` as NetworkId,
  name: `net${vni}`,
  subnet: `10.${vni}.0.0/16`,
  vni,
  internal: false,
  attachable: false,
  createdAtMs: 0,
  labels: {},
  blocks: { ['n1' as NodeId]: [`10.${vni}.1.0/24`], ['n2' as NodeId]: [`10.${vni}.2.0/24`] },
  ...(encrypted ? { encrypted: true } : {}),
});

for (const { family, prefix, plainBytes, encryptedBytes } of underlays)
  describe(`encrypted traffic over ${family} on the kernel`, function () {
    this.timeout(120_000);
    const world = new TestWorld();
    const nodes: TestNode[] = [];
    const containers: string[] = [];
    let peers: PeerItem[] = [];

    before(async function () {
      for (const number of [1, 2])
        nodes.push(await world.node(`n${number}`, optionsOf(number, world.stateDir, prefix)));
      const keys = await Promise.all(nodes.map((node) => node.send({ verb: 'linkKey' })));
      if (typeof keys[0] !== 'string') this.skip();
      peers = keys.map(
        (key, place): PeerItem => ({
          kind: 'peer',
          id: `n${place + 1}` as NodeId,
          hostname: `n${place + 1}`,
          index: 100 * place + 1,
          address: `${prefix}${place + 1}`,
          linkKey: key as string,
          linkPort: port,
        }),
      );
      for (const [place, node] of nodes.entries()) {
        await node.send({ verb: 'apply', program: programOf(place, 1) });
        const { namespace, pid } = await world.running(`c${place + 1}`);
        const networks = [70, 71].map((vni) => ({
          networkId: `net${vni}` as NetworkId,
          address: `10.${vni}.${place + 1}.5`,
        }));
        const links = (await node.send({
          verb: 'interfacesFor',
          containerId: namespace,
          networks,
        })) as ContainerInterface[];
        for (const [index, link] of links.entries())
          await node.send({ verb: 'plug', pid, link, others: links.slice(0, index) });
        containers.push(namespace);
      }
      const wire = `table inet wire { chain come { type filter hook prerouting priority -400; }; }
add rule inet wire come iifname "eth0" udp dport 4789 counter
add rule inet wire come iifname "eth0" udp dport ${port} counter`;
      await mustRun('ip', ['netns', 'exec', nodes[1]!.namespace, 'nft', '-f', '-'], `${wire}\n`);
    });
    after(() => world.close());

    const programOf = (place: number, generation: number, isAuto = false): NetworkProgram => ({
      generation,
      self: `n${place + 1}` as NodeId,
      settings: {
        kind: 'settings',
        id: 'settings',
        dataPathPort: 4789,
        addressPools: ['10.0.0.0/8'],
        ...(isAuto ? { encryptsPublicLinks: true } : {}),
      },
      networks: [networkOf(70, true), networkOf(71, false)],
      peers,
      balance: [],
    });

    /** Returns the numbers of unencrypted and encrypted packets that the second node has received. */
    async function seen(): Promise<[plain: number, encrypted: number]> {
      const words = ['netns', 'exec', nodes[1]!.namespace, 'nft', 'list', 'chain', 'inet', 'wire', 'come'];
      const [plain = 0, encrypted = 0] = [...(await mustRun('ip', words)).matchAll(/packets (\d+)/g)].map(
        ([, count]) => Number(count),
      );
      return [plain, encrypted];
    }

    const ping = async (address: string, bytes: number, from = 0): Promise<number> => {
      const words = `ping -c 3 -W 5 -s ${bytes} ${address}`.split(' ');
      return (await runCommand('ip', ['netns', 'exec', containers[from]!, 'busybox', ...words])).code;
    };

    it('carries full-size packets, all encrypted, and leaves other networks unencrypted', async () => {
      expect(await ping('10.70.2.5', 1500 - encryptedBytes - 28)).to.equal(0);
      const [plain, encrypted] = await seen();
      expect(plain).to.equal(0);
      expect(encrypted).to.be.greaterThan(2);
      expect(await ping('10.71.2.5', 1500 - plainBytes - 28)).to.equal(0);
      expect((await seen())[0]).to.be.greaterThan(2);
    });

    it('encrypts everything between public addresses, even for existing containers', async () => {
      for (const [place, node] of nodes.entries())
        await node.send({ verb: 'apply', program: programOf(place, 2, true) });
      const [plain, encrypted] = await seen();
      expect(await ping('10.71.2.5', 1500 - plainBytes - 28)).to.equal(0);
      expect((await seen())[0]).to.equal(plain);
      expect((await seen())[1]).to.be.greaterThan(encrypted + 2);
    });

    it('keeps the last known endpoint of a node behind a router when the cluster changes', async () => {
      const router = `table inet router {
  chain in { type filter hook input priority 0; udp dport ${port} ct state new drop; }
  chain out { type nat hook postrouting priority 100; udp sport ${port} masquerade to :40000; }
}`;
      const inside = ['netns', 'exec', nodes[1]!.namespace];
      await mustRun('ip', [...inside, 'nft', '-f', '-'], `${router}\n`);
      await runCommand('ip', [...inside, 'conntrack', '-D', '-p', 'udp']);
      expect(await ping('10.71.1.5', 100, 1)).to.equal(0);
      peers.push({
        ...peers[1]!,
        id: 'n3' as NodeId,
        index: 3,
        address: `${prefix}3`,
        linkKey: newLinkKey().publicKey,
      });
      await nodes[0]!.send({ verb: 'apply', program: programOf(0, 3, true) });
      expect(await ping('10.71.2.5', 100)).to.equal(0);
    });
  });
