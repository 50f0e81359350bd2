import { expect } from 'chai';
import { freeNodeIndexes, nodeIndexMax } from './bootstrap.js';

describe('node indexes', () => {
  const viewOf = (indexes: number[]) => ({
    nodes: { all: () => indexes.map((index) => ({ index })) },
  });
  const next = (indexes: number[]) => freeNodeIndexes(viewOf(indexes) as never).next().value;
  const upTo = (last: number) => Array.from({ length: last }, (_, place) => place + 1);

  it('are assigned smallest first', () => {
    expect([next([]), next([2, 3]), next([1, 2, 4])]).to.deep.equal([1, 1, 3]);
  });

  it("skip the index of the load balancer's own mark, and run out at the maximum", () => {
    expect(next(upTo(4094))).to.equal(4096);
    expect(next(upTo(nodeIndexMax))).to.equal(undefined);
  });
});
