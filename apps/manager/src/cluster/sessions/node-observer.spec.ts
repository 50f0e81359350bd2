import { expect } from 'chai';
import { NodeObserver } from './node-observer.js';
import { linkKeyPauseMs } from './node-states.js';
import { plainNode } from './testing/example-cluster.js';
import { MemoryStore } from './testing/memory-store.js';

describe('NodeObserver', () => {
  it('writes new link keys one at a time as time passes', async () => {
    let nowMs = 0;
    const store = new MemoryStore(() => nowMs);
    const nodes = [plainNode('a', 1, 'ready'), plainNode('b', 2, 'ready')];
    await store.propose(nodes.map((object) => ({ op: 'put', table: 'nodes', object })));
    const clock = { nowMs: () => nowMs };
    const observer = new NodeObserver({ store, clock, heartbeatPeriodMs: () => 1e6, log: () => undefined });
    observer.start();
    for (const linkKey of ['old', 'new']) {
      for (const { id, description, status } of nodes) {
        observer.registered(id, { description, address: status.address, enginePort: 2378, linkKey });
        await observer.reconcile(id);
      }
    }
    const keysAfter = async (ms: number): Promise<unknown[]> => {
      nowMs += ms;
      await observer.timePassed();
      return Array.from(store.view().nodes.all(), ({ status }) => status.linkKey);
    };
    expect(await keysAfter(1)).to.deep.equal(['old', 'old']);
    expect(await keysAfter(linkKeyPauseMs)).to.deep.equal(['new', 'old']);
    expect(await keysAfter(1)).to.deep.equal(['new', 'old']);
    expect(await keysAfter(linkKeyPauseMs)).to.deep.equal(['new', 'new']);
  });
});
