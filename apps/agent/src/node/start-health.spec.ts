import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { StartHealth } from './start-health.js';

describe('start health', () => {
  it('probes with a minimal container, and retries until that works', async () => {
    const outcomes = ['no space left on device', 'no space left on device', 'out of memory', undefined];
    const told: (string | undefined)[] = [];
    let probes = 0;
    const health = new StartHealth({
      probe: async () => {
        const outcome = outcomes[probes++];
        if (outcome !== undefined) throw new Error(outcome);
      },
      changed: () => told.push(health.fault),
      log: () => undefined,
      pauseMs: { first: 1, max: 4 },
    });
    health.suspect();
    // This has no effect while a probe is running.
    health.suspect();
    await eventually(() => told.length >= 3);
    expect(told).to.deep.equal([
      'this node cannot start containers: no space left on device',
      'this node cannot start containers: out of memory',
      undefined,
    ]);
    expect(probes).to.equal(4);
  });

  it('is not affected by a bad image or command', async () => {
    let probes = 0;
    const health = new StartHealth({
      probe: async () => void (probes += 1),
      changed: () => expect.fail('nothing has changed'),
      log: () => undefined,
    });
    health.suspect();
    await Promise.resolve();
    await new Promise((resolve) => setImmediate(resolve));
    health.suspect();
    expect([probes, health.fault]).to.deep.equal([2, undefined]);
    health.stop();
  });
});
