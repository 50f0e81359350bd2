import { expect } from 'chai';
import { withCurrentPlan } from './current-plan.js';

describe('confirming a plan', () => {
  /** The server gives these warnings in turn, and then keeps the last. */
  const dialogWith = (...answers: string[][]) =>
    withCurrentPlan({
      read: async () => ({ warnings: (answers.length > 1 ? answers.shift() : answers[0]) ?? [] }),
      show: ({ warnings }) => ({ title: 'Drain a?', text: warnings.join(', ') }),
      act: async () => 'drained',
    });

  it('acts if no warning is new', async () => {
    const dialog = await dialogWith(['db goes down', 'web goes down'], ['web goes down']);
    expect(await dialog.run()).to.equal('drained');
  });

  it('asks again if it would replace a value that the user has not seen', async () => {
    let before = 'shop:1';
    const dialog = await withCurrentPlan({
      read: async () => ({ warnings: [], differences: [{ before, after: 'shop:3' }] }),
      show: ({ differences }) => ({ title: `Replace ${differences[0]!.before}?` }),
      act: async () => 'updated',
    });
    before = 'shop:2';
    expect(await dialog.run()).to.include({ title: 'The plan has changed. Replace shop:2?' });
  });

  it('asks again if a warning is new', async () => {
    const again = await (await dialogWith([], ['db goes down'])).run();
    if (typeof again === 'string') expect.fail('acted without asking');
    expect(again).to.include({ title: 'The plan has changed. Drain a?', text: 'db goes down' });
    expect(await again.run()).to.equal('drained');
  });
});
