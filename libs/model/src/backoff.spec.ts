import { expect } from 'chai';
import { backoffMs, withJitter } from './backoff.js';

describe('the delay before a retry', () => {
  it('doubles with each failure, and stays at its limit however many follow', () => {
    const delays = [1, 2, 3, 4, 5_000].map((failures) => backoffMs({ first: 100, max: 500 }, failures));
    expect(delays).to.deep.equal([100, 200, 400, 500, 500]);
  });

  it('loses at most half to jitter', () => {
    expect([0, 0.5, 1].map((fraction) => withJitter(400, fraction))).to.deep.equal([200, 300, 400]);
  });
});
