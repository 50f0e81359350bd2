import { expect } from 'chai';
import { judgeServices, onceSteady } from './restore-data.js';

describe('the wait for the services of a restored cluster', () => {
  /** Polls every second while each task of the service exits after `lifeMs`. */
  function outcome(lifeMs: number): { down: string[]; afterMs: number } {
    const seenRunningMs = new Map<string, number>();
    for (let nowMs = 0; ; nowMs += 1_000) {
      const failures = Math.floor(nowMs / lifeMs);
      const tasks = Array.from({ length: failures + 1 }, (_, index) => ({
        ID: `task-${index}`,
        ServiceID: 'db',
        DesiredState: index < failures ? 'shutdown' : 'running',
        Status: { State: index < failures ? 'failed' : 'running' },
      }));
      const { down, isFinal } = judgeServices(onceSteady(tasks, seenRunningMs, nowMs));
      if (isFinal) return { down, afterMs: nowMs };
    }
  }

  it('succeeds once a task has run for five seconds', () => {
    expect(outcome(Infinity)).to.deep.equal({ down: [], afterMs: 5_000 });
  });

  it('reports a service whose tasks keep exiting, although every poll finds one running', () => {
    expect(outcome(3_000)).to.deep.equal({ down: ['db'], afterMs: 12_000 });
  });
});
