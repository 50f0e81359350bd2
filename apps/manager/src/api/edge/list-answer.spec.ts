import type { ServiceId, Task } from '#libs/model';
import { expect } from 'chai';
import { openTestApi, smallCluster, testTimeMs, workerId, type TestApi } from '../testing/test-api.js';

describe('long lists', () => {
  let api: TestApi;
  const taskCount = 20_000;

  before(async () => {
    const status = { state: 'running', atMs: testTimeMs, message: 'started' } as const;
    const tasks = Array.from({ length: taskCount }, (_, i) => ({
      id: String(i).padStart(25, '0') as Task['id'],
      serviceId: 'svc'.padEnd(25, '0') as ServiceId,
      revisionId: 'r1' as Task['revisionId'],
      slot: i + 1,
      nodeId: workerId,
      networks: [],
      desiredState: 'running' as const,
      cause: 'create' as const,
      status,
    }));
    api = await openTestApi({ ...(await smallCluster()), tasks });
  });
  after(() => api.close());

  it('are complete when a filter matches nothing in most parts', async () => {
    for (const id of [['none'], [7_000, 19_000].map((number) => String(number).padStart(25, '0'))]) {
      const filters = JSON.stringify({ id, name: ['svc'] });
      const { body } = await api.call('GET', `/tasks?filters=${encodeURIComponent(filters)}`);
      expect((body as { ID: string }[]).map(({ ID }) => ID)).to.deep.equal(
        id.filter((each) => each !== 'none'),
      );
    }
  });

  it('are complete, and let other requests be answered meanwhile', async () => {
    const order: string[] = [];
    const list = api.call('GET', '/tasks').then((answer) => {
      order.push('tasks');
      return answer;
    });
    const others = Array.from({ length: 5 }, () => api.call('GET', '/nodes').then(() => order.push('nodes')));
    const { status, body } = await list;
    await Promise.all(others);
    expect(status).to.equal(200);
    const ids = (body as { ID: string; Slot: number }[]).map(({ ID }) => ID);
    expect(new Set(ids).size).to.equal(taskCount);
    expect(order.at(-1)).to.equal('tasks');
  });
});
