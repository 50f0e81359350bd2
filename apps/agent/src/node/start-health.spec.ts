import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { StartHealth } from './start-health.js';

describe('start health', () => {
  it('is asked of a start of nothing, and again until that works', async () => {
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
    // While one is on its way, there is nothing to ask.
    health.suspect();
    await eventually(() => told.length >= 3);
    expect(told).to.deep.equal([
      'this node cannot start containers: no space left on device',
      'this node cannot start containers: out of memory',
      undefined,
    ]);
    expect(probes).to.equal(4);
  });

  it('is no matter of an image or a command', async () => {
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
