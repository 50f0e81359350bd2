import { expect } from 'chai';
import type { NodeId, ServiceEndpoint } from '#libs/model';
import {
  findIpv6Conflict,
  findPortConflict,
  findSubnetConflict,
  gatewaysOf,
  planNetworkAllocation,
} from './index.js';
import { applied, emptyCluster, network, node, service, task, viewOf } from './testing/test-view.js';
import type { TestObjects } from './testing/test-view.js';

function allocated(objects: TestObjects): TestObjects {
  const next = applied(objects, planNetworkAllocation(viewOf(objects), 1000).changes);
  expect(planNetworkAllocation(viewOf(next), 2000).changes, 'a second pass has nothing to do').to.deep.equal(
    [],
  );
  return next;
}

function endpointOf(objects: TestObjects, name: string): ServiceEndpoint | undefined {
  return objects.services.find((entry) => entry.spec.Name === name)?.endpoint;
}

function ports(objects: TestObjects, name: string): string[] | undefined {
  return endpointOf(objects, name)?.ports.map(
    (port) => `${port.PublishedPort}:${port.TargetPort}/${port.Protocol}`,
  );
}

describe('planNetworkAllocation', () => {
  it('takes a new service to pending tasks in one pass: subnet, identifier, virtual IP, ports', () => {
    const web = service('web', { ports: [{ TargetPort: 80, PublishedPort: 8080 }] });
    const next = allocated({
      ...emptyCluster(),
      networks: [network('ingress')],
      services: [web],
      tasks: [task('t1', web)],
    });
    expect(next.networks[0]).to.include({ subnet: '10.255.0.0/16', vni: 4096 });
    const endpoint = endpointOf(next, 'web');
    expect(endpoint?.virtualIps).to.have.length(1);
    expect(endpoint?.virtualIps[0]?.address).to.match(/^10\.255\.0\.\d+$/);
    expect(ports(next, 'web')).to.deep.equal(['8080:80/tcp']);
    expect(next.tasks[0]?.status).to.deep.equal({
      state: 'pending',
      atMs: 1000,
      message: 'pending task scheduling',
    });
  });

  it("avoids other networks and the nodes' addresses", () => {
    const next = allocated({
      ...emptyCluster(['10.88.0.0/14'], 16),
      nodes: [node('n1', '10.89.0.2')],
      networks: [network('a'), network('b', {}, '10.88.128.0/24'), network('c'), network('ingress')],
    });
    expect(Object.fromEntries(next.networks.map((entry) => [entry.spec.Name, entry.subnet]))).to.deep.equal({
      a: '10.91.0.0/16',
      b: '10.88.128.0/24',
      c: '10.90.0.0/16',
      ingress: undefined,
    });
  });

  it("leaves the start of a pool to users, unless subnets have Docker's size", () => {
    const subnetsOf = (size: number) => {
      const networks = [network('ingress'), network('b'), network('named', {}, '10.0.9.0/24')];
      return allocated({ ...emptyCluster(['10.0.0.0/8'], size), networks }).networks.map(
        ({ subnet }) => subnet,
      );
    };
    expect(subnetsOf(16)).to.deep.equal(['10.254.0.0/16', '10.255.0.0/16', '10.0.9.0/24']);
    expect(subnetsOf(24)).to.deep.equal(['10.0.1.0/24', '10.0.0.0/24', '10.0.9.0/24']);
  });

  it('gives an IPv6 subnet to only one of two networks that request it concurrently', () => {
    const six = (name: string, Subnet: string) => ({
      ...network(name),
      spec: { ...network(name).spec, EnableIPv6: true, IPAM: { Config: [{ Subnet }] } },
    });
    const objects = { ...emptyCluster(), networks: [six('a', 'fd77::/64'), six('b', 'fd77::/48')] };
    const next = allocated(objects);
    expect(next.networks.map(({ subnet }) => subnet)).to.deep.equal(['10.255.0.0/16', undefined]);
    expect(findIpv6Conflict(next.networks[1]!, next.networks)).to.equal(
      'subnet fd77::/48 overlaps with a subnet of network a',
    );
  });

  it('reports why a network and its tasks must wait', () => {
    const app = service('app', { networks: ['mine'] });
    const lost = service('lost', { networks: ['nowhere'] });
    const both = service('both', { networks: ['host', 'other'] });
    const everywhere = service('everywhere', { networks: ['host'], ports: [{ TargetPort: 80 }] });
    const next = allocated({
      ...emptyCluster(),
      networks: [
        network('ingress'),
        network('mine', {}, '10.0.5.0/24'),
        network('other', { subnet: '10.0.0.0/16', vni: 4096 }),
      ],
      services: [app, lost, both, everywhere],
      tasks: [task('t1', app), task('t2', lost), task('t3', both), task('t4', everywhere)],
    });
    expect(next.tasks.map((entry) => [entry.status.state, entry.status.error])).to.deep.equal([
      ['new', 'subnet 10.0.5.0/24 overlaps with 10.0.0.0/16 of network other'],
      ['new', 'network nowhere not found'],
      ['new', 'the host network cannot be combined with other networks'],
      [
        'new',
        "a port's PublishMode must be 'host' on the host network, because the container listens directly on the node",
      ],
    ]);
    expect(endpointOf(next, 'app')).to.equal(undefined);
  });

  it('keeps addresses and dynamic ports when the spec changes, and frees those that it drops', () => {
    const web = service('web', { ports: [{ TargetPort: 80 }, { TargetPort: 53, Protocol: 'udp' }] });
    const first = allocated({
      ...emptyCluster(),
      networks: [network('ingress'), network('extra')],
      services: [web],
    });
    expect(ports(first, 'web')).to.deep.equal(['30000:80/tcp', '30001:53/udp']);
    const before = endpointOf(first, 'web');
    const moved = structuredClone(first);
    const spec = moved.services[0]?.spec;
    if (!spec) throw new Error('no service');
    spec.EndpointSpec = {
      Ports: [
        { TargetPort: 53, Protocol: 'udp' },
        { TargetPort: 443, PublishedPort: 8443 },
      ],
    };
    spec.TaskTemplate = { Networks: [{ Target: 'ingress' }, { Target: 'extra' }] };
    const second = allocated(moved);
    expect(ports(second, 'web')).to.deep.equal(['30001:53/udp', '8443:443/tcp']);
    expect(endpointOf(second, 'web')?.virtualIps[0]).to.deep.equal(before?.virtualIps[0]);
    expect(endpointOf(second, 'web')?.virtualIps).to.have.length(2);
    const third = allocated({
      ...second,
      services: [...second.services, service('x', { ports: [{ TargetPort: 1 }] })],
    });
    expect(ports(third, 'x')).to.deep.equal(['30000:1/tcp']);
  });

  it('skips node-local networks, and publishes ports through the ingress network', () => {
    const lan = network('lan', { spec: { Name: 'lan', Driver: 'macvlan' } });
    const quiet = service('quiet', { networks: ['lan', 'bridge'] });
    const open = service('open', { networks: ['lan'], ports: [{ TargetPort: 80, PublishedPort: 8080 }] });
    const next = allocated({
      ...emptyCluster(),
      networks: [network('ingress'), lan],
      services: [quiet, open],
      tasks: [task('t1', quiet)],
    });
    expect(next.networks[1]).to.not.have.property('subnet');
    expect(endpointOf(next, 'quiet')?.virtualIps).to.deep.equal([]);
    expect(endpointOf(next, 'open')?.virtualIps.map(({ networkId }) => networkId)).to.deep.equal([
      'net-ingress',
    ]);
    expect(next.tasks[0]?.status.state).to.equal('pending');
  });

  it('lets a service on the host network declare host-mode ports', () => {
    const exporter = service('exporter', {
      networks: ['host'],
      ports: [{ TargetPort: 9100, PublishedPort: 9100, PublishMode: 'host' }],
    });
    const objects = { ...emptyCluster(), networks: [network('ingress')], services: [exporter] };
    const next = allocated({ ...objects, tasks: [task('t1', exporter)] });
    expect(endpointOf(next, 'exporter')?.virtualIps).to.deep.equal([]);
    expect(ports(next, 'exporter')).to.deep.equal(['9100:9100/tcp']);
    expect(next.tasks[0]?.status.state).to.equal('pending');
  });

  it('blocks only the services that need an ingress network when there is none', () => {
    const plain = service('plain');
    const web = service('web', { ports: [{ TargetPort: 80, PublishedPort: 8080 }] });
    const objects = {
      ...emptyCluster(),
      services: [plain, web],
      tasks: [task('t1', plain), task('t2', web)],
    };
    const next = applied(objects, planNetworkAllocation(viewOf(objects), 1000).changes);
    expect(next.tasks.map(({ status }) => [status.state, status.error])).to.deep.equal([
      ['pending', undefined],
      ['new', 'the cluster has no ingress network'],
    ]);
  });

  it('gives dnsrr services no virtual IP', () => {
    const next = allocated({
      ...emptyCluster(),
      networks: [network('ingress')],
      services: [service('db', { mode: 'dnsrr' })],
    });
    expect(endpointOf(next, 'db')).to.deep.equal({ mode: 'dnsrr', virtualIps: [], ports: [] });
  });

  it('keeps the virtual IP of a service that changes to dnsrr, for the callers that know it', () => {
    const before = allocated({
      ...emptyCluster(),
      networks: [network('back')],
      services: [service('db', { networks: ['back'] })],
    });
    const endpoint = endpointOf(before, 'db')!;
    expect(endpoint.virtualIps).to.have.length(1);
    const changed = { ...service('db', { networks: ['back'], mode: 'dnsrr' }), endpoint };
    const after = allocated({
      ...before,
      services: [changed, service('new', { networks: ['back'], mode: 'dnsrr' })],
    });
    expect(endpointOf(after, 'db')).to.deep.equal({ ...endpoint, mode: 'dnsrr' });
    expect(endpointOf(after, 'new')!.virtualIps).to.deep.equal([]);
  });

  it('gives a service on the ingress network a virtual IP only when it publishes a port there', () => {
    const next = allocated({
      ...emptyCluster(),
      networks: [network('ingress')],
      services: [
        service('idle'),
        service('host', { ports: [{ TargetPort: 1, PublishMode: 'host' }] }),
        service('web', { ports: [{ TargetPort: 80 }] }),
      ],
    });
    const counts = ['idle', 'host', 'web'].map((name) => endpointOf(next, name)?.virtualIps.length);
    expect(counts).to.deep.equal([0, 0, 1]);
  });

  it('gives a contested port to the older claim', () => {
    const next = allocated({
      ...emptyCluster(),
      networks: [network('ingress')],
      services: [
        service('a', { ports: [{ TargetPort: 80, PublishedPort: 80 }] }),
        service('b', { ports: [{ TargetPort: 80, PublishedPort: 80 }] }),
      ],
    });
    expect(ports(next, 'a')).to.deep.equal(['80:80/tcp']);
    expect(endpointOf(next, 'b')).to.equal(undefined);
  });

  it('allocates unique virtual IPs beyond the first block', () => {
    const services = Array.from({ length: 600 }, (_, index) => service(`s${index}`, { networks: ['front'] }));
    const next = allocated({ ...emptyCluster(), networks: [network('front')], services });
    const given = new Set(next.services.map((entry) => entry.endpoint?.virtualIps[0]?.address));
    expect(given.size).to.equal(600);
    expect([...given].some((address) => address?.startsWith('10.255.255.'))).to.equal(true);
    expect(given.has('10.255.0.1'), 'the gateway').to.equal(false);
  });

  it('allocates virtual IPs beyond the first block when nodes own all other blocks', () => {
    const nodes = Array.from({ length: 255 }, (_, index) => node(`n${index}`));
    const blocks = Object.fromEntries(nodes.map(({ id }, index) => [id, [`10.0.${index + 1}.0/24`]]));
    const networks = [network('front', { subnet: '10.0.0.0/16', vni: 4096, blocks })];
    const services = Array.from({ length: 300 }, (_, index) => service(`s${index}`, { networks: ['front'] }));
    const next = allocated({ ...emptyCluster(), nodes, networks, services });
    expect(
      new Set(next.services.flatMap(({ endpoint }) => endpoint?.virtualIps[0]?.address ?? [])).size,
    ).to.equal(300);
  });

  it('finds a free virtual IP among 2,100 without querying each one', () => {
    const services = Array.from({ length: 2_100 }, (_, index) =>
      service(`s${index}`, { networks: ['front'] }),
    );
    const full = allocated({ ...emptyCluster(), networks: [network('front')], services });
    const view = viewOf({ ...full, services: [...full.services, service('last', { networks: ['front'] })] });
    const held = view.addressesHeld.bind(view);
    let questions = 0;
    view.addressesHeld = (...range) => {
      questions++;
      return held(...range);
    };
    expect(planNetworkAllocation(view, 0).changes).to.have.length(1);
    expect(questions).to.be.within(1, 50);
  });

  it('releases the blocks of nodes that left, unless one of their tasks may still run', () => {
    const web = service('web');
    const gone = 'gone' as NodeId;
    const busy = 'busy' as NodeId;
    const status = { state: 'running', atMs: 0, message: '' } as const;
    const next = allocated({
      ...emptyCluster(),
      nodes: [node('here')],
      services: [web],
      networks: [
        network('ingress', {
          subnet: '10.0.0.0/16',
          vni: 4096,
          blocks: { here: ['10.0.1.0/24'], [gone]: ['10.0.2.0/24'], [busy]: ['10.0.3.0/24'] } as Record<
            NodeId,
            string[]
          >,
        }),
      ],
      tasks: [task('t1', web, { nodeId: busy, status })],
    });
    expect(next.networks[0]?.blocks).to.deep.equal({ here: ['10.0.1.0/24'], busy: ['10.0.3.0/24'] });
  });
});

