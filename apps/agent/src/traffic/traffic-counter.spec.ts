import type { RevisionId, RevisionTraffic, ServiceId, TrafficReport } from '#libs/model';
import { expect } from 'chai';
import { TrafficCounter, type FinishedRequest, type OpenRequests } from './traffic-counter.js';

const web = { serviceId: 'web' as ServiceId, serviceName: 'web' };
const [old, canary] = ['old', 'canary'] as [RevisionId, RevisionId];
const request: FinishedRequest = {
  ...web,
  count: 1,
  entrypoint: 'web',
  route: 'shop',
  revisionId: old,
  method: 'GET',
  protocol: 'http',
  status: 200,
  latencyMs: 20,
  durationMs: 30,
  requestBytes: 1,
  responseBytes: 1,
};

describe('the traffic counter', () => {
  let reports: TrafficReport[];
  let readOpen: () => Promise<OpenRequests[]>;
  let counter: TrafficCounter;
  let nowMs: number;
  const pass = async (seconds: number): Promise<TrafficReport[]> => {
    for (let second = 0; second < seconds; second++) {
      nowMs += 1_000;
      await counter.tick();
    }
    return reports.splice(0);
  };

  beforeEach(() => {
    [reports, nowMs, readOpen] = [[], 0, () => Promise.resolve([])];
    counter = new TrafficCounter({
      publish: (report) => reports.push(report),
      nowMs: () => nowMs,
      log: () => undefined,
    });
    counter.start(() => readOpen());
    reports.length = 0;
  });
  afterEach(() => counter.stop());

  it('counts a record of three requests like three records', () => {
    const slow = { ...request, latencyMs: 250 };
    counter.record({ ...slow, count: 3 });
    counter.report();
    for (let sent = 0; sent < 3; sent++) counter.record(slow);
    counter.report();
    expect(reports[0]!.services).to.deep.equal(reports[1]!.services);
  });

  it("tells the gateway's own errors from those that a task sent", () => {
    counter.record({ ...request, status: 503, isFromTask: true });
    counter.record({ ...request, status: 504, count: 2 });
    counter.record({ ...request, status: 404, isFromTask: true });
    counter.report();
    expect(reports[0]!.services[web.serviceId]!.routes!['shop']).to.include({
      errors: 3,
      unanswered: 2,
      faults: 2,
      rejected: 1,
    });
  });

  it('counts the pages that a version lacks or denies, but no refusal of the gateway', () => {
    for (const status of [200, 401, 403, 404, 429, 499, 500])
      counter.record({ ...request, status, isFromTask: true });
    counter.record({ ...request, status: 403 });
    counter.report();
    expect(reports[0]!.services[web.serviceId]!.revisions[request.revisionId!]).to.include({ missing: 4 });
  });

  it("tells the gateway's own redirects from a task's", () => {
    counter.record({ ...request, status: 301, revisionId: undefined });
    counter.record({ ...request, status: 301, isFromTask: true });
    counter.report();
    expect(reports[0]!.services[web.serviceId]!.routes!['shop']).to.include({ requests: 2, redirected: 1 });
  });

  it('counts what clients saw by route, and every attempt by revision', async () => {
    counter.recordRetry({ ...web, revisionId: canary, latencyMs: 1 });
    counter.record(request);
    counter.record({ ...request, status: 499, durationMs: 60_000 });
    counter.record({ ...request, status: 0 });
    counter.record({ ...request, status: 503, revisionId: undefined });
    counter.record({ ...request, status: 404, route: '', serviceId: undefined });
    readOpen = () => Promise.resolve([{ ...web, revisionId: old, route: 'shop', open: 7, waiting: 2 }]);
    const [report] = await pass(1);
    const { routes, revisions, ...totals } = report!.services[web.serviceId]!;
    const counts = Object.entries<RevisionTraffic>({ ...routes, ...revisions }).map(
      ([name, { requests, errors, open }]) => [name, requests, errors, open],
    );
    expect(revisions[old]).to.include({ waiting: 2, streaming: 5, abandoned: 1 });
    expect(totals).to.deep.equal({ open: 7, held: 0, busyMs: 1_090 });
    expect(counts).to.deep.equal([
      ['shop', 4, 2, 7],
      ['canary', 1, 1, undefined],
      ['old', 3, 1, 7],
    ]);
  });

  it('reports once more after the traffic has ended, and then every five seconds', async () => {
    counter.record(request);
    const sent = (await pass(12)).map(({ periodMs, services }) => [periodMs, Object.keys(services).length]);
    expect(sent).to.deep.equal([
      [1_000, 1],
      [1_000, 0],
      [5_000, 0],
      [5_000, 0],
    ]);
  });

  it('reports the first held request at once, and the others with the next report', async () => {
    const held = (all: TrafficReport[]) => all.map(({ services }) => services[web.serviceId]?.held);
    for (let count = 1; count <= 500; count++) counter.setHeld(web.serviceId, count);
    expect(held(await pass(0))).to.deep.equal([1]);
    expect(held(await pass(1))).to.deep.equal([500]);
  });

  it('is silent while it cannot read the gateway, and says when the gateway is off', async () => {
    readOpen = () => Promise.reject(new Error('no socket'));
    expect(await pass(10)).to.deep.equal([]);
    counter.stop();
    expect(reports).to.deep.equal([{ periodMs: 10_000, services: {}, isOff: true }]);
  });
});
