import { expect } from 'chai';
import { copyLive } from './snapshots.js';

describe('the live passes of a snapshot', () => {
  it('begin beside other work, and go no further if that fails', async () => {
    let passes = 0;
    const copier = { pass: async () => ({ workMs: ++passes }) };
    const failed = Promise.reject(new Error('the target is gone'));
    const outcome = await copyLive(copier, new AbortController().signal, failed).catch(String);
    expect([outcome, passes]).to.deep.equal(['Error: the target is gone', 1]);
  });
});
