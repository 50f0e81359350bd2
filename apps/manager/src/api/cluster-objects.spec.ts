import type { Change, NetworkId, ServiceId, TaskState } from '#libs/model';
import type { PlainObjects } from '#libs/store';
import { expect } from 'chai';
import { EventPublisher } from '../problems/events/event-publisher.js';
import { presentNetwork } from '../objects/networks/network.presenter.js';
import {
  managerId,
  openTestApi,
  smallCluster,
  testTimeMs,
  workerId,
  type TestApi,
} from './testing/test-api.js';

const serviceId = 'svc'.padEnd(25, '0') as ServiceId;
const ingressId = 'ingress'.padEnd(25, '0');
const containerId = 'c'.repeat(64);

const template = { ContainerSpec: { Image: 'demo:1' } };

function service(): Change[] {
  return [
    {
      op: 'put',
      table: 'services',
      object: {
        id: serviceId,
        spec: { Name: 'web', TaskTemplate: template, Labels: { stack: 'st' } },
        revisionId: 'r2' as never,
      },
    },
    ...['r1', 'r2'].map(
      (id): Change => ({
        op: 'put',
        table: 'revisions',
        object: {
          id: id as never,
          serviceId,
          serviceName: 'web',
          serviceLabels: { stack: 'st' },
          taskTemplate: id === 'r2' ? template : { ContainerSpec: { Image: 'demo:0' } },
        },
      }),
    ),
  ];
}

function task(id: string, slot: number, revisionId: string, state: TaskState): Change {
  return {
    op: 'put',
    table: 'tasks',
    object: {
      id: id as never,
      serviceId,
      revisionId: revisionId as never,
      slot,
      nodeId: slot === 1 ? managerId : workerId,
      networks: [{ networkId: ingressId as never, address: '10.0.3.4' }],
      desiredState: state === 'running' ? 'running' : 'shutdown',
      cause: 'create',
      status: {
        state,
        atMs: testTimeMs,
        message: 'started',
        container: { id: `${id}${containerId}`.slice(0, 64) as never, pid: 42 },
      },
    },
  };
}

