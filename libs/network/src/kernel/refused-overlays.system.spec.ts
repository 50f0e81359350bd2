import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import type { ContainerInterface, NetworkId, NetworkItem, NodeId } from '#libs/model';
import type { NetworkProgram } from '../contract.js';
import { mustRun } from './command.js';
import { TestWorld, type TestNode } from './testing/test-world.js';

const self = 'node-a' as NodeId;
const address = '192.0.2.1';
const port = 4789;

function network(name: string, vni: number, subnet: string): NetworkItem {
  return {
    kind: 'network',
    id: `net-${name}` as NetworkId,
    name,
    subnet,
    vni,
    internal: false,
    blocks: {},
    attachable: false,
    createdAtMs: 0,
    labels: {},
  };
}

const program: NetworkProgram = {
  generation: 1,
  self,
  settings: { kind: 'settings', id: 'settings', dataPathPort: port, addressPools: ['10.0.0.0/8'] },
  networks: [network('taken', 4096, '10.77.0.0/24'), network('free', 4097, '10.78.0.0/24')],
  peers: [{ kind: 'peer', id: self, hostname: 'a', index: 1, address }],
  balance: [],
};

describe('overlay devices that the kernel refuses', function () {
  this.timeout(30_000);
  let world: TestWorld;
  let node: TestNode;

  beforeEach(async () => {
    world = new TestWorld();
    node = await world.node('a', {
      tag: 'test1',
      stateDir: `${world.stateDir}/a`,
      linkLocalGateway: '169.254.77.1',
      markBase: 0x0e000000,
      address,
      dnsUpstreams: [],
    });
  });
  afterEach(() => world.close());

  /** Returns a container's address on the network, or the error message. */
  const place = (id: string, wanted: string): Promise<string> =>
    node
      .send({
        verb: 'interfacesFor',
        containerId: 'c',
        networks: [{ networkId: id as NetworkId, address: wanted }],
      })
      .then(
        (links) => (links as ContainerInterface[])[0]?.address ?? '',
        (error: Error) => error.message,
      );
  const local = async (): Promise<string> => {
    const link = await node.send({ verb: 'localInterface', containerId: 'c', taken: [] });
    return (link as ContainerInterface).address;
  };

  it('do not affect other networks, and are created once the conflict is gone', async () => {
    const another = `another type vxlan id 4096 dstport ${port} local ${address} nolearning`;
    await mustRun('ip', ['-n', node.namespace, 'link', 'add', ...another.split(' ')]);
    await mustRun('ip', ['-n', node.namespace, 'link', 'set', 'another', 'up']);
    await node.send({ verb: 'apply', program });
    expect(await local()).to.match(/^\d+\./);
    expect(await place('net-free', '10.78.0.5')).to.equal('10.78.0.5');
    expect(await place('net-taken', '10.77.0.5')).to.match(
      /^network taken is not available on this node: UDP port 4789 .*--data-path-port$/,
    );

    await mustRun('ip', ['-n', node.namespace, 'link', 'del', 'another']);
    await eventually(
      'the network',
      async () => (await place('net-taken', '10.77.0.5')) === '10.77.0.5' || undefined,
    );
    const devices = await mustRun('ip', ['-n', node.namespace, '-br', 'link', 'show', 'type', 'vxlan', 'up']);
    expect(devices.trim().split('\n')).to.have.length(2);
  });

  it('yield their addresses to a node-local network until it is removed', async () => {
    const own = { id: 'own', subnet: '10.78.0.0/25', gateway: '10.78.0.1', internal: false };
    await node.send({ verb: 'applyLocal', program: { networks: [own], endpoints: [] } });
    await node.send({ verb: 'apply', program });
    expect(await place('net-taken', '10.77.0.5')).to.equal('10.77.0.5');
    expect(await place('net-free', '10.78.0.5')).to.match(
      /^network free is not available on this node: its subnet \S+ overlaps a local network/,
    );
    await node.send({ verb: 'applyLocal', program: { networks: [], endpoints: [] } });
    expect(await place('net-free', '10.78.0.5')).to.equal('10.78.0.5');
  });

  it('include all networks if another program has the port', async () => {
    const listener = `require('node:dgram').createSocket('udp4').bind(${port}, () => console.log('there'))`;
    const program4789 = world.background(node.namespace, [process.execPath, '-e', listener]);
    await new Promise((resolve) => program4789.stdout?.once('data', resolve));
    await node.send({ verb: 'apply', program });
    expect(await local()).to.match(/^\d+\./);
    expect(await place('net-free', '10.78.0.5')).to.contain('--data-path-port');
    program4789.kill();
    await eventually(
      'the network',
      async () => (await place('net-free', '10.78.0.5')) === '10.78.0.5' || undefined,
    );
  });
});
