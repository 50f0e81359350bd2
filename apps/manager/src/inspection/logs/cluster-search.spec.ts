import { eventually } from '#libs/concurrency/testing';
import type { ClusterView, LogBatch, LogSearch } from '#libs/model';
import { expect } from 'chai';
import type { IncomingMessage } from 'node:http';
import { PassThrough } from 'node:stream';
import { ClusterSearch } from './cluster-search.js';
import type { LogSearchQueryDto } from './log-search.dto.js';

describe('searching the logs of all nodes', () => {
  const services = [
    { id: 'web', name: 'shop_web', stack: 'shop' },
    { id: 'moved', name: 'shop_moved', stack: 'shop' },
  ];
  const moved = {
    id: 'moved',
    spec: { Name: 'shop_moved', Labels: { 'com.docker.stack.namespace': 'bank' } },
  };
  const line = (time: string, serviceId = 'web'): LogBatch => ({
    lines: [{ time, serviceId, taskId: 't', slot: 1, stream: 'stdout', text: time }],
  });
  function sending(...batches: LogBatch[]) {
    const answer = Object.assign(new PassThrough(), { statusCode: 200 });
    for (const batch of batches) answer.write(`${JSON.stringify(batch)}\n`);
    return answer;
  }
  const whole = (...batches: LogBatch[]) => sending({}, { services }, ...batches, { caughtUp: true }).end();
  const broken = () => Object.assign(sending(), { statusCode: 500 });

  async function search(
    nodes: Record<string, (asked: LogSearch) => PassThrough>,
    {
      query = {},
      stacks,
      seen = [],
      signal = new AbortController().signal,
    }: { query?: LogSearchQueryDto; stacks?: string[]; seen?: string[]; signal?: AbortSignal } = {},
  ): Promise<string[]> {
    const view = {
      nodes: { all: () => Object.keys(nodes).map((id) => ({ id, description: { hostname: id } })) },
      services: { get: (id: string) => (id === moved.id ? moved : undefined), all: () => [moved] },
      serviceByName: () => undefined,
    } as unknown as ClusterView;
    const open = async (node: string, path: string) =>
      nodes[node]!(
        JSON.parse(new URLSearchParams(path.split('?')[1]).get('search')!) as LogSearch,
      ) as unknown as IncomingMessage;
    const access = { role: 'operator', stacks, audit: {} } as const;
    const running = new ClusterSearch({
      name: 'shop',
      query,
      access,
      view: () => view,
      client: { open },
      startedAtMs: 0,
      silenceMsMax: 20,
      signal,
    });
    await running.open();
    await running.run(async ({ lines, missing }) => {
      seen.push(...lines.map(({ text }) => text), ...(missing ? [`${missing.node}: ${missing.reason}`] : []));
    });
    return seen;
  }

  it('merges by time, and applies the tail to the merged lines', async () => {
    const nodes = { a: () => whole(line('1'), line('4')), b: () => whole(line('2'), line('3')) };
    expect(await search(nodes)).to.deep.equal(['1', '2', '3', '4']);
    expect(await search(nodes, { query: { tail: 2 } })).to.deep.equal(['3', '4']);
  });

  it('names the nodes that fail, stop responding or disconnect', async () => {
    const silent = () => sending({ services }, line('1'));
    const cut = () => sending({ services }, line('2')).end();
    expect(await search({ broken, silent, cut, well: () => whole(line('3')) })).to.deep.equal([
      'broken: it returned HTTP status 500',
      '1',
      '2',
      '3',
      'silent: it stopped answering',
      'cut: it closed the connection',
    ]);
    expect(await search({ broken }).catch(String)).to.include(
      'no logs of one were found (not searched: broken)',
    );
  });

  it("shows a token only its stacks, by a service's present label", async () => {
    const nodes = { a: () => whole(line('1'), line('2', 'moved'), line('3', 'unannounced')) };
    expect(await search(nodes, { stacks: ['shop'] })).to.deep.equal(['1']);
    expect(await search(nodes, { stacks: ['blog'] }).catch(String)).to.include('is limited to stack blog');
  });

  it('resumes following after the last line when a node is back', async () => {
    const [seen, stop] = [[] as string[], new AbortController()];
    const nodes = { a: ({ after }: LogSearch) => whole(line(after === '1' ? '2' : '1')) };
    const following = search(nodes, { query: { follow: true }, seen, signal: stop.signal });
    await eventually('the second line', 20_000, async () => seen.includes('2')).finally(() => stop.abort());
    expect((await following).slice(0, 3)).to.deep.equal(['1', 'a: it closed the connection', '2']);
  }).timeout(30_000);
});
