import { amended } from '#libs/orchestrator';
import { eventually } from '#libs/concurrency/testing';
import { emptyTraffic, type Service, type ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { managerId } from '../../api/testing/test-api.js';
import { TokenApi } from '../../access/tokens/testing/token-api.js';
import type { HistoryDto, RolloutDto, RolloutRecordDto } from './rollouts.dto.js';

describe('/enxame/v1/services/:service/rollout and history', function () {
  this.timeout(30_000);
  let api: TokenApi;
  let name = '';
  let count = 0;

  before(async () => void (api = await new TokenApi().start()));
  beforeEach(async () => {
    name = `shop_web${++count}`;
    await api.local.call('POST', '/services/create', specOf('web:1'));
    await endRollout('completed');
  });
  after(() => api.close());

  const stored = (): Readonly<Service> => api.local.store.view().serviceByName(name)!;
  const patch = (fields: Partial<Service>) =>
    api.local.store.propose([{ op: 'patch', table: 'services', id: stored().id, fields }]);
  const specOf = (Image: string, Replicas = 1, Env: string[] = []): ServiceSpec => ({
    Name: name,
    Mode: { Replicated: { Replicas } },
    TaskTemplate: { ContainerSpec: { Image, Env } },
  });
  /** No leader runs here, so the test says how the rollout ends. */
  async function deploy(spec: ServiceSpec, state: 'completed' | 'paused' | 'updating' = 'completed') {
    const { status } = await api.local.call(
      'POST',
      `/services/${name}/update?version=${stored().version}`,
      spec,
    );
    expect(status).to.equal(200);
    await endRollout(state);
  }
  function endRollout(state: 'completed' | 'paused' | 'updating') {
    const progress = {
      completed: { state: 'succeeded', stage: 'replaced' },
      paused: { state: 'failed', stage: 'paused', reason: 'a crash' },
      updating: { stage: 'replacing' },
    } as const;
    const proof = state === 'completed' && { stableRevisionId: stored().revisionId };
    return patch({ ...amended(stored(), progress[state]), ...proof });
  }
  const path = (rest: string): string => `/enxame/v1/services/${name}/${rest}`;
  const history = async () => ((await api.local.call('GET', path('history'))).body as HistoryDto).entries;
  const command = (verb: string, body?: object) => api.local.call('POST', path(`rollout/${verb}`), body);
  const image = () => stored().spec.TaskTemplate.ContainerSpec?.Image;

  it('keeps ten specs, among them the last good one, and none for scaling', async () => {
    await deploy(specOf('web:1', 5));
    expect(await history()).to.have.length(1);
    for (let version = 2; version <= 13; version++) await deploy(specOf(`web:${version}`), 'paused');
    expect((await history()).map(({ number }) => number)).to.deep.equal([1, 5, 6, 7, 8, 9, 10, 11, 12, 13]);
  });

  it('shows viewers which variables changed, but not their values', async () => {
    await deploy(specOf('web:1', 1, ['KEY=first', 'GONE=x']));
    await deploy(specOf('web:2', 3, ['KEY=second']));
    expect((await history())[2]?.differences).to.deep.equal([
      { field: 'Env.GONE', before: 'x' },
      { field: 'Env.KEY', before: 'first', after: 'second' },
      { field: 'Image', before: 'web:1', after: 'web:2' },
    ]);
    const { text } = await api.call(await api.token('viewer'), `GET ${path('history')}`);
    expect(text)
      .to.include('"field":"Env.KEY"')
      .and.not.match(/first|second/);
    const outsider = await api.token('operator', { stacks: ['other'] });
    for (const line of [`GET ${path('history')}`, `GET ${path('rollout')}`, `POST ${path('rollout/undo')}`])
      expect((await api.call(outsider, line)).status, line).to.equal(403);
  });

  it('undoes to the last good spec with the current replicas, and further back each time', async () => {
    await deploy(specOf('web:2'));
    await deploy(specOf('web:3'), 'paused');
    await deploy(specOf('web:4', 7));
    const operator = await api.token('operator', { name: 'oncall' });
    const { headers } = (await api.open(operator, `POST ${path('rollout/undo')}`, {})).resume();
    expect(headers['enxame-rollout']).to.equal(stored().rollouts!.at(-1)!.id);
    expect([image(), stored().spec.Mode]).to.deep.equal(['web:2', { Replicated: { Replicas: 7 } }]);
    expect((await history()).slice(-2)).to.containSubset([
      { number: 4, author: 'root', outcome: 'rolled-back', reason: 'undone by token oncall' },
      { number: 5, author: 'token oncall', restores: 2 },
    ]);
    await command('undo');
    expect(image()).to.equal('web:1');
    expect(JSON.stringify((await command('undo')).body)).to.include('no earlier revision that succeeded');
    await command('undo', { to: 4 });
    expect(image()).to.equal('web:4');
    expect((await command('undo', { to: 99 })).status).to.equal(404);
  });

  for (const verb of ['undo', 'abort']) {
    it(`passes on the warnings about the spec that an ${verb} restores`, async () => {
      await deploy({ ...specOf('web:2'), Labels: { 'enxame.scael': '1..2' } });
      await deploy(specOf('web:3'), 'updating');
      expect(((await command(verb)).body as RolloutDto).warnings?.join()).to.include('enxame.scael');
    });
  }

  it('aborts only an unfinished update, also after scaling', async () => {
    expect(JSON.stringify((await command('abort')).body)).to.include('no update to abort');
    expect(JSON.stringify((await command('promote')).body)).to.include('no canary or blue-green rollout');
    await deploy(specOf('web:2'), 'updating');
    await deploy(specOf('web:2', 4), 'updating');
    expect((await command('abort')).body).to.include({ state: 'rolling-back', restores: 1 });
    expect([image(), stored().spec.Mode]).to.deep.equal(['web:1', { Replicated: { Replicas: 4 } }]);
  });

  it('keeps the rollout labels in every kind of rollback, unless only labels had changed', async () => {
    const rollBack = () =>
      api.local.call(
        'POST',
        `/services/${name}/update?version=${stored().version}&rollback=previous`,
        stored().spec,
      );
    for (const [at, goBack] of [rollBack, () => command('abort'), () => command('undo')].entries()) {
      const Labels = { 'enxame.rollout': 'canary', 'enxame.rollout.steps': String(at + 1) };
      await deploy({ ...specOf('web:2'), Labels: { ...Labels, other: 'x' } }, 'updating');
      expect((await goBack()).status).to.equal(200);
      expect([image(), stored().spec.Labels, stored().release?.restores]).to.deep.equal(['web:1', Labels, 1]);
      await patch({ updateStatus: { state: 'rollback_completed', startedAtMs: 0, message: '' } });
    }
    await deploy({ ...specOf('web:1'), Labels: { 'enxame.rollout': 'blue-green' } });
    await rollBack();
    expect(stored().spec.Labels).to.include({ 'enxame.rollout': 'canary' });
  });

  it("answers a write with its rollout's ID, by which a client waits for its own outcome", async () => {
    const update = async (spec: ServiceSpec): Promise<string> => {
      const line = `POST /services/${name}/update?version=${stored().version}`;
      return String(
        (await api.open(await api.token('admin'), line, spec)).resume().headers['enxame-rollout'],
      );
    };
    const record = async (id: string, query = '') =>
      (await api.local.call('GET', `/enxame/v1/rollouts/${id}${query}`)).body as RolloutRecordDto;
    const first = await update(specOf('web:2'));
    expect(await update(specOf('web:2', 3)), 'scaling joins the rollout').to.equal(first);
    expect(await record(first)).to.include({
      kind: 'update',
      state: 'running',
      from: 1,
      to: 2,
      service: name,
    });
    const waited = record(first, '?wait=60');
    const next = await update(specOf('web:3'));
    expect((await waited).state).to.equal('superseded');
    expect((await command(`abort?id=${first}`)).status).to.equal(409);
    const aborted = (await command(`abort?id=${next}`)).body as RolloutDto;
    await api.local.call('DELETE', `/services/${name}`);
    expect(await record(next)).to.include({ state: 'rolled-back', undoneBy: aborted.record!.id });
    const outsider = await api.token('operator', { stacks: ['other'] });
    expect((await api.call(outsider, `GET /enxame/v1/rollouts/${next}`)).status).to.equal(403);
    expect((await api.local.call('GET', '/enxame/v1/rollouts/nonsense')).status).to.equal(404);
  });

  it('streams each step of a rollout as a change', async () => {
    const token = await api.token('viewer');
    await deploy(specOf('web:2'), 'updating');
    const since = api.local.store.view().index;
    const { revisionId, updateStatus } = stored();
    await patch({
      traffic: { revisionId, percent: 50 },
      updateStatus: { ...updateStatus!, message: 'step 2' },
    });
    let lines = '';
    for await (const chunk of await api.open(token, `GET /enxame/v1/changes?type=rollout&since=${since}`))
      if ((lines += String(chunk)).includes('"rollout"')) break;
    expect(lines).to.include('"state":"updating","message":"step 2","percent":50');
  });

  it("counts the gateways' reports by version", async () => {
    await deploy(specOf('web:2'), 'updating');
    const { id, revisionId, previousRevisionId } = stored();
    const times = { sinceMs: 1, windowMs: 1 };
    await patch({
      traffic: { revisionId, percent: 10 },
      rollout: {
        revisionId,
        strategy: 'canary',
        steps: [10],
        step: 0,
        phase: 'testing',
        ...times,
        results: [],
      },
    });
    const revisions = {
      [revisionId]: { ...emptyTraffic(), requests: 2, errors: 1 },
      [previousRevisionId!]: { ...emptyTraffic(), requests: 20 },
    };
    const step = async () => ((await api.local.call('GET', path('rollout'))).body as RolloutDto).currentStep;
    for (const total of [2, 4]) {
      api.local.traffic.receive(managerId, { periodMs: 1_000, services: { [id]: { revisions } } });
      await eventually('the report is stored', async () => (await step())?.new.requests === total);
    }
    expect(await step()).to.deep.include({
      new: { requests: 4, errors: 2 },
      old: { requests: 40, errors: 0 },
    });
  });
});
