import { expect } from 'chai';
import type { NodeId, Task } from '#libs/model';
import { contains, parseIpv4, parsePrefix } from '../ipv4.js';
import { allocateTaskAddresses, planNetworkAllocation } from './index.js';
import { applied, emptyCluster, network, service, task, viewOf } from './testing/test-view.js';
import type { TestObjects } from './testing/test-view.js';

const n1 = 'n1' as NodeId;
const n2 = 'n2' as NodeId;

function prepared(objects: TestObjects): TestObjects {
  return applied(objects, planNetworkAllocation(viewOf(objects), 0).changes);
}

/** Places tasks and returns the cluster as the scheduler's transaction would leave it. */
function placed(objects: TestObjects, placements: { task: Task; nodeId: NodeId }[]) {
  const result = allocateTaskAddresses(viewOf(objects), placements);
  const next = applied(objects, result.changes);
  for (const { task: subject, nodeId } of placements) {
    const networks = result.networks.get(subject.id);
    const row = next.tasks.find((entry) => entry.id === subject.id);
    if (row && networks)
      Object.assign(row, { nodeId, networks, status: { state: 'running', atMs: 0, message: '' } });
  }
  return { result, next };
}

function inside(prefix: string | undefined, address: string | undefined): boolean {
  const range = parsePrefix(prefix ?? '');
  return range !== undefined && contains(range, parseIpv4(address ?? '') ?? -1);
}

