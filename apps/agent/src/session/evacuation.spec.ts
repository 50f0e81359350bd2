import { expect } from 'chai';
import { drainWaitMs, evacuate, leaderWaitMs } from './evacuation.js';

/** The steps of an evacuation in virtual time. */
async function stepsOf(given: { hasLeader(atMs: number): boolean; drainedAtMs?: number }): Promise<string[]> {
  const steps: string[] = [];
  let nowMs = 0;
  const step = (name: string) => async () => void steps.push(`${name} at ${nowMs}`);
  await evacuate({
    requestDrain: step('request'),
    hasLeader: () => given.hasLeader(nowMs),
    countServing: () => (nowMs < (given.drainedAtMs ?? Infinity) ? 2 : 0),
    withdrawEndpoints: step('withdraw'),
    stopTasks: step('stop'),
    sleep: async (ms) => void (nowMs += ms),
    log: () => undefined,
  });
  return steps;
}

describe('a node whose machine shuts down', () => {
  it('lets the leader drain it, also across an election', async () => {
    const steps = await stepsOf({ hasLeader: (atMs) => atMs < 1000 || atMs > 4000, drainedAtMs: 8000 });
    expect(steps).to.deep.equal(['request at 0', 'stop at 8000']);
  });

  it('withdraws its endpoints by itself without a leader', async () => {
    const steps = await stepsOf({ hasLeader: () => false });
    expect(steps).to.deep.equal(['request at 0', `withdraw at ${leaderWaitMs}`, `stop at ${leaderWaitMs}`]);
  });

  it('does not wait for ever for replacements', async () => {
    const steps = await stepsOf({ hasLeader: () => true });
    expect(steps).to.deep.equal(['request at 0', `withdraw at ${drainWaitMs}`, `stop at ${drainWaitMs}`]);
  });
});
