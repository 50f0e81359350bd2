import { expect } from 'chai';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { MemoryStore, smallCluster } from '../../api/testing/test-api.js';
import { commonDirectives } from './directives.js';

describe('the directives for all nodes', () => {
  it("do not keep the cluster's earlier state in memory", async () => {
    const { directives, state } = await smallCluster()
      .then((objects) => new MemoryStore(objects).view())
      .then((view) => ({
        directives: commonDirectives(view, new Map(), 0),
        state: new WeakRef(view),
      }));
    await nextTurn();
    setFlagsFromString('--expose-gc');
    (runInNewContext('gc') as () => void)();
    expect([directives.wanted === undefined, state.deref() === undefined]).to.deep.equal([false, true]);
  });
});