describe('findPortConflict', () => {
  const taken = service('taken', {
    ports: [
      { TargetPort: 80, PublishedPort: 8080 },
      { TargetPort: 81, PublishedPort: 8081, PublishMode: 'host' },
    ],
  });
  const view = viewOf({ ...emptyCluster(), services: [taken] });
  const cases: [string, Parameters<typeof service>[1], string | undefined][] = [
    ['another port', { ports: [{ TargetPort: 80, PublishedPort: 8082 }] }, undefined],
    ['another protocol', { ports: [{ TargetPort: 80, PublishedPort: 8080, Protocol: 'udp' }] }, undefined],
    [
      'an ingress port',
      { ports: [{ TargetPort: 80, PublishedPort: 8080 }] },
      "port '8080' is already in use by service 'taken' (svc-taken) as an ingress port",
    ],
    [
      'a host port where an ingress port is',
      { ports: [{ TargetPort: 80, PublishedPort: 8080, PublishMode: 'host' }] },
      "port '8080' is already in use by service 'taken' (svc-taken) as an ingress port",
    ],
    [
      'an ingress port where a host port is',
      { ports: [{ TargetPort: 80, PublishedPort: 8081 }] },
      "port '8081' is already in use by service 'taken' (svc-taken) as a host-published port",
    ],
    ['two host ports', { ports: [{ TargetPort: 80, PublishedPort: 8081, PublishMode: 'host' }] }, undefined],
    ['no number', { ports: [{ TargetPort: 80 }] }, undefined],
    [
      'itself twice',
      {
        ports: [
          { PublishedPort: 9, TargetPort: 1 },
          { PublishedPort: 9, TargetPort: 2 },
        ],
      },
      "EndpointSpec: duplicate published ports provided: '9/tcp'",
    ],
  ];
  for (const [name, rest, expected] of cases) {
    it(name, () => {
      expect(findPortConflict(view, { spec: service('new', rest).spec })).to.equal(expected);
    });
  }

  it('never reports a conflict of a service with itself', () => {
    expect(findPortConflict(view, taken)).to.equal(undefined);
  });
});

