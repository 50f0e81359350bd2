import type { Service, ServiceSpec } from '#libs/model';
import type { PlainObjects } from '#libs/store';
import { expect } from 'chai';
import { openTestApi, smallCluster, type TestApi } from '../../api/testing/test-api.js';

/** Body of `docker service create --name web --replicas 2 demo:1`. */
const web = {
  Name: 'web',
  Labels: {},
  TaskTemplate: {
    ContainerSpec: { Image: 'demo:1', Init: false, DNSConfig: {} },
    Resources: { Limits: {}, Reservations: {} },
    Placement: {},
    ForceUpdate: 0,
  },
  Mode: { Replicated: { Replicas: 2 } },
  EndpointSpec: { Mode: 'vip' as const },
} satisfies ServiceSpec;

type Sent = Record<string, unknown>;
const withContainer = (fields: Sent): Sent => ({
  ...web,
  TaskTemplate: { ...web.TaskTemplate, ContainerSpec: { ...web.TaskTemplate.ContainerSpec, ...fields } },
});
const withTask = (fields: Sent): Sent => ({ ...web, TaskTemplate: { ...web.TaskTemplate, ...fields } });
const withPorts = (...Ports: Sent[]): Sent => ({ ...web, EndpointSpec: { Mode: 'vip', Ports } });

