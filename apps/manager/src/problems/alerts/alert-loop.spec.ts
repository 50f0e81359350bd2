import type { Problem } from '#libs/status';
import { expect } from 'chai';
import type { Clock } from '../../timing/clock.js';
import type { EventHistory } from '../events/event-history.js';
import { MemoryStore, smallCluster } from '../../api/testing/test-api.js';
import type { ProblemWatch } from '../health/problem-watch.js';
import { AlertLoop } from './alert-loop.js';
import { destinations, queueOf } from './alert-tables.js';

class SteppedLoop extends AlertLoop {
  step(): Promise<void> {
    return this.run();
  }
}

describe('the alert loop', () => {
  it('sends no recovery message when a hung job turns into a failed one', async () => {
    const store = new MemoryStore(await smallCluster());
    const destination = { id: 'ops', name: 'ops', url: 'http://localhost', afterMs: 0, handledIndex: 0 };
    await store.propose([destinations.put({ ...destination, kind: 'webhook' })]);
    const hung: Problem = {
      key: 'job/service/report',
      check: 'job',
      object: { type: 'service', name: 'report' },
      service: 'report',
      message: 'Job report needs attention.',
      details: [],
      commands: [],
    };
    let problems: Problem[] = [];
    const loop = new SteppedLoop(
      store,
      { nowMs: () => 1 } as Clock,
      { incidents: [] } as unknown as EventHistory,
      () => undefined,
      {
        addSource: () => undefined,
        current: () => problems,
        mayBeHidden: () => false,
      } as unknown as ProblemWatch,
      {} as never,
    );
    const sentAfter = async (...found: Problem[]): Promise<string[]> => {
      problems = found;
      await loop.step();
      return queueOf(store.view(), 'ops').map(({ notice }) => notice.type);
    };
    expect(await sentAfter(hung)).to.deep.equal(['problem']);
    expect(await sentAfter({ ...hung, isEvent: true })).to.deep.equal(['problem']);
    expect(await sentAfter()).to.deep.equal(['problem', 'resolved']);
  });
});
