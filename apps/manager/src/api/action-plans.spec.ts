import { type ServiceSpec, type Task } from '#libs/model';
import { expect } from 'chai';
import { consequenceNotes } from '../releases/deployments/consequences.js';
import type { NewDeployment } from '../releases/deployments/deployment-table.js';
import type { UpdatePlanDto } from '../objects/services/admission/update-plan.dto.js';
import { TokenApi } from '../access/tokens/testing/token-api.js';
import { managerId } from './testing/test-api.js';

describe("the plans that the dashboard's dialogs show", function () {
  this.timeout(30_000);
  let api: TokenApi;
  const view = () => api.local.store.view();
  const overwritten =
    'the next deployment of stack shop overwrites this change. To keep it, also make it in the Compose file';

  before(async () => {
    api = await new TokenApi().start();
  });
  after(() => api.close());

  /** Returns the plan, or the status of a refusal. */
  async function plan(line: string, request?: object): Promise<UpdatePlanDto & number> {
    const [method = '', path] = line.split(' ');
    const { status, body } = await api.local.call(method, `/enxame/v1/${path}`, request);
    return (status === 200 ? body : status) as UpdatePlanDto & number;
  }

  let count = 0;
  async function running(replicas: number, more: Partial<ServiceSpec> = {}): Promise<ServiceSpec> {
    const spec: ServiceSpec = {
      Name: `shop_web${++count}`,
      Mode: { Replicated: { Replicas: replicas } },
      TaskTemplate: { ContainerSpec: { Image: 'web:1', Env: ['KEY=hunter2'] } },
      ...more,
      Labels: { 'com.docker.stack.namespace': 'shop', ...more.Labels },
    };
    expect((await api.local.call('POST', '/services/create', spec)).status).to.equal(201);
    const { id: serviceId, revisionId } = view().serviceByName(spec.Name)!;
    for (let slot = 1; slot <= replicas; slot++) {
      const status = { state: 'running', message: '', atMs: 0 };
      const task = {
        id: `${serviceId}${slot}`,
        serviceId,
        revisionId,
        slot,
        nodeId: managerId,
        desiredState: 'running',
        status,
        networks: [],
      };
      await api.local.store.propose([{ op: 'put', table: 'tasks', object: task as unknown as Task }]);
    }
    return spec;
  }
  const withImage = (spec: ServiceSpec, Image: string): ServiceSpec => ({
    ...spec,
    TaskTemplate: { ContainerSpec: { ...spec.TaskTemplate.ContainerSpec, Image } },
  });
  const update = (spec: ServiceSpec) => plan(`POST services/${spec.Name}/plan`, { spec });

  it('tell a change, a restart and scaling apart', async () => {
    const spec = await running(2);
    const replaced = ['Every task is replaced, 1 at a time.'];
    expect([
      await update(withImage(spec, 'web:2')),
      await update({ ...spec, TaskTemplate: { ...spec.TaskTemplate, ForceUpdate: 1 } }),
      await update({ ...spec, Mode: { Replicated: { Replicas: 1 } } }),
      await update(spec),
      await update(withImage(spec, 'NOT AN IMAGE')),
    ]).to.deep.equal([
      {
        effects: replaced,
        differences: [{ field: 'Image', before: 'web:1', after: 'web:2' }],
        warnings: [overwritten],
      },
      { effects: replaced, differences: [], warnings: [] },
      { effects: ['The number of replicas goes from 2 to 1.'], differences: [], warnings: [overwritten] },
      { effects: ['No task is started or stopped.'], differences: [], warnings: [] },
      400,
    ]);
  });

  it("show a deployer's change without the mark that admission puts on its volumes", async () => {
    const ContainerSpec = {
      Image: 'web:1',
      Mounts: [{ Type: 'volume' as const, Source: 'shop_data', Target: '/d' }],
    };
    const spec = withImage(await running(1, { TaskTemplate: { ContainerSpec } }), 'web:2');
    const { text } = await api.call(
      await api.token('deployer'),
      `POST /enxame/v1/services/${spec.Name}/plan`,
      { spec },
    );
    expect(JSON.parse(text).differences).to.deep.equal([{ field: 'Image', before: 'web:1', after: 'web:2' }]);
  });

  it('warn of a second replica that writes to the same volume', async () => {
    const Mounts = [{ Type: 'volume' as const, Source: 'shop_data', Target: '/d' }];
    const spec = await running(1, { TaskTemplate: { ContainerSpec: { Image: 'web:1', Mounts } } });
    const warns = async (Replicas: number) =>
      JSON.stringify(await update({ ...spec, Mode: { Replicated: { Replicas } } })).includes(
        'several replicas that write to volume shop_data',
      );
    expect([await warns(2), await warns(0)]).to.deep.equal([true, false]);
  });

  it('warn of downtime only if no task is left', async () => {
    const cases: [boolean, number, Partial<ServiceSpec>?][] = [
      [true, 1],
      [true, 3, { UpdateConfig: { Parallelism: 0 } }],
      [true, 2, { UpdateConfig: { Parallelism: 2 } }],
      [false, 0],
      [false, 2],
      [false, 1, { UpdateConfig: { Parallelism: 1, Order: 'start-first' } }],
      [false, 1, { Labels: { 'enxame.rollout': 'canary' } }],
    ];
    for (const [isDown, ...service] of cases) {
      const { warnings } = await update(withImage(await running(...service), 'web:2'));
      expect(warnings.join().includes('is down until'), JSON.stringify(service)).to.equal(isDown);
    }
  });

  it("show a rollback's net effect, without the values that an operator may not see", async () => {
    const spec = await running(2);
    const { Name } = spec;
    for (const ContainerSpec of [
      { Image: 'web:2', User: 'me' },
      { Image: 'web:3', Env: ['KEY=other'] },
    ]) {
      const path = `/services/${Name}/update?version=${view().serviceByName(Name)!.version}`;
      await api.local.call('POST', path, { ...spec, TaskTemplate: { ContainerSpec } });
    }
    const line = `GET /enxame/v1/services/${Name}/rollout/undo/plan?to=1`;
    expect(JSON.parse((await api.call(await api.token('operator'), line)).text).differences).to.deep.equal([
      { field: 'Env.KEY', before: '<hidden>', after: '<hidden>' },
      { field: 'Image', before: 'web:3', after: 'web:1' },
    ]);
    expect((await api.call(await api.token('operator', { stacks: ['blog'] }), line)).status).to.equal(403);
  });

  it('give no downtime warning when an abort returns to the task that still runs', async () => {
    const spec = await running(1);
    const line = `GET services/${spec.Name}/rollout/abort/plan`;
    const path = `/services/${spec.Name}/update?version=${view().serviceByName(spec.Name)!.version}`;
    await api.local.call('POST', path, withImage(spec, 'web:2'));
    expect([await plan(line), await plan(`${line}?id=other`)]).to.deep.equal([
      {
        effects: ['Tasks that already run this version stay. Every other task is replaced, 1 at a time.'],
        differences: [{ field: 'Image', before: 'web:2', after: 'web:1' }],
        warnings: [overwritten],
      },
      409,
    ]);
  });

  it('show a drain only to an admin, and change nothing', async () => {
    const Placement = { Constraints: [`node.id==${managerId}`] };
    const { Name } = await running(1, { TaskTemplate: { ContainerSpec: { Image: 'web:1' }, Placement } });
    const [line, body] = [`nodes/${managerId}/plan`, { availability: 'drain' }];
    expect((await plan(`POST ${line}`, body)).warnings.join()).to.include(
      `service ${Name} goes down and stays down: no suitable node`,
    );
    expect(view().nodes.get(managerId)!.spec.Availability).to.equal('active');
    expect((await api.call(await api.token('deployer'), `POST /enxame/v1/${line}`, body)).status).to.equal(
      403,
    );
  });

  it('name a scheduled service that a drain leaves without a node', async () => {
    const warns = async (Constraints: string[]): Promise<boolean> => {
      const TaskTemplate = { ContainerSpec: { Image: 'web:1' }, Placement: { Constraints } };
      const { Name } = await running(0, { TaskTemplate, Labels: { 'enxame.cron': '@daily' } });
      const { warnings } = await plan(`POST nodes/${managerId}/plan`, { availability: 'drain' });
      return warnings.join().includes(`service ${Name} can no longer start`);
    };
    expect([await warns([`node.id==${managerId}`]), await warns([])]).to.deep.equal([true, false]);
  });

  it("name the downtime of a stack's undo", async () => {
    const spec = await running(1);
    const name = spec.Name;
    const undo = {
      steps: [{ kind: 'service', name, action: 'update' }],
      content: { services: [{ spec: withImage(spec, 'web:0') }] },
      changes: [{ name, differences: [{ field: 'image' }] }],
    } as NewDeployment;
    expect(consequenceNotes(view(), undo)).to.deep.equal([
      `Service ${name} is down while its only task is replaced (stop-first).`,
    ]);
    const differences = [{ field: 'port 80:80/tcp', change: 'added' as const, after: 'ingress' }];
    expect(consequenceNotes(view(), { ...undo, changes: [{ name, differences }] })).to.deep.equal([]);

    const Mounts = [{ Type: 'volume' as const, Source: 'data', Target: '/data' }];
    const startFirst = { Order: 'start-first' as const };
    const isDown = async (more: Partial<ServiceSpec>): Promise<boolean> => {
      const live = await running(1, { UpdateConfig: startFirst, ...more });
      const steps = [{ ...undo.steps[0], name: live.Name }];
      const changes = [{ ...undo.changes[0], name: live.Name }];
      const content = { services: [{ spec: withImage(live, 'web:0') }] };
      return consequenceNotes(view(), { steps, changes, content } as NewDeployment)
        .join()
        .includes('is down');
    };
    const TaskTemplate = { ContainerSpec: { Image: 'web:1', Mounts } };
    expect([
      await isDown({}),
      await isDown({ RollbackConfig: { Order: 'stop-first' } }),
      await isDown({ TaskTemplate }),
      await isDown({ TaskTemplate, RollbackConfig: startFirst }),
    ]).to.deep.equal([false, true, true, false]);

    // The task stays if the undo only adds the digest of the image that it runs.
    const { id, status } = view().tasksOfService(view().serviceByName(name)!.id)[0]!;
    const container = { image: { id: 'one', digest: 'sha256:1' } };
    const fields = { status: { ...status, container } } as Partial<Task>;
    await api.local.store.propose([{ op: 'patch', table: 'tasks', id, fields }]);
    const notesFor = (image: string) =>
      consequenceNotes(view(), {
        ...undo,
        content: { ...undo.content, services: [{ spec: withImage(spec, image), after: [] }] },
      });
    expect([notesFor('web:1@sha256:1').length, notesFor('web:1@sha256:2').length]).to.deep.equal([0, 1]);
  });

  it('say how a new cron run affects the run in progress', async () => {
    const outcomes: unknown[] = [];
    for (const overlap of ['skip', 'replace', 'allow']) {
      const { Name } = await running(0, {
        Labels: { 'enxame.cron': '@daily', 'enxame.cron.overlap': overlap },
      });
      expect(await plan(`GET cron/${Name}/runs/plan`)).to.deep.equal({
        effects: ['Run 1 starts now, with the image web:1.', 'The schedule stays as it is.'],
        warnings: [],
      });
      await api.local.call('POST', `/enxame/v1/cron/${Name}/runs`);
      const second = await plan(`GET cron/${Name}/runs/plan`);
      outcomes.push(second.warnings?.[0] ?? second);
    }
    expect(outcomes).to.deep.equal([
      409,
      'run 1 is still running, and is stopped first',
      'run 1 is still running, and both will run at the same time',
    ]);
  });

  it('say where alerts go, and warn when a mute silences every destination', async () => {
    const ops = { name: 'ops', kind: 'webhook', url: 'http://127.0.0.1:9/hunter2' };
    const added = await plan('POST alerts/destinations/plan', { ...ops, stacks: ['nope'] });
    expect(added.effects[0]).to.match(/^Problems of stack nope are sent to 127.0.0.1:9, once/);
    expect(added.warnings).to.deep.equal(['the cluster has no stack named nope yet']);
    for (const name of ['ops', 'chat'])
      await api.local.call('POST', '/enxame/v1/alerts/destinations', { ...ops, name });
    expect(await plan('POST alerts/destinations/plan', ops)).to.equal(409);
    expect(await plan('GET alerts/mute/plan?target=nope')).to.equal(404);
    const first = await plan('GET alerts/mute/plan?target=ops');
    expect([first.effects[1], first.warnings]).to.deep.equal(['Alerts still go to chat.', []]);
    await api.local.call('POST', '/enxame/v1/alerts/mute', { target: 'chat', seconds: 600 });
    expect((await plan('GET alerts/mute/plan?target=ops')).warnings).to.deep.equal([
      'meanwhile nobody is told about new problems',
    ]);
    expect(await plan('GET alerts/destinations/chat/test/plan')).to.deep.equal({
      effects: ['One test message is sent to 127.0.0.1:9.'],
      warnings: ['chat is muted: it gets the test, but no alerts'],
    });
  });
});
