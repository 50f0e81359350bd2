import { expect } from 'chai';
import { EventEmitter, once } from 'node:events';
import { LeaderLoop } from './leader-loop.js';
import { MemoryStore } from './sessions/testing/memory-store.js';

describe('a leader loop', () => {
  it('runs at the start, after a failure, when it asked to and after its changes, until it is stopped', async () => {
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
});
