/**
 * A node takes over containers that have run since format 1. Their routes are in the main table, and the connections that
 * the node's own clients opened have no marks.
 */
import type { BalanceItem, ContainerInterface, NetworkId, NodeId, ServiceId, TaskId } from '#libs/model';
import { containerTable } from '#libs/model';
import { expect } from 'chai';
import type { NetworkProgram, NodeNetworkOptions } from '../contract.js';
import { mustRun } from './command.js';
import { TestWorld } from './testing/test-world.js';

const address = '192.0.2.1';
const network = 'front' as NetworkId;
const task = { taskId: 'web' as TaskId, slot: 1, networks: [{ networkId: network, address: '10.77.1.5' }] };
const node = 'node-a' as NodeId;

const balance: BalanceItem = {
  kind: 'balance',
  id: 'svcweb' as ServiceId,
  name: 'web',
  aliases: {} as Record<NetworkId, string[]>,
  endpoint: {
    mode: 'vip',
    virtualIps: [{ networkId: network, address: '10.77.0.20' }],
    ports: [{ Protocol: 'tcp', TargetPort: 80, PublishedPort: 8080, PublishMode: 'ingress' }],
  },
  endpoints: [{ ...task, nodeId: node }],
};

const programOf = (generation: number): NetworkProgram => ({
  generation,
  self: node,
  settings: { kind: 'settings', id: 'settings', dataPathPort: 4789, addressPools: ['10.0.0.0/8'] },
  networks: [
    {
      kind: 'network',
      id: network,
      name: 'front',
      subnet: '10.77.0.0/16',
      vni: 4096,
      internal: false,
      attachable: false,
      createdAtMs: 0,
      labels: {},
      blocks: { [node]: ['10.77.1.0/24'] },
    },
  ],
  peers: [{ kind: 'peer', id: node, hostname: 'a', index: 1, address }],
  balance: [balance],
});

describe('containers with routes in the main table', function () {
  this.timeout(30_000);
  const world = new TestWorld();
  after(() => world.close());

  it('stay reachable after an upgrade, even with reverse path filtering', async () => {
    const options: NodeNetworkOptions = {
      tag: 'was1',
      stateDir: `${world.stateDir}/a`,
      linkLocalGateway: '169.254.80.1',
      markBase: 0x0c000000,
      address,
      dnsUpstreams: [],
    };
    const before = await world.node('a', options);
    const client = await world.machine('client', '192.0.2.9');
    await before.send({ verb: 'apply', program: programOf(1) });
    const links = await before.send({ verb: 'interfacesFor', containerId: 'web', networks: task.networks });
    await world.serve(await world.container('web', before, links as ContainerInterface[]), 80, 'web');
    expect(await world.ask(client, address, 8080)).to.equal('web 192.0.2.9 hello');
    await before.end();

    const { hostName } = (links as ContainerInterface[])[0]!;
    const table = containerTable(options.markBase);
    await mustRun(
      'ip',
      ['-n', before.namespace, '-batch', '-'],
      `route add 10.77.1.5 dev ${hostName}\nroute flush table ${table}\n`,
    );
    const strict = `net.ipv4.conf.${hostName}.rp_filter=1`;
    await mustRun('ip', ['netns', 'exec', before.namespace, 'sysctl', '-qw', strict]);

    const after = await world.restart('a', options);
    await after.send({ verb: 'apply', program: programOf(2) });
    expect(await world.ask(client, address, 8080)).to.equal('web 192.0.2.9 hello');
    expect(await mustRun('ip', ['-n', before.namespace, 'route', 'show', 'dev', hostName])).to.equal('');
  });
});