describe('cluster objects of the API', () => {
  let api: TestApi;
  let cluster: PlainObjects;

  before(async () => {
    cluster = await smallCluster();
    api = await openTestApi(cluster);
  });
  beforeEach(async () => {
    api.store.reset(cluster);
    await api.store.propose([
      {
        op: 'patch',
        table: 'networks',
        id: ingressId as never,
        fields: { subnet: '10.0.0.0/16', vni: 4096 },
      },
      ...service(),
      task('ta', 1, 'r2', 'running'),
      task('tb', 2, 'r1', 'failed'),
    ]);
  });
  after(() => api.close());

  it('shows a task as Docker does', async () => {
    const { body } = await api.call('GET', '/tasks/ta');
    expect(body).to.deep.include({
      ID: 'ta',
      Labels: {},
      Spec: {
        ...template,
        ContainerSpec: { Image: 'demo:1', Isolation: 'default' },
        ForceUpdate: 0,
        Runtime: 'container',
      },
      ServiceID: serviceId,
      Slot: 1,
      NodeID: managerId,
      DesiredState: 'running',
      Status: {
        Timestamp: '2026-03-01T12:00:00.25Z',
        State: 'running',
        Message: 'started',
        ContainerStatus: { ContainerID: `ta${containerId}`.slice(0, 64), PID: 42, ExitCode: 0 },
        PortStatus: {},
      },
    });
    expect(body).to.have.nested.property('NetworksAttachments[0].Addresses[0]', '10.0.3.4/16');
    expect(body).to.have.nested.property('NetworksAttachments[0].Network.Spec.Name', 'ingress');
    expect((await api.call('GET', '/tasks/web.1.ta')).body).to.deep.equal(body);
    expect((await api.call('GET', '/tasks/web.2.ta')).status).to.equal(404);
  });

  const taskFilters: [unknown, string[]][] = [
    [{}, ['ta', 'tb']],
    [{ '_up-to-date': { true: true }, service: { [serviceId]: true } }, ['ta']],
    [{ service: ['web'] }, ['ta', 'tb']],
    [{ service: [serviceId.slice(0, 5)] }, ['ta', 'tb']],
    [{ node: ['self'] }, ['ta']],
    [{ node: ['node-2'] }, ['tb']],
    [{ node: [workerId] }, ['tb']],
    [{ node: ['self', workerId] }, ['ta', 'tb']],
    [{ 'desired-state': ['running'] }, ['ta']],
    [{ 'desired-state': ['shutdown'] }, ['tb']],
    [{ name: ['web.2'] }, ['tb']],
    [{ id: ['ta'] }, ['ta']],
    [{ label: ['stack=st'] }, ['ta', 'tb']],
    [{ label: ['stack=other'] }, []],
  ];
  for (const [filters, expected] of taskFilters) {
    it(`lists tasks by ${JSON.stringify(filters)}`, async () => {
      const { body } = await api.call('GET', `/tasks?filters=${encodeURIComponent(JSON.stringify(filters))}`);
      expect((body as { ID: string }[]).map(({ ID }) => ID)).to.deep.equal(expected);
    });
  }

  it('treats a task as up to date after an update that changes nothing in its container', async () => {
    const service = (): unknown => api.store.view().services.get(serviceId);
    const spec = {
      Name: 'web',
      TaskTemplate: { ...template, Resources: {} },
      Mode: { Replicated: { Replicas: 3 } },
    };
    const { version } = service() as { version: number };
    expect((await api.call('POST', `/services/web/update?version=${version}`, spec)).status).to.equal(200);
    expect(service()).not.to.have.property('revisionId', 'r2');
    const { body } = await api.call('GET', `/tasks?filters={"_up-to-date":["true"],"service":["web"]}`);
    expect((body as { ID: string }[]).map(({ ID }) => ID)).to.deep.equal(['ta']);
  });

  for (const noun of ['service', 'node']) {
    it(`answers 404 for the tasks of a ${noun} that is not there`, async () => {
      const { status, body } = await api.call('GET', `/tasks?filters={"${noun}":["other"]}`);
      expect([status, body]).to.deep.equal([404, { message: `${noun} other not found` }]);
    });
  }

  it('refuses an unknown desired state', async () => {
    expect((await api.call('GET', '/tasks?filters={"desired-state":["runing"]}')).status).to.equal(400);
  });

  it('shows nodes, their role in the cluster and its root certificate', async () => {
    const { body } = await api.call('GET', '/nodes/self');
    expect(body).to.deep.include({
      ID: managerId,
      Spec: { Role: 'manager', Availability: 'active', Labels: {} },
      Status: { State: 'ready', Addr: '10.9.0.1' },
      ManagerStatus: { Leader: true, Reachability: 'reachable', Addr: '10.9.0.1:2377' },
    });
    expect(body).to.have.nested.property('Description.TLSInfo.TrustRoot').that.contains('BEGIN CERTIFICATE');
    const workers = await api.call('GET', '/nodes?filters={"role":["worker"]}');
    expect((workers.body as { ID: string }[]).map(({ ID }) => ID)).to.deep.equal([workerId]);
    expect((await api.call('GET', '/nodes/node-9')).status).to.equal(404);
  });

  it('drains a node, and rejects an invalid node spec', async () => {
    const node = () => api.store.view().nodes.get(workerId);
    const update = (body: unknown) =>
      api.call('POST', `/nodes/node-2/update?version=${node()?.version}`, body);
    expect((await update({ Role: 'worker', Availability: 'drain', Labels: { zone: 'a' } })).status).to.equal(
      200,
    );
    expect(node()?.spec).to.deep.equal({ Role: 'worker', Availability: 'drain', Labels: { zone: 'a' } });
    expect((await update({ Role: 'worker', Availability: 'gone' })).body)
      .to.have.property('message')
      .that.contains('invalid Availability');
    expect(
      (await api.call('POST', '/nodes/node-2/update?version=1', { Role: 'worker', Availability: 'active' }))
        .status,
    ).to.equal(500);
  });

  it('changes roles, but never demotes the last manager or breaks the quorum', async () => {
    const change = (name: string, Role: string) => {
      const [node] = [...api.store.view().nodes.all()].filter(
        ({ description }) => description.hostname === name,
      );
      const body = { Role, Availability: 'active' };
      return api.call('POST', `/nodes/${name}/update?version=${node?.version}`, body);
    };
    const words = async (name: string) => (await change(name, 'worker')).body as { message: string };
    expect((await words('node-1')).message).to.contain('attempting to demote the last manager of the swarm');
    expect((await change('node-2', 'manager')).status).to.equal(200);
    expect(api.store.view().nodes.get(workerId)?.spec.Role).to.equal('manager');
    await api.store.propose([
      {
        op: 'patch',
        table: 'nodes',
        id: workerId,
        fields: { manager: { raftId: 'r2', address: '10.9.0.2:2377', reachability: 'unreachable' } },
      },
    ]);
    expect((await words('node-1')).message).to.contain('would result in a loss of quorum');
    const seen = (await api.call('GET', '/nodes/node-2')).body;
    expect(seen).to.have.deep.property('ManagerStatus', {
      Reachability: 'unreachable',
      Addr: '10.9.0.2:2377',
    });
    expect((await change('node-2', 'worker')).status).to.equal(200);
  });

  it('removes only nodes that are down, unless forced', async () => {
    expect((await api.call('DELETE', '/nodes/node-2')).body)
      .to.have.property('message')
      .that.contains('is not down');
    expect((await api.call('DELETE', '/nodes/node-1?force=1')).body)
      .to.have.property('message')
      .that.contains('is a cluster manager');
    expect((await api.call('DELETE', '/nodes/node-2?force=1')).status).to.equal(200);
    expect(api.store.view().nodes.size).to.equal(1);
  });

  it('shows the cluster and rotates a token', async () => {
    const { body } = await api.call('GET', '/swarm');
    expect(body).to.deep.include({
      JoinTokens: { Worker: 'SWMTKN-1-w', Manager: 'SWMTKN-1-m' },
      SubnetSize: 16,
    });
    const version = api.store.view().cluster?.version;
    const answer = await api.call('POST', `/swarm/update?version=${version}&rotateWorkerToken=true`, {
      Name: 'default',
      Orchestration: { TaskHistoryRetentionLimit: 2 },
    });
    expect(answer.status).to.equal(200);
    expect(api.store.view().cluster?.joinTokens.worker).to.match(/^SWMTKN-1-[0-9a-z]{50}-[0-9a-z]{25}$/);
    expect(api.store.view().cluster?.joinTokens.manager).to.equal('SWMTKN-1-m');
    expect(api.store.view().cluster?.spec.Orchestration?.TaskHistoryRetentionLimit).to.equal(2);
  });

  it('keeps the cluster settings that an update omits', async () => {
    const update = (body: unknown) =>
      api.call('POST', `/swarm/update?version=${api.store.view().cluster?.version}`, body);
    const CAConfig = { NodeCertExpiry: 7_200_000_000_000 };
    await update({ Orchestration: { TaskHistoryRetentionLimit: 2 }, CAConfig });
    await update({ EncryptionConfig: { AutoLockManagers: true } });
    expect((await update({ Labels: { team: 'a' }, Dispatcher: { HeartbeatPeriod: 0 } })).status).to.equal(
      200,
    );
    const { spec, unlockKey } = api.store.view().cluster!;
    expect(spec).to.deep.include({
      Labels: { team: 'a' },
      Orchestration: { TaskHistoryRetentionLimit: 2 },
      EncryptionConfig: { AutoLockManagers: true },
    });
    expect(spec.CAConfig).to.deep.include(CAConfig);
    expect(unlockKey).to.match(/^SWMKEY/);
  });

  it('encrypts all traffic between nodes only if every node supports it', async () => {
    const ask = (DataPath: string) =>
      api.call('POST', `/swarm/update?version=${api.store.view().cluster?.version}`, {
        EncryptionConfig: { DataPath },
      });
    expect(await ask('on')).to.deep.include({ status: 501 });
    expect(await ask('perhaps')).to.deep.include({ status: 400 });
    expect(await ask('auto')).to.deep.include({ status: 200 });
    expect(api.store.view().cluster?.spec.EncryptionConfig).to.include({ DataPath: 'auto' });
  });

  it('stores networks, and rejects those that it cannot create', async () => {
    const make = (body: unknown) => api.call('POST', '/networks/create', body);
    const [bridge, mtu] = ['com.docker.network.bridge.', 'com.docker.network.driver.mtu'];
    const made = await make({
      Name: 'ov',
      Driver: 'overlay',
      Attachable: true,
      IPAM: { Config: [{ Subnet: '10.77.0.0/24' }], Options: { foo: 'bar' } },
    });
    expect(made.status).to.equal(201);
    expect((await api.call('GET', '/networks/ov')).body).to.deep.include({
      Name: 'ov',
      Scope: 'swarm',
      Driver: 'overlay',
      Attachable: true,
      IPAM: { Driver: 'default', Options: { foo: 'bar' }, Config: [{ Subnet: '10.77.0.0/24' }] },
    });
    expect((await api.call('GET', '/networks/ingress')).body).to.have.deep.nested.property('IPAM.Config', [
      { Subnet: '10.0.0.0/16', Gateway: '10.0.0.1' },
    ]);
    let sixes = -1;
    const ipv6 = (...subnets: string[]) => ({
      Name: `six${++sixes || ''}`,
      Driver: 'overlay',
      EnableIPv6: true,
      IPAM: { Config: subnets.map((Subnet) => ({ Subnet })) },
    });
    expect((await make(ipv6('10.78.0.0/24', 'fd00:77::/64'))).status).to.equal(201);
    expect((await api.call('GET', '/networks/six')).body).to.deep.include({
      EnableIPv6: true,
      IPAM: {
        Driver: 'default',
        Options: null,
        Config: [{ Subnet: '10.78.0.0/24' }, { Subnet: 'fd00:77::/64' }],
      },
    });
    const asked = [
      {
        Subnet: '10.81.0.0/24',
        IPRange: '10.81.0.128/25',
        Gateway: '10.81.0.9',
        AuxiliaryAddresses: { a: '10.81.0.7' },
      },
      { Subnet: '10.82.0.0/24' },
    ];
    expect((await make({ Name: 'wide', Driver: 'overlay', IPAM: { Config: asked } })).status).to.equal(201);
    const wide = (await api.call('GET', '/networks/wide')).body as { IPAM?: { Config?: unknown } };
    expect(wide.IPAM?.Config).to.deep.equal(asked);
    const Config = [{ Subnet: '10.83.0.0/24' }, { Subnet: 'fd00:0077:0::/64', Gateway: 'FD00:77::9' }];
    const allocated = presentNetwork({
      id: 'n' as NetworkId,
      spec: { Name: 'n', EnableIPv6: true, IPAM: { Config } },
      subnet: '10.83.0.0/24',
      blocks: {},
      version: 0,
      createdAtMs: 0,
      updatedAtMs: 0,
    });
    expect(allocated, 'as written').to.have.deep.nested.property('IPAM.Config', [
      { Subnet: '10.83.0.0/24', Gateway: '10.83.0.1' },
      Config[1],
    ]);
    const refused: [unknown, number, string][] = [
      [{ Name: 'ov', Driver: 'overlay' }, 409, 'already exists'],
      [{ Name: 'br', Driver: 'null' }, 501, 'the driver null'],
      [{ Name: 'in', Driver: 'overlay', Ingress: true }, 409, 'is already present'],
      [
        { Name: 'lan', Driver: 'macvlan', ConfigFrom: { Network: 'c' }, Options: { parent: 'eth0' } },
        403,
        'not supported if the network depends on a configuration network',
      ],
      [{ Name: 'a b', Driver: 'overlay' }, 400, 'invalid Name'],
      [ipv6('10.5.0.0/16', '10.5.9.0/24'), 400, 'overlaps with 10.5.0.0/16'],
      [ipv6('fd00:1::/64', 'fd00:1::/80'), 403, 'Pool overlaps with other one'],
      [ipv6('fd00:1::/124'), 400, 'as many addresses as the IPv4 subnet'],
      [ipv6('fd00:1::/120', '10.5.0.0/24', '10.6.0.0/24'), 400, 'as many addresses as the IPv4 subnets'],
      [ipv6('fd00:77::/48'), 400, 'overlaps with a subnet of network six'],
      [{ Name: 'enc', Driver: 'overlay', Options: { encrypted: '' } }, 501, 'encrypted'],
      [{ Name: 'icc', Driver: 'overlay', Options: { [`${bridge}enable_icc`]: 'false' } }, 501, 'enable_icc'],
      [{ Name: 'mtu', Driver: 'overlay', Options: { [mtu]: '12' } }, 400, 'from 68 to 65535'],
      [
        { Name: 'gw', Driver: 'overlay', IPAM: { Config: [{ Gateway: '10.5.0.1' }] } },
        400,
        'require "Subnet"',
      ],
      [
        { Name: 'gw', Driver: 'overlay', IPAM: { Config: [{ Subnet: '10.5.0.0/24', Gateway: '10.6.0.1' }] } },
        400,
        "invalid gateway 10.6.0.1: parent subnet 10.5.0.0/24 doesn't contain this address",
      ],
      [
        { Name: 'sub', Driver: 'overlay', IPAM: { Config: [{ Subnet: 'ten' }] } },
        400,
        'IPAM.Config[0].Subnet',
      ],
      [{ Name: 'over', Driver: 'overlay', IPAM: { Config: [{ Subnet: '10.0.9.0/24' }] } }, 400, 'overlaps'],
    ];
    for (const [body, status, message] of refused) {
      const answer = await make(body);
      expect(answer.body).to.have.property('message').that.contains(message);
      expect(answer.status).to.equal(status);
    }
    expect((await api.call('DELETE', '/networks/ov')).status).to.equal(204);
  });

  it('stores node-local networks', async () => {
    const lan = { Name: 'lan', Driver: 'macvlan', ConfigFrom: { Network: 'settings' }, Attachable: true };
    expect((await api.call('POST', '/networks/create', { ...lan, Scope: 'swarm' })).status).to.equal(201);
    const { body } = await api.call('GET', '/networks/lan');
    expect(body).to.deep.include({ ...lan, Scope: 'swarm' });
    expect((await api.call('DELETE', '/networks/lan')).status).to.equal(204);
  });

  it('allows a new ingress network once the first is removed', async () => {
    const EndpointSpec = { Ports: [{ TargetPort: 80 }] };
    const spec = { Name: 'door', TaskTemplate: { ContainerSpec: { Image: 'demo:1' } }, EndpointSpec };
    expect((await api.call('POST', '/services/create', spec)).status).to.equal(201);
    const used = await api.call('DELETE', '/networks/ingress');
    expect(used.body).to.have.property('message').that.contains('ingress network cannot be removed because');
    expect((await api.call('DELETE', '/services/door')).status).to.equal(200);
    expect((await api.call('DELETE', '/networks/ingress')).status).to.equal(204);
    const config = { Subnet: '10.66.0.0/16', Gateway: '10.66.0.2' };
    const body = { Name: 'entrance', Driver: 'overlay', Ingress: true, IPAM: { Config: [config] } };
    const refused = await api.call('POST', '/networks/create', { ...body, Attachable: true });
    expect(refused.body).to.have.property('message', 'ingress network cannot be attachable');
    expect((await api.call('POST', '/networks/create', body)).status).to.equal(201);
    expect((await api.call('GET', '/networks/entrance')).body).to.deep.include({ Ingress: true });
  });

  it("accepts a prefix of a network's ID only if it is unique", async () => {
    const made = ['ab1', 'ab2'].map((id) => ({ id, spec: { Name: `net-${id}` }, blocks: {} }));
    await api.store.propose(
      made.map((object) => ({ op: 'put', table: 'networks', object }) as unknown as Change),
    );
    for (const method of ['GET', 'DELETE']) {
      const answer = await api.call(method, '/networks/ab');
      expect(answer, method).to.deep.include({
        status: 400,
        body: { message: 'network ab is ambiguous (2 matches found)' },
      });
    }
    expect((await api.call('DELETE', '/networks/ab1')).status).to.equal(204);
    expect((await api.call('GET', '/networks/ab')).body).to.include({ Id: 'ab2' });
  });

  for (const [noun, path] of [
    ['secret', '/secrets'],
    ['config', '/configs'],
  ] as const) {
    it(`stores and shows a ${noun}, and allows updates only to its labels`, async () => {
      const data = Buffer.from('hush').toString('base64');
      const made = await api.call('POST', `${path}/create`, { Name: 'pass', Labels: { a: '1' }, Data: data });
      expect(made.status).to.equal(201);
      const { ID: id } = made.body as { ID: string };
      const shown = (await api.call('GET', `${path}/pass`)).body as {
        Spec: object;
        Version: { Index: number };
      };
      expect(shown.Spec).to.deep.equal({
        Name: 'pass',
        Labels: { a: '1' },
        ...(noun === 'config' ? { Data: data } : {}),
      });
      const found = async (filters: object): Promise<number> =>
        ((await api.call('GET', `${path}?filters=${encodeURIComponent(JSON.stringify(filters))}`)).body as [])
          .length;
      expect(await found({ name: ['pa'], label: ['a=1'] })).to.equal(1);
      expect(await found({ names: ['pa'] })).to.equal(0);
      const update = (version: number, spec: object) =>
        api.call('POST', `${path}/${id.slice(0, 24)}/update?version=${version}`, spec);
      const { Index: version } = shown.Version;
      expect((await update(version, { Name: 'pass', Labels: { b: '2' } })).status).to.equal(200);
      expect((await update(version, { Name: 'pass' })).body).to.have.property(
        'message',
        'rpc error: code = Unknown desc = update out of sequence',
      );
      const refused = await update(version + 1, { Name: 'pass', Data: 'eA==' });
      expect([refused.status, refused.body]).to.deep.equal([
        400,
        { message: 'rpc error: code = InvalidArgument desc = only updates to Labels are allowed' },
      ]);
      const twin = await api.call('POST', `${path}/create`, { Name: 'pass', Data: data });
      expect([twin.status, twin.body]).to.deep.equal([
        409,
        { message: `rpc error: code = AlreadyExists desc = ${noun} pass already exists` },
      ]);
      expect((await api.call('DELETE', `${path}/pass`)).status).to.equal(204);
      expect((await api.call('DELETE', `${path}/pass`)).body).to.deep.equal({
        message: `${noun} pass not found`,
      });
    });

    it(`refuses an invalid ${noun}`, async () => {
      const bytesMax = noun === 'secret' ? 500 * 1024 : 1000 * 1024;
      const size = `${noun} data must be larger than 0 and less than ${bytesMax} bytes`;
      const bad: [body: object, status: number, message: string][] = [
        [{ Name: '', Data: 'eA==' }, 400, 'name must be provided'],
        [{ Name: '-x', Data: 'eA==' }, 400, 'invalid name'],
        [{ Name: 'x'.repeat(65), Data: 'eA==' }, 400, 'invalid name'],
        [{ Name: 'x' }, 400, size],
        [{ Name: 'x', Data: Buffer.alloc(bytesMax + 1).toString('base64') }, 400, size],
        [{ Name: 'x', Data: '###' }, 400, 'must be base64'],
        [{ Name: 'x', Data: 'eA==', Templating: { Name: 'erb' } }, 400, 'invalid templating driver: erb'],
        [{ Name: 'x', Driver: { Name: 'vault' } }, 501, 'Driver'],
      ];
      for (const [body, status, message] of bad) {
        const answer = await api.call('POST', `${path}/create`, body);
        expect(answer.body).to.have.property('message').that.contains(message);
        expect(answer.status, message).to.equal(status);
      }
    });
  }

  it('answers unknown paths as Docker does', async () => {
    expect(await api.call('GET', '/nothing')).to.deep.equal({
      status: 404,
      body: { message: 'page not found' },
    });
  });

  it("streams the cluster's events", async () => {
    const publisher = new EventPublisher(api.store, api.telemetry);
    publisher.start();
    await api.call('POST', '/networks/create', { Name: 'ov', Driver: 'overlay' });
    publisher.stop();
    const seconds = Math.ceil(testTimeMs / 1000);
    const filters = encodeURIComponent('{"type":{"network":true}}');
    const { body } = await api.call('GET', `/events?since=1&until=${seconds}&filters=${filters}`);
    expect(body).to.deep.include({ Type: 'network', Action: 'create', scope: 'swarm' });
    expect(body).to.have.nested.property('Actor.Attributes.name', 'ov');
    expect((await api.call('GET', '/events?since=then')).status).to.equal(400);
  });

  it("gives the agent the cluster's info, without the join tokens", async () => {
    const { body } = await api.call('GET', '/_enxame/info');
    expect(body).to.deep.include({ nodes: 2, managers: 1 });
    expect(body).not.to.have.nested.property('cluster.JoinTokens');
  });
});
