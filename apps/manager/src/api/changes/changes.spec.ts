/** The paged lists and the stream of changes, through the typed client. */
import { ApiClient, type ChangeBatch } from '#libs/api-client';
import { validateBody } from '#libs/docker-api';
import type { Change } from '#libs/model';
import { expect } from 'chai';
import { stackLabel } from '../routing/index.js';
import { MemoryStore, smallCluster, workerId } from '../testing/test-api.js';
import { NodePageDto } from '../../objects/nodes/node-list.dto.js';
import { ServicePageDto } from '../../objects/services/service-list.dto.js';
import { TaskPageDto } from '../../objects/tasks/task-list.dto.js';
import { TokenApi } from '../../access/tokens/testing/token-api.js';
import { ChangeHistory, changesKeptMin } from './change-history.js';

describe('lists and changes', function () {
  this.timeout(60_000);
  let api: TokenApi;
  let client: ApiClient;
  beforeEach(async () => {
    api = await new TokenApi().start();
    client = clientOf(await api.token('viewer'));
  });
  afterEach(() => api.close());

  function clientOf(token: string): ApiClient {
    return new ApiClient(async ({ method, path }) => {
      const response = await api.open(token, `${method} ${path}`);
      return { status: response.statusCode ?? 0, body: response.on('error', () => undefined) };
    });
  }

  async function addService(Name: string): Promise<void> {
    const Labels = { [stackLabel]: Name.split('_')[0], tier: Name.split('_')[1] };
    await api.local.call('POST', '/services/create', {
      Name,
      Labels,
      TaskTemplate: { ContainerSpec: { Image: 'demo:1' } },
    });
  }

  function addTasks(service: string, count: number, state = 'running'): Promise<unknown> {
    const { id: serviceId, revisionId } = api.local.store.view().serviceByName(service)!;
    const first = api.local.store.view().tasks.size;
    const common = {
      serviceId,
      revisionId,
      nodeId: workerId,
      networks: [],
      desiredState: 'running',
      status: { state, atMs: 0 },
    };
    const put = (slot: number): Change => ({
      op: 'put',
      table: 'tasks',
      object: { ...common, id: `t${100_000 + slot}`, slot } as never,
    });
    return api.local.store.propose(Array.from({ length: count }, (_, at) => put(first + at + 1)));
  }

  /** Reads this many changes, as "type action name". */
  async function read(
    lines: AsyncIterator<ChangeBatch>,
    count: number,
  ): Promise<{ seen: string[]; position: number }> {
    const seen: string[] = [];
    for (;;) {
      const { position, changes, reset } = (await lines.next()).value as ChangeBatch;
      seen.push(
        ...(reset ? ['reset'] : changes.map(({ type, action, name }) => `${type} ${action} ${name}`)),
      );
      if (seen.length >= count) return { seen, position };
    }
  }

  it('pages without gaps or repeats while objects come and go', async () => {
    for (const name of ['a_1', 'a_2', 'a_3', 'a_4']) await addService(name);
    const first = await client.call('listServices', { query: { limit: 2 } });
    await api.local.call('DELETE', '/services/a_2');
    const second = await client.call('listServices', { query: { limit: 2, after: first.next } });
    expect([...first.items, ...second.items].map(({ name }) => name)).to.deep.equal([
      'a_1',
      'a_2',
      'a_3',
      'a_4',
    ]);
    expect(second.next).to.equal(undefined);
    expect(await client.call('listServices', { query: { limit: 1_001 } }).catch(String)).to.include(
      'invalid limit',
    );
  });

  it('filters on the server, and responds as the OpenAPI document says', async () => {
    for (const name of ['shop_web', 'shop_db', 'blog_web']) await addService(name);
    await addTasks('shop_web', 2);
    await addTasks('shop_web', 1, 'failed');
    await addTasks('blog_web', 1, 'failed');
    const services = await client.call('listServices', {
      query: { stack: 'shop', label: ['tier=web', stackLabel] },
    });
    const tasks = await client.call('listTasks', {
      query: { stack: 'shop', node: 'node-2', state: 'failed' },
    });
    const nodes = await client.call('listNodes', { query: { role: 'worker', state: 'ready' } });
    expect(services.items.map(({ name, runningTasks }) => [name, runningTasks])).to.deep.equal([
      ['shop_web', 2],
    ]);
    expect(tasks.items.map(({ name }) => name)).to.deep.equal(['shop_web.3.t100003']);
    expect(nodes.items.map(({ name }) => name)).to.deep.equal(['node-2']);
    for (const [Dto, page] of [
      [ServicePageDto, services],
      [TaskPageDto, tasks],
      [NodePageDto, nodes],
    ] as const)
      expect(JSON.parse(JSON.stringify(validateBody<object>(Dto, page)))).to.deep.equal(page);
  });

  it("orders and searches one service's tasks for a table", async () => {
    await addService('shop_web');
    await addTasks('shop_web', 1, 'failed');
    await addTasks('shop_web', 11);
    const page = async (query: object): Promise<unknown> => {
      const { items, total } = await client.call('listTasks', { query: { service: 'shop_web', ...query } });
      return [total, items.map(({ name }) => name.split('.')[1]).join()];
    };
    expect(await page({ offset: 7 })).to.deep.equal([12, '9,10,11,12,1']);
    expect(await page({ offset: 0, limit: 2, ended: false, search: 'WEB.1' })).to.deep.equal([3, '10,11']);
    expect(await page({ offset: 0, search: 'failed' })).to.deep.equal([1, '1']);
    expect(await page({ offset: 0, service: undefined }).catch(String)).to.include(
      'requires "service" or "node"',
    );
  });

  it("streams from a list's position, and resumes from a line's", async () => {
    const { position: since } = await client.call('listServices');
    await addService('shop_web');
    const lines = client.stream('watchChanges', { query: { since } });
    expect((await read(lines, 1)).seen).to.deep.equal(['service create shop_web']);
    await addTasks('shop_web', 1);
    const { seen, position } = await read(lines, 1);
    expect(seen).to.deep.equal(['task create shop_web']);
    await lines.return();

    const { id } = api.local.store.view().serviceByName('shop_web')!;
    const updateStatus = { state: 'updating', startedAtMs: 0, message: '' } as const;
    await api.local.store.propose([{ op: 'patch', table: 'services', id, fields: { updateStatus } }]);
    await api.local.call('DELETE', '/nodes/node-2?force=1');
    const resumed = await read(client.stream('watchChanges', { query: { since: position } }), 3);
    expect(resumed.seen).to.deep.equal([
      'service update shop_web',
      'rollout create shop_web',
      'node remove node-2',
    ]);
  });

  it("streams only the types asked for and the token's stacks", async () => {
    const ofShop = clientOf(await api.token('viewer', { stacks: ['shop'] }));
    const since = api.local.store.view().index;
    for (const name of ['blog_web', 'shop_web']) {
      await addService(name);
      await addTasks(name, 1);
    }
    expect(
      (await read(ofShop.stream('watchChanges', { query: { since, type: ['task'] } }), 1)).seen,
    ).to.deep.equal(['task create shop_web']);
  });

  it('sends a reset when the position is too old or unknown', async () => {
    const firstAfter = async (since: number): Promise<string | undefined> =>
      (await read(client.stream('watchChanges', { query: { since } }), 1)).seen[0];
    const old = api.local.store.view().index;
    await addService('shop_web');
    for (let round = 0; round < 2; round++) await addTasks('shop_web', changesKeptMin);
    expect([await firstAfter(old), await firstAfter(1e9)]).to.deep.equal(['reset', 'reset']);
  });

  it('notices a snapshot, which replaces the store without listing its changes', async () => {
    for (const isFollowedByEntry of [false, true]) {
      const store = new MemoryStore(await smallCluster());
      const history = new ChangeHistory(store);
      history.onModuleInit();
      const since = store.view().index;
      await store.propose([
        { op: 'patch', table: 'clusters', id: store.view().cluster!.id, fields: { timesForced: 1 } },
      ]);
      expect(history.after(since).batches).to.deep.equal([]);
      store.reset(await smallCluster());
      if (isFollowedByEntry) await store.propose([]);
      expect(history.after(store.view().index - 1).batches).to.equal(undefined);
    }
  });
});
