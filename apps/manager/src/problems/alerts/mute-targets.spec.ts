import { supportedFeatures, type Change } from '#libs/model';
import { expect } from 'chai';
import { MemoryStore, smallCluster } from '../../api/testing/test-api.js';
import type { AlertSender } from './alert-sender.js';
import { destinations, mutedUntilMs, mutes, queuedMessages } from './alert-tables.js';
import { DeliveryLoop } from './delivery-loop.js';
import { muteToEnd, muteToSet } from './mute-targets.js';

describe('a mute', () => {
  const subject = { key: 'k', message: 'Down.', details: [], commands: [], node: 'node-2' };
  const mute = (id: string): Change => mutes.put({ id, untilMs: 9, author: 'root' });

  /** The name `node-2` fits a node and a destination. */
  async function storeWith(features: readonly string[], ...changes: Change[]): Promise<MemoryStore> {
    const store = new MemoryStore(await smallCluster());
    await store.propose([
      ...store
        .view()
        .managers()
        .map(
          ({ id, description }): Change => ({
            op: 'patch',
            table: 'nodes',
            id,
            fields: { description: { ...description, features: [...features] } },
          }),
        ),
      ...['node-2', 'ops'].map((name) =>
        destinations.put({
          id: name,
          name,
          kind: 'webhook',
          url: 'http://localhost',
          afterMs: 0,
          handledIndex: 0,
        }),
      ),
      ...changes,
    ]);
    return store;
  }

  it('needs a kind only if the name fits several', async () => {
    const view = (await storeWith(supportedFeatures, mute('node:node-1'))).view();
    expect(['ops', 'node:node-2'].map((target) => muteToSet(view, target, 0))).to.deep.equal([
      'destination:ops',
      'node:node-2',
    ]);
    expect(() => muteToSet(view, 'node-2', 0)).to.throw('write node:node-2 or destination:node-2');
    expect(() => muteToSet(view, 'stack:ops', 0)).to.throw('no stack is named ops');
    expect(muteToEnd(view, 'node-1', 0)).to.equal('node:node-1');
  });

  it('is stored by its bare name while a manager would ignore the kind', async () => {
    const view = (await storeWith([], mute('node-1'))).view();
    expect(muteToSet(view, 'destination:ops', 0)).to.equal('ops');
    expect(() => muteToSet(view, 'destination:node-2', 0)).to.throw('can only be muted together');
    expect(muteToEnd(view, 'node:node-1', 0)).to.equal('node-1');
  });

  for (const [id, expected] of [
    ['destination:node-2', [0, 9]],
    ['node:node-2', [9, 0]],
    ['node-2', [9, 9]],
  ] as const)
    it(`of ${id} covers only what it names`, async () => {
      const view = (await storeWith(supportedFeatures, mute(id))).view();
      const other = { ...subject, node: 'node-1' };
      expect([mutedUntilMs(view, subject, 'ops'), mutedUntilMs(view, other, 'node-2')]).to.deep.equal(
        expected,
      );
    });

  it("holds back a destination's waiting messages until it ends", async () => {
    const notice = { ...subject, id: '1', type: 'resolved' as const, sinceMs: 0, atMs: 0 };
    const store = await storeWith(
      supportedFeatures,
      mute('destination:ops'),
      queuedMessages.put({ id: 'ops/1', notice }),
    );
    let [nowMs, sent] = [0, 0];
    const sender = { send: async () => void sent++, outcomeChanges: () => [] } as unknown as AlertSender;
    const leadership = { current: async () => undefined } as never;
    const loop = new DeliveryLoop(
      store,
      store,
      { nowMs: () => nowMs },
      leadership,
      {} as never,
      () => undefined,
      sender,
    );
    const sentAfterRun = async (): Promise<number> => {
      loop.reconciler.kick('a test');
      for (let turn = 0; turn < 20; turn++) await new Promise(setImmediate);
      return sent;
    };
    loop.start();
    const during = await sentAfterRun();
    nowMs = 9;
    const after = await sentAfterRun();
    await loop.stop();
    expect([during, after]).to.deep.equal([0, 1]);
  });
});
