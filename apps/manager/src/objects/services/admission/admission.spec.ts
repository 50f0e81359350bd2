/**
 * Tests admission through the real controllers: compares the dry run with real writes, and checks stored specs against
 * newer rules.
 */
import { declaredLabels, stackLabel, type ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import fc from 'fast-check';
import { Agent } from 'node:https';
import { roles } from '../../../api/routing/index.js';
import { TokenApi } from '../../../access/tokens/testing/token-api.js';
import type { ServicePlanDto, ServicePlanRequestDto } from './dry-run.dto.js';

function specOf(Name: string, top: object = {}, container: object = {}, task: object = {}): ServiceSpec {
  return { Name, TaskTemplate: { ContainerSpec: { Image: 'demo:1', ...container }, ...task }, ...top };
}

const publishing = (PublishedPort: number) => ({
  EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort }] },
});
const mounting = (Type: string, Source: string) => ({ Mounts: [{ Type, Source, Target: '/d' }] });
const sometimes = (...parts: object[]) =>
  fc.oneof({ arbitrary: fc.constant({}), weight: 2 }, fc.constantFrom(...parts));

const names = fc.constantFrom('shop_db', 'shop_cache', 'shop_web', 'blog_db');
const labels = declaredLabels.flatMap(({ name, samples }) =>
  [...samples, ...samples, '?'].map((text) => [name, text]),
);
const specs = fc
  .record({
    name: names,
    drawn: fc.array(fc.constantFrom(...labels), { maxLength: 3 }),
    top: sometimes(
      publishing(80),
      publishing(8080),
      publishing(70_000),
      { Mode: { Global: {} } },
      { Mode: { ReplicatedJob: {} } },
      { Mode: { Replicated: { Replicas: 3 } } },
    ),
    container: sometimes(
      { Image: 'demo:2' },
      { Image: 'Wrong' },
      mounting('bind', '/srv'),
      mounting('volume', 'shop_data'),
    ),
    task: sometimes(
      { ForceUpdate: 1 },
      { Networks: [{ Target: 'host' }] },
      { Networks: [{ Target: 'missing' }] },
    ),
  })
  .map(({ name, drawn, top, container, task }) =>
    specOf(
      name,
      { ...top, Labels: { [stackLabel]: name.slice(0, 4), ...Object.fromEntries(drawn) } },
      container,
      task,
    ),
  );

