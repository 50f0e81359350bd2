import { expect } from 'chai';
import { drain } from './drain.js';

/** The test clock advances by this much at each poll, so a slow machine does not change the measured wait. */
const pollIntervalMs = 500;

describe('draining a task', () => {
  async function waitedMs(next: () => { received: number; sent: number }, graceMs = 5000): Promise<number> {
    let polls = 0;
    const nowMs = (): number => Math.max(0, polls - 1) * pollIntervalMs;
    await drain({
      graceMs,
      requestAgeMsMax: graceMs,
      proxyMs: 0,
      isOver: () => {
        polls++;
        return false;
      },
      isLast: () => false,
      count: async () => ({ active: 1, known: 1, direct: [] }),
      sockets: async () => [
        { name: 'a client', idleMs: 0, awaitsAnswer: false, hasUnsent: false, ...next() },
      ],
      nowMs,
    });
    return nowMs();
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
