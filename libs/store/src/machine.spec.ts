import { expect } from 'chai';
import { encodeChanges, encodeEntry } from './entry.js';
import { StoreMachine } from './machine.js';

describe('the state machine', () => {
  it("tells watchers each transaction's own author", () => {
    const machine = new StoreMachine();
    const authors: unknown[] = [];
    machine.watch(({ changes }) => authors.push(...changes.map(({ author }) => author)));
    const transactions = ['a', 'b', 'c'].map((id) =>
      encodeChanges([{ op: 'put', table: 'alerts/mute', object: { id } }]),
    );
    machine.apply({ index: 1, term: 1, data: encodeEntry(transactions, 0, [], ['ana', undefined, 'bo']) });
    expect(authors).to.deep.equal(['ana', undefined, 'bo']);
  });
});
