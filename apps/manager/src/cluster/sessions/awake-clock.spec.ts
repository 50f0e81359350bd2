import { expect } from 'chai';
import { AwakeClock } from './awake-clock.js';
import { NodeObserver } from './node-observer.js';
import { plainNode } from './testing/example-cluster.js';
import { MemoryStore } from './testing/memory-store.js';

describe('a new leader that stalls', () => {
  it('does not count that time against a node that has yet to connect', async () => {
    let nowMs = 0;
    const store = new MemoryStore(() => nowMs);
    const node = plainNode('a', 1, 'ready');
    await store.propose([{ op: 'put', table: 'nodes', object: node }]);
    const clock = new AwakeClock({ nowMs: () => nowMs }, () => 500);
    const observer = new NodeObserver({ store, clock, heartbeatPeriodMs: () => 1_000, log: () => undefined });
    observer.start();
    const stateAfter = async (looks: number, apartMs: number): Promise<string> => {
      for (let look = 0; look < looks; look++) {
        nowMs += apartMs;
        await observer.timePassed();
      }
      return store.view().nodes.get(node.id)!.status.state;
    };
    expect(await stateAfter(2, 16_000)).to.equal('unknown');
    expect(await stateAfter(35, 250)).to.equal('unknown');
    expect(await stateAfter(1, 250)).to.equal('down');
  });
});
