import { loadReportKind, type ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { managerId, openTestApi, smallCluster, workerId, type TestApi } from '../../api/testing/test-api.js';
import { NodeReports } from '../../cluster/sessions/index.js';
import type { AutoscalingPageDto } from './autoscaling.dto.js';

interface Shown {
  Version: { Index: number };
  Spec: ServiceSpec;
  PreviousSpec?: ServiceSpec;
}

const routed = { 'enxame.http': 'web.localhost', 'enxame.http.port': '80' };

function specOf(Labels: Record<string, string>, Replicas = 3, Image = 'demo:1'): ServiceSpec {
  return {
    Name: 'web',
    Labels,
    Mode: { Replicated: { Replicas } },
    TaskTemplate: { ContainerSpec: { Image } },
  };
}

describe('autoscaling in the API', () => {
  let api: TestApi;
  const reports = new NodeReports();
  const Labels = { 'enxame.scale': '2..20' };
  const create = (spec: object) => api.call('POST', '/services/create', spec);
  const inspect = async () => (await api.call('GET', '/services/web')).body as Shown;
  const update = async (spec: ServiceSpec, query = '', version?: number): Promise<number | undefined> => {
    const path = `/services/web/update?version=${version ?? (await inspect()).Version.Index}${query}`;
    expect((await api.call('POST', path, spec)).status).to.equal(200);
    return (await inspect()).Spec.Mode?.Replicated?.Replicas;
  };
  const list = async () =>
    ((await api.call('GET', '/enxame/v1/autoscaling')).body as AutoscalingPageDto).items;

  beforeEach(async () => {
    api = await openTestApi(await smallCluster(), undefined, { reports });
  });
  afterEach(() => api.close());

  it('keeps the count through a redeploy, an update and a rollback, and scaling keeps the rollback target', async () => {
    await create(specOf(Labels));
    expect(await update(specOf(Labels, 3, 'demo:2'))).to.equal(3);
    expect(await update(specOf(Labels, 9, 'demo:2'))).to.equal(9);
    expect(await update(specOf(Labels, 3, 'demo:2'))).to.equal(9);
    expect((await inspect()).PreviousSpec?.TaskTemplate.ContainerSpec?.Image).to.equal('demo:1');
    expect(await update(specOf(Labels), '&rollback=previous')).to.equal(9);
    // The docker CLI sends the count that it was shown, which must not become the count of the stack file.
    expect(await update(specOf({ ...Labels, team: 'a' }, 9))).to.equal(9);
    expect(await update(specOf(Labels, 3, 'demo:3'))).to.equal(9);
    expect(await update(specOf({}, 3))).to.equal(3);
    expect(await update(specOf(Labels, 3))).to.equal(3);
  });

  it('does not treat a recently shown count as a scaling request, and clamps requests to the range', async () => {
    await create(specOf(Labels));
    await update(specOf(Labels, 9));
    const { Index } = (await inspect()).Version;
    expect(await update(specOf(Labels, 50))).to.equal(20);
    expect(await update(specOf(Labels, 9, 'demo:2'), '', Index)).to.equal(20);
    expect((await list())[0]?.decisions.map(({ from, to, reason }) => [from, to, reason])).to.deep.equal([
      [9, 20, 'set by hand to 50, which is outside the replica range 2..20'],
      [3, 9, 'set by hand'],
    ]);
  });

  it('does what `docker service scale` asks, or says why not', async () => {
    const send = async (change: Partial<ServiceSpec>): Promise<string> => {
      const { Spec, Version } = await inspect();
      const { body } = await api.call('POST', `/services/web/update?version=${Version.Index}`, {
        ...Spec,
        ...change,
      });
      return `${(await inspect()).Spec.Mode?.Replicated?.Replicas} ${(body as { Warnings?: string[] }).Warnings?.join() ?? 'silently'}`;
    };
    const scale = (Replicas: number) => send({ Mode: { Replicated: { Replicas } } });
    await create(specOf(Labels));
    expect(await scale(50)).to.equal(
      '20 service web was scaled to 20 instead of 50, because of its label enxame.scale=2..20',
    );
    expect(await scale(3)).to.equal('3 silently');
    expect(await send({ Labels: { 'enxame.cron': '@daily' } })).to.equal('3 silently');
    expect(await scale(0))
      .to.contain('each run will have 1 task.')
      .and.contain('enxame cron pause web');
    expect(await send({ Labels: {} })).to.contain('stays stopped, because its schedule was removed');
  });

  it('warns that a published port does not wake a service', async () => {
    await api.call('POST', '/networks/create', { Name: 'inner', Driver: 'overlay' });
    const spec = specOf({ 'enxame.scale': '0..3' });
    const { body } = await create({
      ...spec,
      TaskTemplate: { ...spec.TaskTemplate, Networks: [{ Target: 'inner' }] },
      EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 8080 }] },
    });
    expect((body as { Warnings?: string[] }).Warnings?.join()).to.contain('will not start it again');
  });

  it('starts a service for a held request, and ignores malformed load reports', async () => {
    await create(specOf({ ...routed, 'enxame.scale': '0..3' }, 0));
    const { id } = api.store.view().serviceByName('web')!;
    for (const body of ['null', '7', '{"x":null}'])
      reports.receive(workerId, { kind: loadReportKind, body: Buffer.from(body) });
    api.traffic.receive(managerId, { services: { [id]: { open: 1, held: 1 } } });
    const [{ replicas, decisions } = { replicas: 0, decisions: [] }] = await list();
    expect([replicas, decisions.map(({ reason }) => reason)]).to.deep.equal([1, ['a request is waiting']]);
  });

  const refusals: [label: string, value: string, reason: string, more?: object][] = [
    ['enxame.scale', '5', 'expected MIN..MAX'],
    ['enxame.scale', '5..2', 'expected MIN..MAX'],
    ['enxame.scale', '1..99999', 'expected MIN..MAX'],
    ['enxame.scale', '1..2', 'replicated mode', { Mode: { Global: {} } }],
    ['enxame.scale', '0..2', 'Add the label enxame.http'],
    [
      'enxame.scale',
      '0..2',
      '--traefik-labels',
      {
        Labels: {
          'enxame.scale': '0..2',
          'traefik.enable': 'true',
          'traefik.http.routers.a.rule': 'Host(`a`)',
        },
      },
    ],
    ['enxame.scale.cpu', '0', 'a percentage'],
    ['enxame.scale.memory', '80%', '--reserve-memory'],
    ['enxame.scale.requests', '10', 'Add the label enxame.http'],
    ['enxame.scale.url', 'http://queue.example/length', 'Leave out the host name'],
    ['enxame.scale.url', 'http://localhost:80@queue.example/', 'Leave out the host name'],
    ['enxame.scale.url', ':80/a b', 'a port and a path'],
    ['enxame.scale.down-after', 'soon', 'a duration'],
    ['enxame.scale.idle', '0', 'at least 1s'],
    ['enxame.depends-on', 'db:ready', 'started, healthy or completed'],
    ['enxame.depends-on', 'db cache', 'separated by commas'],
    ['enxame.depends-on', 'web', 'cycle: web -> web'],
  ];
  it('rejects invalid labels and names them', async () => {
    for (const [label, value, reason, more] of refusals) {
      const { status, body } = await create({ ...specOf({ ...Labels, [label]: value }), ...more });
      expect(status, `${label}=${value}`).to.equal(400);
      expect((body as { message: string }).message)
        .to.include(`invalid label ${label}=${value}: `)
        .and.include(reason);
    }
  });

  it('refuses the service that would close a cycle of dependencies in a stack', async () => {
    const member = (name: string, needs: string) => ({
      ...specOf({ 'com.docker.stack.namespace': 'shop', 'enxame.depends-on': needs }),
      Name: `shop_${name}`,
    });
    await create(member('web', 'api'));
    await create(member('api', 'db:healthy'));
    const { body } = await create(member('db', 'web'));
    expect((body as { message: string }).message).to.include('shop_db -> shop_web -> shop_api -> shop_db');
  });
});
