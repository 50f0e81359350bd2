import { expect } from 'chai';
import type { NodeId, ServiceId, StatsRequestItem } from '#libs/model';
import { viewOf } from '#libs/store';
import { createTelemetry } from '#libs/telemetry';
import { plainTask } from '../../cluster/sessions/testing/example-cluster.js';
import { StatsCollector, watchMs } from './stats-collector.js';

describe('the stats collector', () => {
  function leader() {
    const view = viewOf({
      services: [
        { id: 'web' as ServiceId, revisionId: 'r' as never, spec: { Name: 'web', TaskTemplate: {} } },
      ],
      tasks: [plainTask('t1', 'a', 'running', 'running')],
    });
    const time = { nowMs: 1_800_000_000_000 };
    const telemetry = createTelemetry();
    const stats = new StatsCollector({
      store: { view: () => view },
      telemetry,
      traffic: { subscribe: () => () => undefined, latestReports: () => [] },
      clock: { nowMs: () => time.nowMs },
    });
    const report = (node: string, parts: object): void =>
      stats.receive(node as NodeId, Buffer.from(JSON.stringify({ node: [1, 1, 1, 1], ...parts })));
    const watched = (): string[] => (stats.itemKind.build(view, 'request') as StatsRequestItem).watched;
    return { stats, time, telemetry, report, watched };
  }

  it("sums each node's newest report, and forgets a node that has gone silent", async () => {
    const { stats, time, telemetry, report } = leader();
    report('a', { services: { web: [100, 10, 0, 0] } });
    report('b', { services: { web: [200, 20, 0, 0] } });
    stats.tick();
    time.nowMs += 40_000;
    report('a', { services: { web: [150, 10, 0, 0] } });
    expect(stats.current('service', 'web')).to.deep.equal([350, 30, 0, 0]);
    stats.tick();
    expect(stats.current('node', 'b')).to.equal(undefined);
    const history = await telemetry.usageHistory('service/web', 'hour', time.nowMs);
    expect(history.map(({ usage }) => usage[0])).to.deep.equal([300, 150]);
    report('a', {});
    expect(stats.current('service', 'web')).to.equal(undefined);
  });

  it("ignores malformed entries, unknown services and other nodes' tasks", () => {
    const { stats, report } = leader();
    report('a', { services: { web: [1, 2, 3, -4] }, tasks: { t1: [5, 5, 5, 5] } });
    report('b', { services: { other: [1, 1, 1, 1] }, tasks: { t1: [9, 9, 9, 9] } });
    expect([stats.current('service', 'web'), stats.current('service', 'other')]).to.deep.equal([
      undefined,
      undefined,
    ]);
    expect(stats.current('task', 't1')).to.deep.equal([5, 5, 5, 5]);
    expect(() => report('a', { node: 'much' })).to.throw('without valid figures');
  });

  it('asks for individual tasks only while someone watches them', () => {
    const { stats, time, watched } = leader();
    expect(watched()).to.deep.equal([]);
    expect([stats.watch('web' as ServiceId), stats.watch('web' as ServiceId)]).to.deep.equal([true, false]);
    stats.tick();
    expect(watched()).to.deep.equal(['web']);
    time.nowMs += watchMs + 1;
    stats.tick();
    expect(watched()).to.deep.equal([]);
  });
});
