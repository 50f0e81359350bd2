import { expect } from 'chai';
import { RoundPace } from './round-pace.js';

describe('the pace of rounds', () => {
  it('starts a round at the first change, and pauses longer while changes continue', () => {
    const pace = new RoundPace();
    let nowMs = 10_000;
    const rests: number[] = [];
    for (let round = 0; round < 6; round++) {
      nowMs += pace.waitMs(nowMs, false);
      pace.began(200, nowMs);
      rests.push(pace.waitMs(nowMs, false));
      expect(pace.waitMs(nowMs, true)).to.equal(80);
    }
    expect(rests).to.deep.equal([80, 160, 320, 640, 640, 640]);
    nowMs += 2_000;
    expect(pace.waitMs(nowMs, false)).to.equal(0);
    pace.began(5, nowMs);
    expect(pace.waitMs(nowMs, false)).to.equal(2);
  });

  it('leaves the leader most of its time when a round goes to many thousands of nodes', () => {
    const pace = new RoundPace();
    pace.began(10_000, 0);
    expect([pace.waitMs(0, false), pace.waitMs(0, true)]).to.deep.equal([4_000, 1_000]);
  });
});
