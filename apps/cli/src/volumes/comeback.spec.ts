import { expect } from 'chai';
import { Comeback, type Verdict } from './comeback.js';

describe('the wait for the services of a restored volume', () => {
  /** Polls every second. Task number N ends after `livesMs[N]`, and the next one runs at once, or after `delayMs`. */
  function outcome(
    livesMs: number[],
    { monitorMs = 5_000, delayMs = 0, fails = true } = {},
  ): [Verdict, number] {
    const comeback = new Comeback(0);
    for (let [nowMs, index, startMs] = [0, 0, 0]; ; nowMs += 1_000) {
      if (nowMs >= startMs + (livesMs[index] ?? livesMs.at(-1)!))
        [index, startMs] = [index + 1, nowMs + delayMs];
      const isUp = nowMs >= startMs;
      const verdict = comeback.judge(
        {
          waitingTasks: isUp ? [] : ['db.1: ready'],
          runningTasks: isUp ? [`task-${index}`] : [],
          failedTasks: Array.from({ length: fails ? index : 0 }, () => 'db.1: exit 1'),
          hasTasks: true,
          needsUser: false,
          monitorMs,
        },
        nowMs,
      );
      if (verdict !== undefined) return [verdict, nowMs];
    }
  }

  it("succeeds after the service's monitor time", () => {
    const [verdict, afterMs] = outcome([Infinity], { monitorMs: 30_000 });
    expect([verdict.isBack, afterMs]).to.deep.equal([true, 30_000]);
  });

  for (const delayMs of [0, 5_000])
    it(`fails if the tasks crash late in the monitor time, and restart after ${delayMs} ms`, () => {
      expect(outcome([10_000], { monitorMs: 30_000, delayMs })[0]).to.deep.equal({
        isBack: false,
        task: 'db.1: exit 1',
      });
    });

  it('is not convinced by a task that lives a little longer than the one that crashed', () => {
    expect(outcome([4_000, 6_000], { delayMs: 1_000 })[0].isBack).to.equal(false);
  });

  it('fails if the tasks keep exiting with 0', () => {
    expect(outcome([3_000], { fails: false })[0].isBack).to.equal(false);
  });

  it('mentions a crash that the service has recovered from', () => {
    expect(outcome([2_000, Infinity])[0])
      .to.have.property('seen')
      .that.contains('a task failed: db.1: exit 1');
  });

  it('says so if no task has tried the data', () => {
    expect(new Comeback(0).judge({ waitingTasks: [], needsUser: false, hasTasks: false }, 0))
      .to.have.property('seen')
      .that.contains('no service has tried it');
  });
});
