import type { Task } from '#libs/model';
import type { Verdict } from '#libs/orchestrator';
import { viewOf } from '#libs/store';
import { expect } from 'chai';
import { MemoryStore, smallCluster } from '../../../api/testing/test-api.js';
import { certificateTable } from '../../../traffic/certificates/certificate-tables.js';
import { Crashes } from './crashes.js';
import { endingCertificates } from './ending-certificates.js';
import { FailingRequests } from './failing-requests.js';
import { RequestWindow } from './request-window.js';
import { ScalingTroubles } from './scaling-troubles.js';
import { wrongPort } from './wrong-port.js';

const cluster = await smallCluster();

function viewWith(Labels = {}, revisionId = 'r') {
  const spec = { Name: 'web', Labels, Mode: { Replicated: { Replicas: 2 } }, TaskTemplate: {} };
  return viewOf({ ...cluster, services: [{ id: 's', revisionId, spec }] as never });
}

/** The seconds at which a problem starts or ends within two hours. */
function changes(hasProblem: (second: number) => boolean): number[] {
  const states = Array.from({ length: 7_200 }, (_, second) => hasProblem(second));
  return states.flatMap((now, second) => (now === (states[second - 1] ?? false) ? [] : second));
}

describe('failing requests', () => {
  const cases: [string, (second: number) => [requests: number, errors: number], number[]][] = [
    ['an outage of five minutes', (at) => [10, at < 300 ? 10 : 0], [20, 330]],
    ['a burst of ten seconds', (at) => [10, at < 10 ? 10 : 0], []],
    ['one error in a hundred', () => [100, 1], []],
    ['a rate that swings around the limit', (at) => [100, at % 120 < 60 ? 15 : 5], [20]],
    ['one visitor a minute', (at) => (at % 60 === 0 ? [1, 1] : [0, 0]), [240]],
    ['twenty requests at once every minute', (at) => (at % 60 === 0 ? [20, 20] : [0, 0]), [120]],
    ['an outage after which nobody comes', (at) => (at < 60 ? [1, 1] : [0, 0]), [20, 956]],
  ];
  for (const [what, traffic, expected] of cases) {
    it(`gives the times of failure and recovery for ${what}`, () => {
      const window = new RequestWindow();
      const found = changes((second) => {
        const [requests, errors] = traffic(second);
        if (requests > 0) window.add({ requests, errors }, second * 1000);
        return window.judge(second * 1000).verdict === 'failing';
      });
      expect(found).to.deep.equal(expected);
    });
  }

  it('include those that pile up, until one is answered', async () => {
    const watch = new FailingRequests({ call: () => Promise.reject(new Error('away')) }, 0);
    const counts = [];
    for (const r of [{ waiting: 20 }, { waiting: 32 }, { waiting: 31, requests: 1 }]) {
      watch.add({ services: { s: { revisions: { r } } } } as never, 0);
      counts.push((await watch.findings(viewWith(), 20_000, { withUnconfirmed: true })).length);
    }
    expect(counts).to.deep.equal([0, 1, 0]);
  });

  it('is unsure under a new leader until requests succeed', () => {
    const unsure = [undefined, 20, 0].map((errors) => {
      const watch = new FailingRequests({ call: () => Promise.reject(new Error('away')) }, 0);
      if (errors !== undefined)
        watch.add({ services: { s: { routes: { web: { requests: 20, errors } } } } } as never, 0);
      return watch.isUnsure('s' as never, 10_000);
    });
    expect(unsure).to.deep.equal([true, true, false]);
  });

  for (const change of ['a new leader', 'two updates'])
    it(`are still shown after ${change} until a request succeeds, but start no alert`, async () => {
      const [view, id] = [viewWith({ 'enxame.http': 'web.test' }), 's' as never];
      async function shown(second: number, counts?: object, withUnconfirmed = true) {
        const watch = new FailingRequests({ call: () => Promise.reject(new Error('away')) }, 30_000);
        const add = (web: object, atMs: number) =>
          watch.add({ services: { s: { routes: { web } } } } as never, atMs);
        if (change === 'a new leader') watch.suspect(id);
        else {
          for (const atMs of [0, 10_000, 20_000]) add({ requests: 5, errors: 5 }, atMs);
          for (const atMs of [29_000, 30_000]) watch.recount(id, atMs);
        }
        if (counts) add(counts, 31_000);
        return (await watch.findings(view, second * 1000, { withUnconfirmed }))[0]?.what;
      }
      expect(await shown(32)).to.contain('were failing, and none has shown since');
      expect(await shown(32, { requests: 2, errors: 2 })).to.contain('are failing: 2 of the last 2');
      expect(await shown(32, { requests: 2, errors: 2 }, false)).to.equal(undefined);
      expect(await shown(32, { requests: 1, errors: 0 })).to.equal(undefined);
      expect(await shown(1_000)).to.equal(undefined);
    });

  it("corrects the label that set the port, also Traefik's", () => {
    const label = 'traefik.http.services.app.loadbalancer.server.port';
    const [spec, listeners] = [
      { Name: 'web', Labels: { [label]: '80' } },
      [{ port: 3000, isLoopback: false }],
    ];
    expect(wrongPort(spec, 80, listeners)?.commands[0]).to.contain(`--label-add ${label}=3000 web`);
    expect(wrongPort(spec, 3000, listeners)).to.equal(undefined);
    const named = { Name: 'web', Labels: { 'enxame.http': 'a.test:8080, *.b.test:80/api' } };
    expect(wrongPort(named, 80, listeners)?.commands[0]).to.contain(
      "'enxame.http=a.test:8080,*.b.test:3000/api' web",
    );
  });
});

