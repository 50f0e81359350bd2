import { expect } from 'chai';
import { CrashStreak } from './crash-streak.js';

describe('a streak of crashes', () => {
  it('grows until the process has run for three minutes', () => {
    const streak = new CrashStreak();
    for (const atMs of [0, 170_000, 340_000]) streak.add(atMs);
    expect([streak.countAt(500_000), streak.countAt(520_000)]).to.deep.equal([3, 0]);
    streak.add(520_000);
    expect(streak.countAt(520_000)).to.equal(1);
  });
});
