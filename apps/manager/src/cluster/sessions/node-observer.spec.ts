import { expect } from 'chai';
import { NodeObserver } from './node-observer.js';
import { announcedRestartGraceMs, linkKeyPauseMs } from './node-states.js';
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

  it('counts a node that was up as unheard until it connects, or for a minute, also once it is down', async () => {
    let nowMs = 0;
    const store = new MemoryStore(() => nowMs);
    const nodes = [
      plainNode('back', 1, 'ready'),
      plainNode('silent', 2, 'ready'),
      plainNode('gone', 3, 'down'),
    ];
    await store.propose(nodes.map((object) => ({ op: 'put', table: 'nodes', object })));
    const clock = { nowMs: () => nowMs };
    const observer = new NodeObserver({ store, clock, heartbeatPeriodMs: () => 5_000, log: () => undefined });
    const unheard = () => nodes.map(({ id }) => id).filter((id) => observer.isUnheard(id));
    observer.start();
    expect(unheard()).to.deep.equal(['back', 'silent']);
    const { id, description, status } = nodes[0]!;
    observer.registered(id, { description, address: status.address });
    nowMs = announcedRestartGraceMs - 1;
    await observer.timePassed();
    expect(store.view().nodes.get(nodes[1]!.id)!.status.state).to.equal('down');
    expect(unheard()).to.deep.equal(['silent']);
    nowMs += 1;
    expect(unheard()).to.deep.equal([]);
  });
});
