import { expect } from 'chai';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ContainerHealth } from '../contract.js';
import { HealthMonitor } from './health-monitor.js';
import { startingHealth } from './health-state.js';

describe('early health checks', () => {
  /** Returns the states of the first 100 s, for a program that is ready after `readyAtMs`. */
  async function statesOf(readyAtMs: number, more: Partial<ContainerHealth>): Promise<string[]> {
    const health = {
      test: [],
      intervalMs: 30_000,
      timeoutMs: 1_000,
      startPeriodMs: 0,
      startIntervalMs: 5_000,
      retries: 3,
      ...more,
    };
    const states: string[] = [];
    let nowMs = 0;
    let timer = { atMs: 0, callback: (): void => undefined };
    new HealthMonitor({
      health,
      clock: {
        nowMs: () => nowMs,
        setTimeout(callback, delayMs) {
          timer = { atMs: nowMs + delayMs, callback };
          return () => undefined;
        },
      },
      startedAtMs: 0,
      state: startingHealth,
      probe: async () => ({ exitCode: nowMs >= readyAtMs ? 0 : 1, output: '' }),
      onState: ({ status }) => states.push(`${Math.round(nowMs / 1_000)} s ${status}`),
      onError: (error) => states.push(String(error)),
    }).start();
    while (timer.atMs < 100_000) {
      nowMs = timer.atMs;
      timer.callback();
      await nextTurn();
    }
    return states;
  }

  it('notice a success within a second, and then stop', async () => {
    expect(await statesOf(12_000, { probesEarly: true })).to.deep.equal([
      '12 s healthy',
      '42 s healthy',
      '72 s healthy',
    ]);
  });

  it('change nothing when they fail', async () => {
    for (const more of [{ probesEarly: true }, {}] as const)
      expect(await statesOf(Infinity, more)).to.deep.equal([
        '30 s starting',
        '60 s starting',
        '90 s unhealthy',
      ]);
  });

  it('run only if they are asked for', async () => {
    expect((await statesOf(12_000, {}))[0]).to.equal('30 s healthy');
  });
});
