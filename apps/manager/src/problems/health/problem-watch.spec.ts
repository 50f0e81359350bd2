import { observationsPath } from '#libs/status';
import { expect } from 'chai';
import { openAlerts } from '../alerts/alert-tables.js';
import {
  managerId,
  openTestApi,
  smallCluster,
  testTimeMs,
  type TestApi,
} from '../../api/testing/test-api.js';
import type { EventRecord } from '../events/event-record.js';
import { endOf } from '../events/problem-recorder.js';
import { ProblemWatch } from './problem-watch.js';
import type { ObservationsDto } from './status.dto.js';

describe("a new leader's problem watch", () => {
  const key = 'requests/service/web';
  const beganAtMs = testTimeMs - 3 * 3_600_000;
  let api: TestApi, watch: ProblemWatch, nowMs: number;

  const failing = (name: string): EventRecord => ({
    id: name,
    atMs: beganAtMs,
    kind: 'problem',
    name,
    level: 'problem',
    message: 'Requests are failing.',
    service: name,
    problemKey: `requests/service/${name}`,
  });
  const shown = async () => ((await api.call('GET', observationsPath)).body as ObservationsDto).findings;

  /** The keys of the failing requests that would start an alert. */
  async function passAfter(requests: number, errors: number): Promise<string[]> {
    nowMs += 10_000;
    const services = {
      [api.store.view().serviceByName('web')!.id]: { routes: { web: { requests, errors } } },
    };
    api.traffic.receive(managerId, { services });
    await new Promise((resolve) => {
      watch.subscribe(resolve);
      watch.reconciler.kick('time passed');
    });
    return watch.current()!.flatMap((each) => (each.check === 'requests' ? each.key : []));
  }

  beforeEach(async () => {
    nowMs = testTimeMs;
    const services = ['web', 'recovered', 'restored'].map((Name) => ({
      id: Name,
      revisionId: 'r',
      spec: {
        Name,
        Labels: { 'enxame.http': `${Name}.test` },
        Mode: { Replicated: { Replicas: 1 } },
        TaskTemplate: {},
      },
    }));
    api = await openTestApi({ ...(await smallCluster()), services: services as never }, undefined, {
      clock: { nowMs: () => nowMs },
      addDuties: (duties) => void (watch = duties.find((duty) => duty instanceof ProblemWatch)!),
    });
    for (const name of ['web', 'recovered', 'removed']) api.history.add(failing(name));
    api.history.add(endOf(failing('recovered'), beganAtMs + 1_000));
    await api.history.flush();
    watch.start();
  });
  afterEach(async () => {
    await watch.stop();
    await api.close();
  });

  it('shows an open problem at once, and neither starts nor ends its alert until requests succeed', async () => {
    expect((await shown()).map((each) => each.key)).to.deep.equal([key]);
    expect([await passAfter(0, 0), watch.mayBeHidden(key)]).to.deep.equal([[], true]);
    expect(watch.mayBeHidden('requests/service/removed')).to.equal(false);
    expect([await passAfter(20, 0), watch.mayBeHidden(key), await shown()]).to.deep.equal([[], false, []]);
  });

  it('counts each crash of the last day once, even if its task is deleted', async () => {
    await watch.stop();
    const put = (table: string, object: object) => api.store.propose([{ op: 'put', table, object } as never]);
    await put('revisions', {
      id: 'r',
      serviceId: 'web',
      serviceName: 'web',
      serviceLabels: {},
      taskTemplate: {},
    });
    for (const kind of ['out-of-memory', 'machine-restart', 'unhealthy', 'exit']) {
      const status = { state: 'failed', atMs: nowMs, message: '', failure: { kind } };
      await put('tasks', {
        id: kind,
        serviceId: 'web',
        revisionId: 'r',
        slot: 1,
        networks: [],
        desiredState: 'shutdown',
        status,
      });
      if (kind !== 'exit') await api.store.propose([{ op: 'delete', table: 'tasks', id: kind as never }]);
    }
    await api.history.flush();
    watch.start();
    expect((await watch.observations()).restarts).to.deep.equal([
      { service: 'web', count: 3, outOfMemory: 1, lastAt: new Date(nowMs).toISOString() },
    ]);
  });

  it('shows the problem of an open alert that the history lacks, as after a restore', async () => {
    await watch.stop();
    const subject = {
      key: 'requests/service/restored',
      service: 'restored',
      message: '',
      details: [],
      commands: [],
    };
    await api.store.propose([openAlerts.put({ id: subject.key, subject, sinceMs: beganAtMs, sentAtMs: {} })]);
    watch.start();
    expect((await shown()).map((each) => each.key)).to.have.members([key, subject.key]);
  });

  it('keeps the time at which a problem began', async () => {
    await passAfter(20, 20);
    await passAfter(20, 20);
    expect(await passAfter(20, 20)).to.deep.equal([key]);
    expect((await shown())[0]).to.include({ key, beganAtMs });
  });
});
