import { LastResort } from '#libs/faults/testing';
import { expect } from 'chai';
import { SharedWork } from './shared-work.js';

describe('work that several callers share', () => {
  it('fails for all callers if a callback throws, and restarts for the next caller', async () => {
    const last = new LastResort();
    const pulls = new SharedWork<string, { id?: string }>('pull', last.faults);
    let begun = 0;
    let aborted = false;
    const pull = (): Promise<string> =>
      pulls.run('demo:1', { listener: () => undefined }, (_emit, signal) => {
        signal.addEventListener('abort', () => (aborted = true));
        if (++begun > 1) return Promise.resolve('pulled');
        setImmediate(() => {
          throw new Error('a bug');
        });
        return new Promise(() => undefined);
      });
    last.begin();
    try {
      const words = [pull(), pull()].map((caller) => caller.catch((error: Error) => error.message));
      expect(await Promise.all(words)).to.deep.equal(['a bug', 'a bug']);
      expect([aborted, await pull(), begun]).to.deep.equal([true, 'pulled', 2]);
    } finally {
      last.end();
    }
    expect([last.ended, last.fatal]).to.deep.equal([['pull: a bug'], []]);
  });
});
