import { expect } from 'chai';
import { drain } from './drain.js';

/** Ten times as fast as the clock on the wall. */
const nowMs = (): number => performance.now() * 10;

describe('draining a task', () => {
  async function waitedMs(next: () => { received: number; sent: number }, graceMs = 5000): Promise<number> {
    const startedAtMs = nowMs();
    await drain({
      graceMs,
      proxyMs: 0,
      isOver: () => false,
      isLast: () => false,
      count: async () => ({ active: 1, known: 1, direct: [] }),
      sockets: async () => [
        { name: 'a client', idleMs: 0, awaitsAnswer: false, hasUnsent: false, ...next() },
      ],
      nowMs,
    });
    return nowMs() - startedAtMs;
  }

  it('does not wait for a client that sends request after request', async () => {
    let requests = 0;
    expect(await waitedMs(() => ({ received: ++requests, sent: requests }))).to.be.within(1000, 4000);
  });

  it('waits for a download until the grace period ends', async () => {
    let segments = 0;
    expect(await waitedMs(() => ({ received: 1, sent: ++segments }))).to.be.at.least(5000);
  });
});
