import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises';
import { Reconciler, type ReconcilerOptions } from './reconciler.js';

describe('Reconciler', () => {
  let nowMs = 0;
  const failures: unknown[] = [];
  const made = (run: ReconcilerOptions['run'], retryMs = { first: 5, max: 20 }): Reconciler =>
    new Reconciler({
      name: 'test',
      run,
      retryMs,
      failed: (error) => failures.push(error),
      nowMs: () => nowMs,
    });
  beforeEach(() => {
    nowMs = 1_000;
    failures.length = 0;
  });

  it('runs once for all kicks in one turn, and once more for kicks during the run', async () => {
    let runs = 0;
    let isAlone = true;
    const reconciler = made(async () => {
      expect(isAlone).to.equal(true);
      isAlone = false;
      if (++runs === 1) for (const cause of ['one', 'two']) reconciler.kick(cause);
      await sleep(2);
      isAlone = true;
    });
    reconciler.kick('too early');
    reconciler.start();
    reconciler.kick('again');
    await eventually(() => reconciler.report().state === 'idle');
    expect(runs).to.equal(2);
    nowMs += 500;
    expect(reconciler.report()).to.deep.equal({
      name: 'test',
      state: 'idle',
      runs: 2,
      failures: 0,
      last: { cause: 'one', agoMs: 500, tookMs: 0 },
    });
    await reconciler.stop();
    reconciler.kick('too late');
    await sleep(5);
    expect([runs, reconciler.report().state]).to.deep.equal([2, 'off']);
  });

  it('retries with a growing delay, and reports why it failed', async () => {
    const startedAt: number[] = [];
    const reconciler = made(async () => {
      startedAt.push(performance.now());
      if (startedAt.length < 4) throw new Error(`no ${startedAt.length}`);
    });
    reconciler.start();
    await eventually(() => startedAt.length >= 3);
    expect(reconciler.report()).to.deep.include({ state: 'resting', failures: 3 });
    expect(reconciler.report().last).to.deep.include({ cause: 'the last run failed', error: 'no 3' });
    await eventually(() => startedAt.length >= 4);
    const rests = startedAt.slice(1).map((at, i) => at - (startedAt[i] ?? 0));
    for (const [i, least] of [4, 9, 19].entries()) expect(rests[i]).to.be.at.least(least);
    expect(failures).to.have.length(3);
    await reconciler.stop();
  });

  it('stops while it is waiting between runs', async () => {
    const reconciler = made(async () => 60_000);
    reconciler.start();
    await eventually(() => reconciler.report().state === 'resting');
    reconciler.kick('waits for the end of the rest');
    const stopped = reconciler.stop().then(() => 'stopped');
    expect(await Promise.race([stopped, turn('still resting')])).to.equal('stopped');
    expect(reconciler.report().runs).to.equal(1);
  });
});
