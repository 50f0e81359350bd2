import { emptyTraffic, observe, type RevisionTraffic, type ServiceId } from '#libs/model';
import { expect } from 'chai';
import { managerId, openTestApi, smallCluster, workerId, type TestApi } from '../../api/testing/test-api.js';
import type { StatsPageDto } from './stats.dto.js';

function counts(requests: number, errors: number, open = 0): RevisionTraffic {
  const traffic = { ...emptyTraffic(), requests, errors, open };
  for (let count = 0; count < requests; count++) observe(traffic.latency, 0.07);
  return traffic;
}

describe('traffic on the leader', () => {
  let api: TestApi;
  let nowMs: number;
  const stats = async (query: string) =>
    ((await api.call('GET', `/v1.50/enxame/v1/stats?${query}`)).body as StatsPageDto).items[0]!;

  beforeEach(async () => {
    nowMs = 1_800_000_000_000;
    const services = [
      { id: 'web' as ServiceId, revisionId: 'r' as never, spec: { Name: 'web', TaskTemplate: {} } },
    ];
    api = await openTestApi({ ...(await smallCluster()), services }, undefined, {
      clock: { nowMs: () => nowMs },
    });
  });
  afterEach(() => api.close());

  it('sums the gateways into rates per service, route and revision, with history', async () => {
    expect(await stats('id=web')).to.deep.equal({ id: 'web', name: 'web' });
    nowMs += 10_000;
    const web = { open: 2, routes: { shop: counts(100, 5, 2) }, revisions: { r: counts(110, 15) } };
    for (const node of [managerId, workerId])
      api.traffic.receive(node, { periodMs: 1_000, services: { web } });
    api.stats.tick();
    const time = new Date(nowMs).toISOString();
    const withHistory = (rates: object) => ({ ...rates, history: [{ time, ...rates }] });
    const seen = withHistory({ requestsPerSecond: 20, errorsPerSecond: 1, openRequests: 4, p95Ms: 97.5 });
    const tried = withHistory({ requestsPerSecond: 22, errorsPerSecond: 3, openRequests: 0, p95Ms: 97.5 });
    expect((await stats('id=web&history=hour')).traffic).to.deep.equal({
      ...seen,
      routes: [{ name: 'shop', ...seen }],
      revisions: [{ name: 'r', ...tried }],
    });
    expect((await stats('of=cluster&history=hour')).traffic).to.deep.equal({
      ...seen,
      routes: [],
      revisions: [],
    });

    nowMs += 10_000;
    api.stats.tick();
    const { history, requestsPerSecond } = (await stats('id=web&history=hour')).traffic!;
    expect([requestsPerSecond, history!.map((point) => point.requestsPerSecond)]).to.deep.equal([0, [20, 0]]);
  });

  it('distinguishes a silent gateway from one that is idle, off or on a node that is down', async () => {
    api.traffic.receive(managerId, { services: {} });
    api.traffic.receive(workerId, { services: { web: { open: 1 } } });
    nowMs += 6_000;
    expect(api.traffic.silentGateways()).to.deep.equal([workerId]);
    nowMs += 6_000;
    expect(api.traffic.silentGateways()).to.deep.equal([managerId, workerId]);
    api.traffic.receive(managerId, { services: {}, isOff: true });
    const status = { state: 'down', message: '', address: '' } as const;
    await api.store.propose([{ op: 'patch', table: 'nodes', id: workerId, fields: { status } }]);
    expect(api.traffic.silentGateways()).to.deep.equal([]);
  });

  it('passes on only well-formed numbers for services that exist', () => {
    const seen: unknown[] = [];
    api.traffic.subscribe((_node, report) => seen.push(report));
    api.traffic.receive(workerId, {
      services: { other: { open: 1 }, web: { open: -1, held: '2', revisions: { r: null } } },
    });
    const web = { open: 0, held: 0, busyMs: 0, routes: {}, revisions: { r: counts(0, 0) } };
    expect(seen).to.deep.equal([{ periodMs: 0, services: { web } }]);
  });
});
