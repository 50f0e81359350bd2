/** A node at 192.168.88.10, whose name server and clients are in 10/8 behind its router, where overlays are too. */
import { eventually } from '#libs/concurrency/testing';
import type { NetworkItem } from '#libs/model';
import { expect } from 'chai';
import type { NetworkProgram } from '../contract.js';
import { mustRun } from './command.js';
import { TestWorld, type TestNode } from './testing/test-world.js';

const [own, router] = ['192.168.88.10', '192.168.88.1'];
const far = {
  nameServer: '10.5.0.53',
  peer: '10.6.0.2',
  client: '10.7.0.9',
  target: '10.8.0.7',
  proxy: '10.9.0.7',
  registry: '10.10.0.7',
};
const networks = [
  '10.5.0.0/24',
  '10.6.0.0/24',
  '10.7.0.0/24',
  '10.8.0.0/24',
  '10.9.0.0/24',
  '10.10.0.0/24',
].map(
  (subnet, index) =>
    ({ id: `n${index}`, name: `app${index}`, subnet, vni: 4096 + index, blocks: {} }) as NetworkItem,
);
const program = {
  generation: 1,
  self: 'a',
  settings: { dataPathPort: 4789, addressPools: ['10.0.0.0/8'] },
  networks,
  peers: [own, far.peer].map((address, index) => ({
    id: 'ab'[index],
    hostname: 'ab'[index],
    index: index + 1,
    address,
  })),
  balance: [],
  outsideHosts: [{ host: far.target, what: 'the backup target' }],
} as unknown as NetworkProgram;

describe('an overlay with addresses that are also behind the router', function () {
  this.timeout(60_000);
  const world = new TestWorld();
  let node: TestNode;
  let site: string;

  before(async () => {
    site = await world.machine('site', router);
    for (const address of Object.values(far))
      await mustRun('ip', ['-n', site, 'addr', 'add', address, 'dev', 'lo']);
    await mustRun('ip', ['-n', site, 'route', 'add', own, 'dev', 'eth0', 'src', far.client]);
    await world.serve(site, 53, 'site');
    node = await world.node('a', {
      tag: 'used',
      stateDir: `${world.stateDir}/a`,
      linkLocalGateway: '169.254.88.1',
      markBase: 0x0d000000,
      address: own,
      dnsUpstreams: [far.nameServer],
      outsideHosts: [{ host: far.proxy, what: 'the proxy' }],
    });
    await mustRun('ip', ['-n', node.namespace, 'route', 'add', 'default', 'via', router]);
    await node.send({ verb: 'apply', program });
  });
  after(() => world.close());

  it('does not cut the node off from its name server, the other nodes or the servers in its settings', async () => {
    for (const address of [far.nameServer, far.peer, far.target, far.proxy])
      expect(await world.ask(node.namespace, address, 53), address).to.equal(`site ${own} hello`);
  });

  it("lets any client reach the node's programs, and those reach the containers", async () => {
    await world.serve(node.namespace, 22, 'node');
    expect(await world.ask(site, own, 22)).to.equal(`node ${far.client} hello`);
    expect(await mustRun('ip', ['-n', node.namespace, 'route', 'get', '10.7.0.5'])).to.include('dev xused-');
  });

  it("stops capturing a registry's address before the node connects to it", async () => {
    expect(await mustRun('ip', ['-n', node.namespace, 'route', 'get', far.registry])).to.include(
      'dev xused-',
    );
    await node.send({ verb: 'keepReachable', host: far.registry });
    await eventually(
      'an answer',
      30_000,
      async () => (await world.ask(node.namespace, far.registry, 53)) === `site ${own} hello`,
    );
  });

  it('is reported', async () => {
    const warnings = (await node.send({ verb: 'subnetWarnings' })) as string[];
    expect(warnings.map((text) => text.split('. ')[0])).to.deep.equal([
      'WARNING: The subnet 10.5.0.0/24 of network app0 contains 10.5.0.53, the address of a name server',
      'WARNING: The subnet 10.6.0.0/24 of network app1 contains 10.6.0.2, the address of node b',
      'WARNING: The subnet 10.8.0.0/24 of network app3 contains 10.8.0.7, the address of the backup target',
      'WARNING: The subnet 10.9.0.0/24 of network app4 contains 10.9.0.7, the address of the proxy',
      'WARNING: The subnet 10.10.0.0/24 of network app5 contains 10.10.0.7, the address of a registry',
    ]);
  });
});
