import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { EventEmitter, once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { LeaderLoop } from './leader-loop.js';
import { MemoryStore } from '../cluster/sessions/testing/memory-store.js';

describe('a leader loop', () => {
  it('runs at the start, after a failure, at the time that it requested and after relevant changes, until it is stopped', async () => {
    const store = new MemoryStore(Date.now);
    const events = new EventEmitter();
    const seen: string[] = [];
    let runs = 0;
    class Loop extends LeaderLoop {
      protected override begin(): (() => void)[] {
        return [() => seen.push('ended')];
      }

      protected async run(): Promise<void> {
        if (++runs === 1) throw new Error('no');
        if (runs === 2) this.wakeAt(Date.now() + 1);
        else events.emit('ran');
      }
    }
    const loop = new Loop({
      store,
      clock: { nowMs: Date.now },
      log: (_, message) => seen.push(message),
      name: 'test',
      failure: 'cannot test',
      retryMs: { first: 1, max: 1 },
      runsAfter: ({ table }) => table === 'clusters',
    });
    loop.start();
    await once(events, 'ran');
    await Promise.all([
      once(events, 'ran'),
      store.propose([{ op: 'put', table: 'clusters', object: { id: 'c' } as never }]),
    ]);
    await loop.stop();
    expect(seen).to.deep.equal(['cannot test', 'ended']);
    expect(loop.reconciler.report()).to.nested.include({
      state: 'off',
      runs: 4,
      failures: 1,
      'last.cause': 'clusters changed',
    });
  });

  it('stops its frequent runs while it is idle, and resumes them after a change', async () => {
    const store = new MemoryStore(Date.now);
    let runs = 0;
    class Loop extends LeaderLoop {
      protected override isIdle(): boolean {
        return store.view().cluster === undefined;
      }

      protected async run(): Promise<void> {
        runs++;
      }
    }
    const loop = new Loop({
      store,
      clock: { nowMs: Date.now },
      log: () => undefined,
      name: 'test',
      failure: 'cannot test',
      everyMs: 1,
      runsAfter: () => true,
    });
    loop.start();
    await eventually('the first run', () => runs > 0);
    await sleep(30);
    expect(runs).to.equal(1);
    await store.propose([{ op: 'put', table: 'clusters', object: { id: 'c' } as never }]);
    await eventually('frequent runs', () => runs > 10);
    await loop.stop();
  });
});
