import { expect } from 'chai';
import { TokenApi } from '../../access/tokens/testing/token-api.js';
import type { EventRecord } from './event-record.js';
import type { EventListDto } from './history.dto.js';

describe('the list of events', function () {
  this.timeout(30_000);
  const api = new TokenApi();
  const ago = (minutes: number): number => Date.now() - minutes * 60_000;
  const add = (minutes: number, message: string, more: Partial<EventRecord>): void =>
    api.local.history.add({
      id: `${minutes}`,
      atMs: ago(minutes),
      kind: 'task',
      name: '',
      level: 'problem',
      message,
      ...more,
    });
  async function list(query: string, ...token: Parameters<TokenApi['token']>): Promise<string[]> {
    const { text } = await api.call(await api.token(...token), `GET /enxame/v1/events?${query}`);
    const { events, truncated } = JSON.parse(text) as EventListDto;
    return [
      ...events.map(({ count, message, details = [] }) => [count, message, ...details].join(' ')),
      ...(truncated ? ['more'] : []),
    ];
  }

  before(async () => {
    await api.start();
    for (const minutes of [2_000, 300, 100, 50])
      add(minutes, 'crash', { service: 'shop_web', stack: 'shop' });
    await api.local.history.flush();
    add(40, 'lookalike', { service: 'shop_two_web', stack: 'shop_two', details: ['output'] });
    add(30, 'node', { level: 'info' });
    add(20, 'crash', { service: 'shop_web', stack: 'shop' });
  });
  after(() => api.close());

  it('folds repeats that are close together, and shows viewers no output', async () => {
    expect(await list('', 'viewer')).to.deep.equal(['3 crash', '1 node', '1 lookalike', '1 crash']);
    expect(await list('problems=true&limit=2', 'operator')).to.deep.equal([
      '3 crash',
      '1 lookalike output',
      'more',
    ]);
  });

  it('returns only events in the time range', async () => {
    const [since, until] = [3_000, 200].map((minutes) => new Date(ago(minutes)).toISOString());
    expect(await list(`since=${since}&until=${until}&service=shop`, 'viewer')).to.deep.equal([
      '1 crash',
      '1 crash',
    ]);
    expect((await api.local.call('GET', '/enxame/v1/events?since=12')).status).to.equal(400);
  });

  it("shows a stack's token only that stack, although its services are removed", async () => {
    expect(await list('', 'deployer', { stacks: ['shop'] })).to.deep.equal(['3 crash', '1 crash']);
    expect(await list('service=shop_two_web', 'deployer', { stacks: ['shop'] })).to.deep.equal([]);
  });
});