describe('allocateTaskAddresses', () => {
  it('gives each node a block of its own, once, and addresses inside it', () => {
    const web = service('web');
    const tasks = ['a', 'b', 'c'].map((name) => task(name, web));
    const world = prepared({ ...emptyCluster(), networks: [network('ingress')], services: [web], tasks });
    const [a, b, c] = tasks as [Task, Task, Task];
    const first = placed(world, [
      { task: a, nodeId: n1 },
      { task: b, nodeId: n2 },
    ]);
    const blocks = first.next.networks[0]?.blocks;
    expect(blocks).to.deep.equal({ n1: ['10.255.1.0/24'], n2: ['10.255.2.0/24'] });
    expect(first.result.changes[0]).to.include({ table: 'networks', ifVersion: 2 });
    expect(inside('10.255.1.0/24', first.result.networks.get(a.id)?.[0]?.address)).to.equal(true);
    expect(inside('10.255.2.0/24', first.result.networks.get(b.id)?.[0]?.address)).to.equal(true);
    const second = placed(first.next, [{ task: c, nodeId: n1 }]);
    expect(second.result.changes, 'the node has its block').to.deep.equal([]);
  });

  it('never allocates an address twice, and continues in a second block', () => {
    const web = service('web');
    const tasks = Array.from({ length: 400 }, (_, index) => task(`t${index}`, web));
    const world = prepared({ ...emptyCluster(), networks: [network('ingress')], services: [web], tasks });
    const { result, next } = placed(
      world,
      tasks.map((entry) => ({ task: entry, nodeId: n1 })),
    );
    const addresses = [...result.networks.values()].map((networks) => networks[0]?.address);
    expect(new Set(addresses).size).to.equal(400);
    expect(next.networks[0]?.blocks).to.deep.equal({ n1: ['10.255.1.0/24', '10.255.2.0/24'] });
    expect(addresses.some((address) => address?.endsWith('.0') || address?.endsWith('.255'))).to.equal(false);
  });

  it('allocates single addresses from a small subnet, and reports when it is full', () => {
    const web = service('web', { networks: ['tiny'] });
    const tasks = Array.from({ length: 5 }, (_, index) => task(`t${index}`, web));
    const world = prepared({
      ...emptyCluster(),
      networks: [network('ingress'), network('tiny', {}, '10.9.9.0/29')],
      services: [web],
      tasks,
    });
    const { result } = placed(
      world,
      tasks.map((entry, index) => ({ task: entry, nodeId: index % 2 ? n1 : n2 })),
    );
    expect(result.changes).to.deep.equal([]);
    // Eight addresses less network, broadcast, gateway and virtual IP.
    expect(result.networks.size).to.equal(4);
    expect([...result.failures.values()]).to.deep.equal(['network tiny has no free address']);
  });

  it('reuses an address only after its task has ended', () => {
    const web = service('web', { networks: ['tiny'] });
    const [a, b] = [task('a', web), task('b', web)];
    const used = ['10.9.9.2', '10.9.9.3', '10.9.9.4', '10.9.9.5', '10.9.9.6'];
    const world: TestObjects = {
      ...emptyCluster(),
      networks: [network('ingress'), network('tiny', { subnet: '10.9.9.0/29', vni: 5000 })],
      services: [web],
      tasks: [a, b],
    };
    const others = used.map((address, index) =>
      task(`other${index}`, web, {
        nodeId: n1,
        networks: [{ networkId: 'net-tiny' as never, address }],
        status: { state: index === 3 ? 'failed' : 'running', atMs: 0, message: '' },
      }),
    );
    const result = allocateTaskAddresses(viewOf({ ...world, tasks: [a, b, ...others] }), [
      { task: a, nodeId: n1 },
      { task: b, nodeId: n1 },
    ]);
    expect(result.networks.get(a.id)).to.deep.equal([{ networkId: 'net-tiny', address: '10.9.9.5' }]);
    expect(result.failures.get(b.id)).to.equal('network tiny has no free address');
  });

  it('gives a task all its addresses or none', () => {
    const web = service('web', { networks: ['front', 'full'] });
    const subject = task('a', web);
    const holder = task('holder', web, {
      nodeId: n2,
      networks: [{ networkId: 'net-full' as never, address: '10.2.0.2' }],
      status: { state: 'running', atMs: 0, message: '' },
    });
    const world: TestObjects = {
      ...emptyCluster(),
      networks: [
        network('front', { subnet: '10.1.0.0/24', vni: 4096 }),
        network('full', { subnet: '10.2.0.0/30', vni: 4097 }),
      ],
      services: [web],
      tasks: [subject, holder],
    };
    const result = allocateTaskAddresses(viewOf(world), [{ task: subject, nodeId: n1 }]);
    expect(result.networks.size).to.equal(0);
    expect(result.failures.get(subject.id)).to.equal('network full has no free address');
    expect(result.changes).to.deep.equal([]);
  });

  it('allocates single addresses if other nodes own all blocks', () => {
    const web = service('web', { networks: ['large'] });
    const subject = task('a', web);
    const world: TestObjects = {
      ...emptyCluster(),
      networks: [network('large', { subnet: '10.2.0.0/20', vni: 4097, blocks: fullBlocks() })],
      services: [web],
      tasks: [subject],
    };
    const result = allocateTaskAddresses(viewOf(world), [{ task: subject, nodeId: n1 }]);
    expect(result.networks.get(subject.id)?.[0]?.address).to.match(/^10\.2\.\d+\.\d+$/);
    expect([result.failures.size, result.changes]).to.deep.equal([0, []]);
  });

  it("allocates from each subnet's range in turn", () => {
    const Config = [
      { Subnet: '10.9.0.0/24', IPRange: '10.9.0.16/30', AuxiliaryAddresses: { printer: '10.9.0.17' } },
      { Subnet: '10.8.0.0/16', IPRange: '10.8.128.0/17', Gateway: '10.8.0.254' },
    ];
    const spec = { Name: 'net', Driver: 'overlay', IPAM: { Config } };
    const web = service('web', { networks: ['net'] });
    const tasks = ['a', 'b', 'c', 'd'].map((name) => task(name, web));
    const world = prepared({
      ...emptyCluster(),
      networks: [network('net', { spec })],
      services: [web],
      tasks,
    });
    const { result, next } = placed(
      world,
      tasks.map((each) => ({ task: each, nodeId: n1 })),
    );
    const given = tasks.map(({ id }) => result.networks.get(id)?.[0]?.address);
    const virtual = next.services[0]?.endpoint?.virtualIps[0]?.address;
    expect([virtual, ...given.slice(0, 2)].sort()).to.deep.equal(['10.9.0.16', '10.9.0.18', '10.9.0.19']);
    expect(next.networks[0]?.blocks).to.deep.equal({ n1: ['10.8.128.128/25'] });
    for (const address of given.slice(2)) expect(inside('10.8.128.128/25', address), address).to.equal(true);
  });
});

/** Assigns all 255 blocks of a /20 to another node. */
function fullBlocks(): Record<NodeId, string[]> {
  const blocks: string[] = [];
  for (let base = 16; base < 4096; base += 16) blocks.push(`10.2.${base >> 8}.${base & 255}/28`);
  return { [n2]: blocks } as Record<NodeId, string[]>;
}
