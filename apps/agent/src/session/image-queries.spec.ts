import { setImmediate as turn } from 'node:timers/promises';
import { expect } from 'chai';
import type { NodeIdentity } from '#libs/pki';
import type { session } from '#libs/rpc';
import { ImageQueries } from './image-queries.js';
import { Questions } from './questions.js';

function connected() {
  const questions = new Questions();
  const sent: session.ImageQuery[] = [];
  const queries = new ImageQueries({
    questions,
    send: (body) => {
      if (body.$case === 'imageQuery') sent.push(body.imageQuery);
    },
    sessionAgeMs: () => 60_000,
    isStopped: () => false,
    identity: () => ({ identity: { nodeId: 'self' } }) as NodeIdentity,
    isManager: () => false,
  });
  return {
    sent,
    /** Resolves with the URL of the node that has the image. */
    locate: async (reference: string) =>
      (await queries.locate(reference, { isHeld: true }))?.peers[0]?.baseUrl,
    answer(index: number, address: string): void {
      const locations = [{ nodeId: 'holder', address, enginePort: 2378, listsTags: true }];
      questions.answered({ queryId: sent[index]!.queryId, locations, tags: [], awaitsManagers: false });
    },
  };
}

describe('image queries', () => {
  it('asks the leader once per image for tasks that arrive together', async () => {
    const { sent, locate, answer } = connected();
    const located = Promise.all([locate('web:1'), locate('db:1'), locate('web:1')]);
    await turn();
    expect(sent.map(({ reference }) => reference)).to.deep.equal(['web:1', 'db:1']);
    answer(0, '10.0.0.1');
    answer(1, '10.0.0.2');
    expect(await located).to.deep.equal([
      'https://10.0.0.1:2378',
      'https://10.0.0.2:2378',
      'https://10.0.0.1:2378',
    ]);
  });

  it('asks again for a task that arrives after the query was sent', async () => {
    const { locate, answer } = connected();
    const first = locate('web:1');
    await turn();
    const second = locate('web:1');
    await turn();
    answer(0, '10.0.0.1');
    answer(1, '10.0.0.2');
    expect([await first, await second]).to.deep.equal(['https://10.0.0.1:2378', 'https://10.0.0.2:2378']);
  });
});