describe('/services', () => {
  let api: TestApi;
  let cluster: PlainObjects;

  before(async () => {
    cluster = await smallCluster();
    api = await openTestApi(cluster);
  });
  beforeEach(() => {
    api.store.reset(cluster);
  });
  after(() => api.close());

  async function create(body: unknown = web): Promise<string> {
    const answer = await api.call('POST', '/services/create', body);
    expect(answer.status, JSON.stringify(answer.body)).to.equal(201);
    return (answer.body as { ID: string }).ID;
  }
  const stored = (id: string): Readonly<Service> => api.store.view().services.get(id) as Service;
  const version = (id: string): number => stored(id).version;
  const update = (id: string, body: unknown, query = ''): Promise<{ status: number; body: unknown }> =>
    api.call('POST', `/services/${id}/update?version=${version(id)}${query}`, body);

  it('stores the spec as sent with a revision of its template, and drops unknown fields', async () => {
    const id = await create({ ...web, Surprise: 1, TaskTemplate: { ...web.TaskTemplate, Odd: true } });
    const service = stored(id);
    expect(service.spec).to.deep.equal(web);
    expect(api.store.view().revisions.get(service.revisionId)).to.deep.include({
      serviceId: id,
      serviceName: 'web',
      taskTemplate: web.TaskTemplate,
    });
  });

  it('shows a service as Docker does', async () => {
    const id = await create();
    const { body } = await api.call('GET', '/services/web?insertDefaults=false');
    expect(body).to.deep.equal({
      ID: id,
      Version: { Index: 2 },
      CreatedAt: '2026-03-01T12:00:00.25Z',
      UpdatedAt: '2026-03-01T12:00:00.25Z',
      Spec: {
        ...web,
        TaskTemplate: {
          ...web.TaskTemplate,
          ContainerSpec: { ...web.TaskTemplate.ContainerSpec, Isolation: 'default' },
          Runtime: 'container',
        },
      },
      Endpoint: { Spec: { Mode: 'vip' } },
    });
    const list = await api.call('GET', '/services?status=true');
    expect((list.body as Record<string, unknown>[])[0]?.['ServiceStatus']).to.deep.equal({
      RunningTasks: 0,
      DesiredTasks: 2,
      CompletedTasks: 0,
    });
    const full = await api.call('GET', '/services/web?insertDefaults=true');
    expect(full.body).to.have.nested.property('Spec.UpdateConfig.Parallelism', 1);
    expect(full.body).to.have.nested.property('Spec.TaskTemplate.RestartPolicy.Condition', 'any');
  });

  it('shows the same defaults as Docker, and treats them as no change when they are sent back', async () => {
    const id = await create({
      TaskTemplate: { ContainerSpec: { Image: 'demo:1' }, RestartPolicy: { Delay: 5 } },
      UpdateConfig: { Delay: 1 },
      EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 8080 }] },
    });
    const { Spec } = (await api.call('GET', `/services/${id}`)).body as { Spec: ServiceSpec };
    expect(Spec.TaskTemplate).to.deep.include({ ForceUpdate: 0, Runtime: 'container' });
    expect(Spec.TaskTemplate.RestartPolicy).to.deep.equal({ Condition: 'any', Delay: 5, MaxAttempts: 0 });
    expect(Spec.UpdateConfig).to.deep.equal({
      Parallelism: 0,
      Delay: 1,
      FailureAction: 'pause',
      MaxFailureRatio: 0,
      Order: 'stop-first',
    });
    const port = { Protocol: 'tcp', TargetPort: 80, PublishedPort: 8080, PublishMode: 'ingress' };
    expect(Spec.EndpointSpec).to.deep.equal({ Mode: 'vip', Ports: [port] });
    const { revisionId } = stored(id);
    expect((await update(id, Spec)).status).to.equal(200);
    expect(stored(id).revisionId, 'nothing to roll out').to.equal(revisionId);
  });

  it("accepts a ForceUpdate counter beyond JavaScript's safe integer range", async () => {
    const id = await create(withTask({ ForceUpdate: 17_660_000_000_000_002 }));
    expect(stored(id).spec.TaskTemplate.ForceUpdate).to.be.greaterThan(Number.MAX_SAFE_INTEGER);
  });

  it('ignores an unsupported spread descriptor, as Swarm does', async () => {
    await create(withTask({ Placement: { Preferences: [{ Spread: { SpreadDescriptor: 'node.id' } }] } }));
  });

  it('filters lists by name, id, label and mode', async () => {
    const id = await create({ ...web, Labels: { tier: 'front' } });
    await create({ ...web, Name: 'agent', Mode: { Global: {} } });
    const names = async (filters: unknown): Promise<string[]> => {
      const { body } = await api.call(
        'GET',
        `/services?filters=${encodeURIComponent(JSON.stringify(filters))}`,
      );
      return (body as { Spec: { Name: string } }[]).map((service) => service.Spec.Name);
    };
    expect(await names({ name: { we: true } })).to.deep.equal(['web']);
    expect(await names({ id: [id] })).to.deep.equal(['web']);
    expect(await names({ label: ['tier=front'] })).to.deep.equal(['web']);
    expect(await names({ mode: ['global'] })).to.deep.equal(['agent']);
    expect((await api.call('GET', '/services?filters={"nam":["a"]}')).status).to.equal(400);
  });

  it('generates a name for a service that has none', async () => {
    const id = await create({ ...web, Name: '' });
    expect(stored(id).spec.Name).to.match(/^[a-z]+_[a-z]+$/);
  });

  it('rejects a second service with the same name with 409', async () => {
    await create();
    const answer = await api.call('POST', '/services/create', web);
    expect(answer.status).to.equal(409);
    expect(answer.body).to.have.property('message').that.contains('service web already exists');
  });

  it('keeps the previous spec on an update, and creates a revision only for a changed template', async () => {
    const id = await create();
    const first = stored(id).revisionId;
    expect((await update(id, { ...web, Mode: { Replicated: { Replicas: 5 } } })).status).to.equal(200);
    expect(stored(id)).to.deep.include({ revisionId: first, previousSpec: web });
    await update(id, withContainer({ Image: 'demo:2' }));
    expect(stored(id).revisionId).not.to.equal(first);
    expect(stored(id).previousRevisionId).to.equal(first);
  });

  it('keeps registry credentials for the nodes and shows them to nobody', async () => {
    const encode = (value: unknown): string => Buffer.from(JSON.stringify(value)).toString('base64url');
    const auth = { username: 'anna', password: 'opensesame' };
    const send = (path: string, body: unknown, header: string): ReturnType<TestApi['call']> =>
      api.call('POST', path, body, { 'x-registry-auth': header });
    const created = await send('/services/create', web, encode({ ...auth, serveraddress: 'r:5000' }));
    const { ID: id } = created.body as { ID: string };
    const revision = (): unknown => api.store.view().revisions.get(stored(id).revisionId)?.registryAuth;
    expect(revision()).to.deep.equal(auth);
    expect(JSON.stringify((await api.call('GET', `/services/${id}`)).body)).to.not.include('opensesame');

    await update(id, withContainer({ Image: 'demo:2' }));
    expect(revision(), 'kept by an update without').to.deep.equal(auth);
    const newer = { username: 'anna', password: 'changed' };
    const first = stored(id).revisionId;
    await send(
      `/services/${id}/update?version=${version(id)}`,
      withContainer({ Image: 'demo:2' }),
      encode(newer),
    );
    expect(stored(id).revisionId, 'new credentials alone change no task').to.equal(first);
    expect(revision()).to.deep.equal(newer);
    await update(id, withContainer({ Image: 'demo:3' }));
    await update(id, withContainer({ Image: 'demo:4' }), '&registryAuthFrom=previous-spec');
    expect(revision()).to.deep.equal(newer);

    const anonymous = await send('/services/create', { ...web, Name: 'free' }, 'e30=');
    expect(anonymous.body).to.have.property('Warnings', null);
    const rubbish = await send('/services/create', { ...web, Name: 'odd' }, '%%%');
    expect(rubbish.status, 'what cannot be read names nobody').to.equal(201);
  });

  it('accepts a constraint that no node can satisfy with a warning, so that the rest of its stack can start', async () => {
    const typo = withTask({ Placement: { Constraints: ['node.rol==worker'] } });
    const { status, body } = await api.call('POST', '/services/create', { ...typo, Name: 'typo' });
    expect(status).to.equal(201);
    expect(body).to.have.property('Warnings').that.has.length(1);
  });

  it('runs on the host and bridge networks, even if the spec lists ports', async () => {
    for (const name of ['host', 'bridge'])
      expect((await api.call('GET', `/networks/${name}?scope=swarm`)).body).to.include({
        Id: name,
        Driver: name,
      });
    const onHost = withTask({ Networks: [{ Target: 'host' }] });
    const ports = [{ TargetPort: 9100, PublishedPort: 9100, PublishMode: 'host' }];
    const { spec } = stored(await create({ ...onHost, EndpointSpec: { Ports: ports } }));
    expect(spec.TaskTemplate.Networks).to.deep.equal([{ Target: 'host' }]);
  });

  it('rolls back by swapping the specs, and rolls out with the rollback settings', async () => {
    const id = await create();
    const first = stored(id).revisionId;
    await update(id, withContainer({ Image: 'demo:2' }));
    const second = stored(id).revisionId;
    expect((await update(id, web, '&rollback=previous')).status).to.equal(200);
    expect(stored(id)).to.deep.include({
      spec: web,
      revisionId: first,
      previousRevisionId: second,
      updateStatus: {
        state: 'rollback_started',
        startedAtMs: Date.parse('2026-03-01T12:00:00.250Z'),
        message: 'manually requested rollback',
      },
    });
    expect(stored(id).previousSpec?.TaskTemplate.ContainerSpec?.Image).to.equal('demo:2');
  });

  const refusedUpdates: [string, Sent, string, number, string][] = [
    ['another name', { ...web, Name: 'other' }, '', 501, 'renaming services is not supported'],
    ['another mode', { ...web, Mode: { Global: {} } }, '', 501, 'service mode change is not allowed'],
    ['a rollback without a past', web, '&rollback=previous', 400, 'does not have a previous spec'],
    ['an unknown rollback', web, '&rollback=last', 400, 'invalid rollback'],
  ];
  for (const [what, body, query, status, message] of refusedUpdates) {
    it(`refuses an update to ${what}`, async () => {
      const answer = await update(await create(), body, query);
      expect(answer.status).to.equal(status);
      expect(answer.body).to.have.property('message').that.contains(message);
    });
  }

  it('refuses an update on an older version', async () => {
    const id = await create();
    const old = version(id);
    await update(id, withContainer({ Image: 'demo:2' }));
    const answer = await api.call('POST', `/services/${id}/update?version=${old}`, web);
    expect(answer).to.deep.equal({
      status: 500,
      body: { message: 'rpc error: code = Unknown desc = update out of sequence' },
    });
    expect((await api.call('POST', `/services/${id}/update`, web)).status).to.equal(400);
  });

  it('accepts an update even if the cluster has written to the service meanwhile', async () => {
    const id = await create();
    const seen = version(id);
    const change = {
      op: 'patch',
      table: 'services',
      id,
      fields: { endpoint: { ports: [], virtualIps: [] } },
    };
    await api.store.propose([change as never]);
    expect(version(id)).to.be.above(seen);
    const body = withContainer({ Image: 'demo:2' });
    const path = `/services/${id}/update?version=`;
    expect((await api.call('POST', `${path}${seen}`, body)).status).to.equal(200);
    expect((await api.call('POST', `${path}${version(id) + 1}`, body)).status).to.equal(500);
  });

  it('runs a job once more for every update', async () => {
    const job = { ...web, Mode: { ReplicatedJob: { MaxConcurrent: 2 } } };
    const id = await create(job);
    const shown = async (): Promise<{ Spec: ServiceSpec; JobStatus: unknown }> =>
      (await api.call('GET', `/services/${id}`)).body as never;
    const run = (Index: number) => ({ JobIteration: { Index }, LastExecution: '2026-03-01T12:00:00.25Z' });
    const first = await shown();
    expect(first.Spec.Mode).to.deep.equal({ ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 2 } });
    expect(first.JobStatus).to.deep.equal(run(0));
    expect((await update(id, first.Spec)).status).to.equal(200);
    expect((await shown()).JobStatus).to.deep.equal(run(1));
    expect((await update(id, web)).status).to.equal(501);
    expect((await update(id, first.Spec, '&rollback=previous')).status).to.equal(200);
    expect(await shown())
      .to.deep.include({ JobStatus: run(2) })
      .and.not.have.property('UpdateStatus');
    const filter = encodeURIComponent(JSON.stringify({ mode: ['replicated-job'] }));
    expect((await api.call('GET', `/services?filters=${filter}`)).body).to.have.length(1);
  });

  it('removes the service at once and marks its tasks for removal', async () => {
    const id = await create();
    await api.store.propose([
      {
        op: 'put',
        table: 'tasks',
        object: {
          id: 't1' as never,
          serviceId: id as never,
          revisionId: stored(id).revisionId,
          slot: 1,
          networks: [],
          desiredState: 'running',
          cause: 'create',
          status: { state: 'new', atMs: 0, message: 'created' },
        },
      },
    ]);
    expect((await api.call('DELETE', '/services/web')).status).to.equal(200);
    expect(api.store.view().services.size).to.equal(0);
    expect(api.store.view().tasks.get('t1')?.desiredState).to.equal('remove');
    expect((await api.call('DELETE', '/services/web')).status).to.equal(404);
    await create();
  });

  it('keeps the ingress network for services that publish ports, and for no others', async () => {
    const ingress = { Name: 'mesh', Driver: 'overlay', Ingress: true };
    const present = [...api.store.view().networks.all()].find(({ spec }) => spec.Ingress);
    if (present) expect((await api.call('DELETE', `/networks/${present.id}`)).status).to.equal(204);
    expect((await api.call('POST', '/networks/create', ingress)).status).to.equal(201);
    await create();
    const a = await create({ ...web, Name: 'a', EndpointSpec: { Ports: [{ TargetPort: 80 }] } });
    const inUse = await api.call('DELETE', '/networks/mesh');
    expect(inUse.body)
      .to.have.property('message')
      .that.contains(`ingress network cannot be removed because service ${a} depends on it`);
    expect((await api.call('DELETE', '/services/a')).status).to.equal(200);
    expect((await api.call('DELETE', '/networks/mesh')).status).to.equal(204);
  });

  it('stores networks by ID, wherever and however they were named', async () => {
    const network = await api.call('POST', '/networks/create', { Name: 'front', Driver: 'overlay' });
    const { Id } = network.body as { Id: string };
    const a = await create({ ...web, Networks: [{ Target: 'front', Aliases: ['w'] }] });
    expect(stored(a).spec.TaskTemplate.Networks).to.deep.equal([{ Target: Id, Aliases: ['w'] }]);
    expect(stored(a).spec.Networks).to.equal(undefined);
    const inUse = await api.call('DELETE', '/networks/front');
    expect(inUse.status).to.equal(400);
    expect(inUse.body).to.have.property('message').that.contains(`is in use by service ${a}`);
  });

  it('rejects a body whose content type is not JSON', async () => {
    const answer = await api.call('POST', '/services/create', web, { 'content-type': 'text/plain' });
    expect([answer.status, answer.body]).to.deep.equal([
      400,
      { message: "unsupported Content-Type header (text/plain): must be 'application/json'" },
    ]);
  });

  const refused: [string, unknown, number, string][] = [
    ['no JSON', '{"Name":', 400, 'invalid JSON'],
    ['no body', undefined, 400, 'the request body is empty'],
    ['a list', '[]', 400, 'the request body must be a JSON object'],
    ['a number for a name', { ...web, Name: 7 }, 400, 'invalid Name: must be a string'],
    ['a long name', { ...web, Name: 'x'.repeat(64) }, 400, 'name must be 63 characters or fewer'],
    ['a name with a dot', { ...web, Name: 'a.b' }, 400, 'name must be valid as a DNS name component'],
    ['no template', { Name: 'web' }, 400, 'invalid TaskTemplate'],
    ['no container', withTask({ ContainerSpec: undefined }), 400, 'missing container spec'],
    ['no image', withContainer({ Image: '' }), 400, 'image reference must be provided'],
    ['a broken image', withContainer({ Image: 'Demo:1' }), 400, 'must be lowercase'],
    ['env as a map', withContainer({ Env: { A: 'b' } }), 400, 'invalid TaskTemplate.ContainerSpec.Env'],
    [
      'little memory',
      withTask({ Resources: { Limits: { MemoryBytes: 1048576 } } }),
      400,
      'invalid memory value 1048576: Must be at least 4MiB',
    ],
    [
      'little cpu',
      withTask({ Resources: { Limits: { NanoCPUs: 1000 } } }),
      400,
      'invalid cpu value 0.000001: Must be at least 0.001',
    ],
    [
      'half a byte',
      withTask({ Resources: { Limits: { MemoryBytes: 4194304.5 } } }),
      400,
      'invalid TaskTemplate.Resources.Limits.MemoryBytes: must be an integer',
    ],
    [
      'a generic resource without a kind',
      withTask({
        Resources: {
          Reservations: { GenericResources: [{ NamedResourceSpec: { Value: 'UUID1' } }] },
        },
      }),
      400,
      'GenericResources[0]: must have a Kind and a Value',
    ],
    [
      'a constraint without operator',
      withTask({ Placement: { Constraints: ['node.role=worker'] } }),
      400,
      'expected one operator',
    ],
    [
      'a bad restart condition',
      withTask({ RestartPolicy: { Condition: 'often' } }),
      400,
      'invalid TaskTemplate.RestartPolicy.Condition: must be one of',
    ],
    [
      'a negative delay',
      withTask({ RestartPolicy: { Delay: -1 } }),
      400,
      'invalid TaskTemplate.RestartPolicy.Delay',
    ],
    [
      'a placeholder that nothing fills in',
      withContainer({ Env: ['A=1', 'SLOT={{.Task.Slots}}'] }),
      400,
      'invalid TaskTemplate.ContainerSpec.Env[1]: template: 1:',
    ],
    ['two modes', { ...web, Mode: { Replicated: {}, Global: {} } }, 400, 'only one service mode'],
    [
      'a job that is updated in steps',
      { ...web, Mode: { GlobalJob: {} }, UpdateConfig: {} },
      400,
      'a job cannot have rolling update settings',
    ],
    [
      'many replicas',
      { ...web, Mode: { Replicated: { Replicas: 1e9 } } },
      400,
      'invalid Mode.Replicated.Replicas: must not be greater than 50000',
    ],
    [
      'negative replicas',
      { ...web, Mode: { Replicated: { Replicas: -1 } } },
      400,
      'invalid Mode.Replicated.Replicas',
    ],
    [
      'a failure ratio over one',
      { ...web, UpdateConfig: { MaxFailureRatio: 1.5 } },
      400,
      'invalid UpdateConfig.MaxFailureRatio',
    ],
    ['an unknown order', { ...web, UpdateConfig: { Order: 'any' } }, 400, 'invalid UpdateConfig.Order'],
    [
      'a secret without a name',
      withContainer({ Secrets: [{ SecretID: 'x' }] }),
      400,
      'malformed secret reference',
    ],
    [
      'a config without a place',
      withContainer({ Configs: [{ ConfigID: 'x', ConfigName: 'c' }] }),
      400,
      'malformed file config reference, no target file name provided',
    ],
    [
      'a secret of nobody',
      withContainer({ Secrets: [{ SecretID: 'x', SecretName: 's', File: { Name: 's', UID: 'root' } }] }),
      400,
      'owner "root" is not a number',
    ],
    [
      'two secrets at one place',
      withContainer({
        Secrets: ['a', 'b'].map((name) => ({ SecretID: name, SecretName: name, File: { Name: 's' } })),
      }),
      400,
      "secret references 'a' and 'b' have a conflicting target: 's'",
    ],
    [
      'secrets that are not there',
      withContainer({
        Secrets: ['a', 'b'].map((name) => ({ SecretID: name, SecretName: name, File: { Name: name } })),
      }),
      400,
      'secrets not found: a, b',
    ],
    [
      'two mounts at one place',
      withContainer({
        Mounts: [
          { Type: 'tmpfs', Target: '/a' },
          { Type: 'volume', Target: '/a/' },
        ],
      }),
      400,
      'Mounts[1].Target',
    ],
    [
      'an unknown mount',
      withContainer({ Mounts: [{ Type: 'nfs', Target: '/a' }] }),
      400,
      'Mounts[0].Type: must be one of',
    ],
    [
      'a short health interval',
      withContainer({ Healthcheck: { Interval: 10 } }),
      400,
      'Healthcheck.Interval: cannot be less than 1ms',
    ],
    [
      'a port over the top',
      withPorts({ TargetPort: 70000 }),
      400,
      'invalid EndpointSpec.Ports[0].TargetPort',
    ],
    ['a port without target', withPorts({ PublishedPort: 80 }), 400, 'Ports[0].TargetPort'],
    [
      'the same port twice',
      withPorts({ TargetPort: 80, PublishedPort: 80 }, { TargetPort: 81, PublishedPort: 80 }),
      400,
      'duplicate published ports',
    ],
    [
      'dnsrr on the ingress',
      { ...web, EndpointSpec: { Mode: 'dnsrr', Ports: [{ TargetPort: 80 }] } },
      400,
      "can't be used with dnsrr",
    ],
    [
      'a network that is not there',
      withTask({ Networks: [{ Target: 'nowhere' }] }),
      404,
      'network nowhere not found',
    ],
    [
      'the ingress network',
      withTask({ Networks: [{ Target: 'ingress' }] }),
      403,
      'cannot be explicitly attached to the ingress',
    ],
    ['endless labels', { ...web, Labels: { a: 'x'.repeat(2_000_000) } }, 400, 'larger than 1048576 bytes'],
  ];
  for (const [what, body, status, message] of refused) {
    it(`refuses ${what}`, async () => {
      const answer = await api.call('POST', '/services/create', body);
      expect(answer.body).to.have.property('message').that.contains(message);
      expect(answer.status).to.equal(status);
      expect(api.store.view().services.size).to.equal(0);
    });
  }

  it('refuses a port that another service has', async () => {
    await create(withPorts({ TargetPort: 80, PublishedPort: 8080 }));
    const answer = await api.call('POST', '/services/create', {
      ...withPorts({ TargetPort: 81, PublishedPort: 8080 }),
      Name: 'two',
    });
    expect(answer.status).to.equal(400);
    expect(answer.body)
      .to.have.property('message')
      .that.contains("port '8080' is already in use by service 'web'");
  });
});