describe('crashes', () => {
  const view = viewWith();
  const failed = (kind: string, slot = 1) =>
    ({ serviceId: 's', revisionId: 'r', slot, status: { state: 'failed', failure: { kind } } }) as Task;
  const cases: [string, (second: number) => Task | false, number[]][] = [
    ['a fast loop', (at) => at <= 600 && at % 6 === 0 && failed('exit'), [12, 660]],
    ['a slow loop', (at) => at <= 3_000 && at % 600 === 0 && failed('exit'), [1_200, 4_200]],
    ['one crash of each replica', (at) => at < 5 && failed('exit', at + 1), []],
    ['power cuts', (at) => at < 5 && failed('machine-restart'), []],
    ['a single lack of memory', (at) => at === 5 && failed('out-of-memory'), [5, 3_605]],
  ];
  for (const [what, crashAt, expected] of cases) {
    it(`gives the start and end of the problem, if any, for ${what}`, () => {
      const crashes = new Crashes(view);
      const found = changes((second) => {
        const task = crashAt(second);
        if (task) crashes.note(view, task, second * 1000);
        return crashes.findings(view, second * 1000)[0]?.key === 'tasks/service/web';
      });
      expect(found).to.deep.equal(expected);
    });
  }

  it('counts them for a day, and ends the problem with a new version', () => {
    const crashes = new Crashes(view);
    for (const kind of ['exit', 'out-of-memory', 'unhealthy']) crashes.note(view, failed(kind), 0);
    const [found] = crashes.findings(view, 30_000);
    expect(found?.what).to.equal(
      'Service web crashed 3 times in the last 30 seconds, once because it ran out of memory.',
    );
    expect(found?.commands[0]).to.contain('--limit-memory 1908M web   # set a memory limit');
    expect(crashes.findings(viewWith({}, 'new'), 30_000)).to.deep.equal([]);
    expect(crashes.restarts(view, 23 * 3_600_000)[0]).to.include({ count: 3, outOfMemory: 1 });
    expect(crashes.restarts(view, 25 * 3_600_000)).to.deep.equal([]);
  });
});

describe('an autoscaler at its limit', () => {
  const cases: [string, string, (second: number) => boolean, number[]][] = [
    ['lasting load with short dips', '1..2', (at) => at < 300 && at % 60 < 50, [25, 314]],
    ['short bursts', '1..2', (at) => at % 20 < 5, []],
    ['a service that only sleeps', '0..1', () => true, []],
  ];
  for (const [what, range, isHigh, expected] of cases) {
    it(`gives the start and end of the problem, if any, for ${what}`, () => {
      const view = viewWith({ 'enxame.scale': range });
      let replicas = 0;
      const troubles = new ScalingTroubles(() => ({ replicas: 2, readings: [{ replicas }] }) as Verdict);
      const found = changes((second) => {
        replicas = isHigh(second) ? 5 : 1;
        return troubles.findings(view, second * 1000).length > 0;
      });
      expect(found).to.deep.equal(expected);
    });
  }
});

describe('a certificate that is not renewed', () => {
  it('is a problem two weeks before it expires', async () => {
    const dayMs = 24 * 3_600_000;
    const store = new MemoryStore();
    const names = ['shop.test'];
    await store.propose([
      certificateTable.put({
        id: 'c',
        issuer: 'acme',
        names,
        subjects: names,
        pem: '',
        notBeforeMs: 0,
        notAfterMs: 90 * dayMs,
      }),
    ]);
    expect([70, 80].map((day) => endingCertificates(store.view(), day * dayMs)[0]?.what)).to.deep.equal([
      undefined,
      'The certificate for shop.test expires in 10 days and has not been renewed.',
    ]);
  });
});
