import { expect } from 'chai';
import { RequestMonitor, type RequestMonitorOptions } from './request-monitor.js';

describe('requests that HAProxy has retried on another task', () => {
  async function blamed(otherRevision: string, traffic?: object): Promise<string[]> {
    const endpoints = [
      { taskId: 't1', revisionId: otherRevision },
      { taskId: 't2', revisionId: 'r2' },
    ];
    const retries: string[] = [];
    let tick = (): Promise<unknown> => Promise.resolve();
    const monitor = new RequestMonitor({
      haproxy: { send: async () => [`web,t2.r2${','.repeat(14)}1,2`] },
      traffic: {
        start: (read: typeof tick) => (tick = read),
        record: () => undefined,
        recordRetry: ({ revisionId }: { revisionId: string }, times: number) =>
          retries.push(`${revisionId} ${times}`),
      },
      endpointsOf: () => ({ id: 's', name: 'web', endpoints, traffic }),
      backends: () => new Map([['web', { route: 'web', serviceId: 's' }]]),
    } as unknown as RequestMonitorOptions);
    monitor.start();
    monitor.finished({ route: 'web', serviceId: 's', status: 200, retries: 1 } as never);
    await tick();
    return retries;
  }

  it('count against their version while another one serves', async () => {
    expect(await blamed('r1')).to.deep.equal(['r2 3']);
    expect(await blamed('r2')).to.deep.equal([]);
  });

  it('are not counted twice for a canary', async () => {
    expect(await blamed('r1', { revisionId: 'r2', percent: 10 })).to.deep.equal([]);
  });
});