describe('admission', function () {
  this.timeout(120_000);
  let api: TokenApi;
  let admin: string;
  const agent = new Agent({ keepAlive: true });
  beforeEach(async () => {
    api = await new TokenApi().start();
    admin = await api.token('admin');
  });
  afterEach(() => {
    agent.destroy();
    return api.close();
  });

  const stored = (name: string) => api.local.store.view().serviceByName(name);

  async function call(token: string, line: string, body?: object) {
    const { text } = await api.call(token, line, body, { agent });
    return JSON.parse(text || '{}') as { message?: string; Warnings?: string[] | null };
  }

  function write(token: string, spec: ServiceSpec, query = '') {
    const before = stored(spec.Name);
    return call(
      token,
      before
        ? `POST /services/${before.id}/update?version=${before.version}${query}`
        : 'POST /services/create',
      spec,
    );
  }

  async function plan(token: string, request: ServicePlanRequestDto): Promise<ServicePlanDto> {
    const before = api.local.store.view();
    const { status, text } = await api.call(token, 'POST /enxame/v1/services/plan', request, { agent });
    expect(status, text).to.equal(200);
    for (const table of ['services', 'revisions', 'networks', 'secrets'] as const)
      expect(api.local.store.view()[table] === before[table], table).to.equal(true);
    return JSON.parse(text) as ServicePlanDto;
  }

  for (const role of roles.filter((each) => each !== 'viewer')) {
    for (const stacks of role === 'admin' ? [undefined] : [undefined, ['shop']]) {
      it(`gives ${role}s${stacks ? ' of one stack' : ''} the same answers in the dry run and the write`, async () => {
        const token = await api.token(role, { stacks });
        const accepted = new Set<boolean>();
        // The dry run makes up its own IDs.
        const comparable = (message?: string) => message?.replace(/\(\w{25}\)/, '');
        const deployments = fc.record({
          first: specs,
          others: fc.array(specs, { maxLength: 3 }),
          remove: fc.array(names, { maxLength: 1 }),
        });
        const property = fc.asyncProperty(deployments, async ({ first, others, remove }) => {
          await write(admin, first);
          const request = { services: [...others, first], remove: remove.filter(stored) };
          const { objects } = await plan(token, request);
          const replies = [];
          for (const name of request.remove) replies.push(await call(token, `DELETE /services/${name}`));
          for (const spec of request.services) replies.push(await write(token, spec));
          expect(objects.map(({ refusals }) => comparable(refusals[0]?.message))).to.deep.equal(
            replies.map(({ message }) => comparable(message)),
          );
          for (const { message } of replies) accepted.add(message === undefined);
        });
        await fc.assert(property, { seed: 1, numRuns: 30, endOnFailure: true });
        expect([...accepted]).to.have.members([true, false]);
      });
    }
  }

  it('refuses a viewer both the dry run and the write', async () => {
    const token = await api.token('viewer');
    expect((await call(token, 'POST /enxame/v1/services/plan', { services: [] })).message).to.include(
      'permission denied',
    );
    expect((await write(token, specOf('web'))).message).to.include('permission denied');
  });

  it('takes into account what a deployment creates and removes first', async () => {
    const token = await api.token('deployer', { stacks: ['shop'] });
    const task = { Networks: await api.networkOf('shop') };
    await write(token, specOf('shop_old', publishing(8080), {}, task));
    await write(token, specOf('shop_job', {}, {}, task));
    const Secrets = [{ SecretName: 'shop_key', File: { Name: 'key' } }];
    const request = {
      services: [
        specOf('shop_web', publishing(8080), { Secrets }, { Networks: [{ Target: 'shop_net' }] }),
        specOf('shop_job', { Mode: { ReplicatedJob: {} }, Labels: { 'enxame.cron': '@daily' } }, {}, task),
      ],
      remove: ['shop_old', 'shop_job'],
      networks: [{ Name: 'shop_net', Driver: 'overlay' }],
      secrets: [{ Name: 'shop_key' }],
    };
    const whole = await plan(token, request);
    expect(whole, JSON.stringify(whole)).to.deep.include({ admitted: true, scheduled: ['shop_job'] });
    expect(whole.fit?.services.map(({ name }) => name)).to.deep.equal(['shop_web', 'shop_job']);
    const faults: [object, string][] = [
      [{ remove: ['shop_job'], removeAfter: ['shop_old'] }, "port '8080' is already in use"],
      [{ remove: ['shop_old'] }, 'service mode change is not allowed'],
      [{ networks: [] }, 'network shop_net not found'],
      [{ networks: [{ Name: 'shop_net', Driver: 'macvlan' }] }, 'the network driver macvlan'],
      [{ secrets: [] }, 'secret not found: shop_key'],
      [{ configs: [{ Name: 'blog_key' }] }, 'outside that scope'],
    ];
    for (const [change, reason] of faults) {
      const { admitted, objects } = await plan(token, { ...request, ...change });
      expect(admitted, reason).to.equal(false);
      expect(objects.flatMap(({ refusals }) => refusals)[0]?.message).to.include(reason);
    }
  });

  it('warns of a fault that is already stored, and refuses only a new one', async () => {
    await write(admin, specOf('web'));
    const { id, spec } = stored('web')!;
    const odd = { ...spec, Labels: { 'enxame.rollout': 'slowly' } };
    await api.local.store.propose([{ op: 'patch', table: 'services', id, fields: { spec: odd } }]);
    const warned = {
      Warnings: ['invalid label enxame.rollout=slowly: "slowly" is not one of canary, blue-green'],
    };
    for (const change of [
      {},
      { Mode: { Replicated: { Replicas: 2 } } },
      specOf('web', {}, {}, { ForceUpdate: 1 }),
      specOf('web', {}, { Image: 'demo:2' }),
    ])
      expect(await write(admin, { ...odd, ...change })).to.deep.equal(warned);
    const worse = { ...stored('web')!.spec, Labels: { ...odd.Labels, 'enxame.scale': '' } };
    expect((await write(admin, worse)).message).to.include('invalid label enxame.scale=');
    expect((await write(admin, { ...odd, Name: 'other' })).message).to.equal(warned.Warnings[0]);
    expect(await write(admin, odd, '&rollback=previous')).to.deep.equal(warned);
  });
});