describe('an additional network', () => {
  it('gets no subnet if waiting networks will take the last ones', () => {
    const pools = emptyCluster(['10.0.0.0/15'], 16);
    const find = (networks: TestObjects['networks']): string | undefined =>
      findSubnetConflict(viewOf({ ...pools, networks }), network('new'));
    const one = network('a', { subnet: '10.0.0.0/16', vni: 4096 });
    expect(find([one])).to.equal(undefined);
    expect(find([one, network('waits')])).to.equal('no free /16 subnet is left in the address pools');
  });

  it("reserves a custom gateway, and allocates the default gateway's address", () => {
    const subnet = '10.9.0.0/29';
    const asked = network('small', { subnet, vni: 4096 }, subnet);
    asked.spec.IPAM!.Config![0]!.Gateway = '10.9.0.6';
    const services = ['a', 'b', 'c', 'd', 'e', 'f'].map((name) => service(name, { networks: ['small'] }));
    const next = applied(
      { ...emptyCluster(), networks: [asked], services },
      planNetworkAllocation(viewOf({ ...emptyCluster(), networks: [asked], services }), 0).changes,
    );
    const given = next.services.flatMap(
      ({ endpoint }) => endpoint?.virtualIps.map(({ address }) => address) ?? [],
    );
    expect(given.sort()).to.deep.equal(['10.9.0.1', '10.9.0.2', '10.9.0.3', '10.9.0.4', '10.9.0.5']);
  });

  it('shows a gateway for each of its subnets', () => {
    const asked = network('wide', {}, '10.9.0.0/24');
    asked.spec.EnableIPv6 = true;
    asked.spec.IPAM!.Config!.push(
      { Subnet: '10.8.0.0/24', Gateway: '10.8.0.9' },
      { Subnet: 'fd00:1::/64' },
      { Subnet: 'fd00:2::/64' },
    );
    expect(gatewaysOf({ ...asked, subnet: '10.9.0.0/24' })).to.deep.equal([
      { ipv4: '10.9.0.1', ipv6: 'fd00:1::1' },
      { ipv4: '10.8.0.9', ipv6: 'fd00:2::9' },
    ]);
  });
});

describe('findSubnetConflict', () => {
  const view = viewOf({
    ...emptyCluster(),
    nodes: [node('n1', '192.0.2.7')],
    networks: [network('a', { subnet: '10.0.0.0/16', vni: 4096 })],
  });
  const cases: [string, string | undefined][] = [
    ['10.1.0.0/16', undefined],
    ['10.0.9.0/24', 'subnet 10.0.9.0/24 overlaps with 10.0.0.0/16 of network a'],
    ['192.0.2.0/24', 'subnet 192.0.2.0/24 contains the address of a node'],
    ['10.1.0.0/33', 'invalid subnet 10.1.0.0/33: not an IPv4 CIDR'],
    ['10.1.0.0/31', 'invalid subnet 10.1.0.0/31: the prefix length must be /29 or shorter'],
  ];
  for (const [subnet, expected] of cases) {
    it(subnet, () => {
      expect(findSubnetConflict(view, network('new', {}, subnet))).to.equal(expected);
    });
  }
});
