import type { Change, ServiceId, StoreEvent } from '#libs/model';
import { cronPauses, cronRuns, runId, type CronRun } from '#libs/orchestrator';
import { serviceFacts, serviceStates, type ClusterFacts } from '#libs/status';
import { expect } from 'chai';
import { MemoryStore, smallCluster, testTimeMs } from '../../api/testing/test-api.js';
import { describeChanges } from '../../problems/events/describe-changes.js';
import { serviceHealth } from '../../problems/health/service-health.js';

const serviceId = 's' as ServiceId;
const spec = { Name: 'report', Labels: { 'enxame.cron': '@daily' }, TaskTemplate: {} };
const endings: Record<string, Pick<CronRun, 'state' | 'reason' | 'isCancelled'>> = {
  succeeded: { state: 'succeeded' },
  failed: { state: 'failed', reason: 'a task failed' },
  cancelled: { state: 'failed', reason: 'cancelled by root', isCancelled: true },
};

function changeFor(step: string, number: number): Change {
  if (step === 'paused') return cronPauses.put({ id: serviceId, service: spec.Name, author: 'root' });
  return cronRuns.put({
    id: runId(serviceId, number),
    serviceId,
    service: spec.Name,
    number,
    trigger: 'schedule',
    scheduledAtMs: 0,
    size: { MaxConcurrent: 1, TotalCompletions: 1 },
    ...endings[step]!,
  });
}

describe('a scheduled job that fails', () => {
  for (const [steps, messages, isLasting] of [
    ['failed', 1, false],
    ['failed failed failed', 1, true],
    ['failed failed succeeded', 1, false],
    ['failed succeeded failed', 2, false],
    ['cancelled failed cancelled', 1, false],
    ['failed failed cancelled', 1, true],
    ['failed failed paused', 1, false],
  ] as const)
    it(`is ${isLasting ? 'a' : 'no'} lasting problem after: ${steps}`, async () => {
      const services = [{ id: serviceId, revisionId: 'r', spec }] as never;
      const store = new MemoryStore({ ...(await smallCluster()), services });
      const alerts: unknown[] = [];
      store.watch((event: StoreEvent) =>
        alerts.push(...describeChanges(event, store.view()).filter(({ alert }) => alert)),
      );
      for (const [index, step] of steps.split(' ').entries())
        await store.propose([changeFor(step, index + 1)]);
      const health = serviceHealth(store.view(), store.view().services.get(serviceId)!, testTimeMs);
      // A run that times out leaves no failed task behind.
      const lasting = [0, steps.endsWith('succeeded') ? 0 : 1].map((abandoned) => {
        const ServiceStatus = { RunningTasks: 0, DesiredTasks: 0 };
        const job = serviceFacts({ Spec: spec, ServiceStatus }, { ...health, abandoned });
        const found = serviceStates({ services: [job] } as ClusterFacts);
        return found.some(({ kind, isEvent }) => kind === 'wrong' && !isEvent);
      });
      expect([alerts.length, ...lasting]).to.deep.equal([messages, isLasting, isLasting]);
    });
});
