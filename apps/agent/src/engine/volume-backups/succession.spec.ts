import { expect } from 'chai';
import { whyNotNext } from './succession.js';

describe('a scheduled backup', () => {
  const why = (volume: { createdAtMs: number; moveId?: string }): string | undefined =>
    whyNotNext({ name: 'data', ...volume }, { atMs: 50, volumeCreatedAtMs: 10 });

  it('continues from the same copy, or from one that was moved or restored since', () => {
    expect(why({ createdAtMs: 10 })).to.equal(undefined);
    expect(why({ createdAtMs: 60, moveId: 'm' })).to.equal(undefined);
  });

  it('refuses a new volume, and one whose name another cluster backs up', () => {
    expect(why({ createdAtMs: 60 })).to.contain('created after');
    expect(why({ createdAtMs: 5 })).to.contain('another copy');
    expect(why({ createdAtMs: 20, moveId: 'm' })).to.contain('another copy');
  });
});
