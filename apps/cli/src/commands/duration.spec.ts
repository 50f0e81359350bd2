import { expect } from 'chai';
import { parseDuration } from './duration.js';

describe('a duration option', () => {
  it('accepts combined units and fractions, but not a number without a unit', () => {
    expect(['1h30m', '1.5m', '90d'].map(parseDuration)).to.deep.equal([5_400, 90, 7_776_000]);
    for (const text of ['90', '0', '10ms', 'soon'])
      expect(() => parseDuration(text), text).to.throw('at least 1s');
  });
});
