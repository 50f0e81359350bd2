import { expect } from 'chai';
import { FollowedCluster } from './followed-cluster.js';

describe('the cluster that a node follows', () => {
  const told = (atMs: number, takesOver = false) => ({ atMs, takesOver });
  let nowMs: number;
  let kept: number[];
  const following = (restoredAtMs: number): FollowedCluster =>
    new FollowedCluster({ restoredAtMs, keep: (atMs) => kept.push(atMs), nowMs: () => nowMs });
  beforeEach(() => {
    nowMs = 0;
    kept = [];
  });

  for (const [name, own, history, living, silent] of [
    ['the same', 5, told(5), true, true],
    ['the same one, never restored', 0, told(0), true, true],
    ['an older one', 5, told(0), false, false],
    ['an older one that takes over', 5, told(4, true), false, false],
    ['a restored one', 0, told(5), false, true],
    ['a restored one that takes over', 0, told(5, true), true, true],
    ['one that knows no leader', 5, undefined, true, true],
  ] as const) {
    it(`accepts ${name}: ${living} while its own cluster responds, ${silent} once that is silent`, () => {
      const cluster = following(own);
      nowMs = 60_000;
      cluster.heard();
      nowMs += 9_000;
      expect(cluster.believes(history)).to.equal(living);
      nowMs += 2_000;
      expect(cluster.follow(history)).to.equal(silent);
      expect(kept).to.deep.equal(
        silent && history !== undefined && history.atMs !== own ? [history.atMs] : [],
      );
    });
  }

  it('is kept once the node has switched to it', () => {
    const cluster = following(0);
    expect(cluster.follow(told(5))).to.equal(false);
    nowMs = 3_000;
    expect(cluster.follow(told(5))).to.equal(true);
    expect([cluster.follow(told(0)), cluster.isSame(5), cluster.isSame(0)]).to.deep.equal([
      false,
      true,
      false,
    ]);
  });
});
