import { expect } from 'chai';
import fc from 'fast-check';
import { CoreLog } from './log.js';
import { votersOnly } from './membership/membership.js';
import { outlineOf } from './outline.js';
import type { Entry } from './types.js';

function entriesFrom(first: number, terms: readonly number[], changesAt: readonly number[] = []): Entry[] {
  return terms.map((term, at) => ({
    index: first + at,
    term,
    kind: changesAt.includes(first + at) ? 'membership' : 'data',
    data: Buffer.alloc(term),
  }));
}

const indexesOf = (entries: readonly Entry[] = []): number[] => entries.map((each) => each.index);

describe('raft: log', () => {
  it('begins after the snapshot, whose term it knows', () => {
    const snapshot = { index: 4, term: 2, membership: votersOnly(['a']) };
    const log = new CoreLog(snapshot, entriesFrom(5, [2, 3]));
    expect([log.firstIndex, log.lastIndex, log.lastTerm]).to.deep.equal([5, 6, 3]);
    expect([3, 4, 5, 6, 7].map((index) => log.term(index))).to.deep.equal([undefined, 2, 2, 3, undefined]);
  });

  it('rejects entries that leave a gap or come before its start', () => {
    const log = new CoreLog(undefined, entriesFrom(1, [1, 1, 1]));
    expect(() => log.append(entriesFrom(5, [1]))).to.throw('entry 5 is outside the range 1..3');
    log.compact(2);
    expect(() => log.append(entriesFrom(2, [2]))).to.throw('entry 2 is outside the range 3..3');
  });

  it('replaces entries from the first new one on, and returns the last index kept', () => {
    const log = new CoreLog(undefined, entriesFrom(1, [1, 1, 1, 1]));
    expect(log.append(entriesFrom(3, [2]))).to.equal(2);
    expect([1, 2, 3, 4].map((index) => log.term(index))).to.deep.equal([1, 1, 2, undefined]);
    expect(log.append(entriesFrom(4, [2, 2]))).to.equal(3);
  });

  it('limits slices by bytes and count, but returns at least one entry', () => {
    // Here, an entry's size in bytes equals its term.
    const log = new CoreLog(undefined, entriesFrom(1, [5, 5, 5, 50, 50]));
    expect(indexesOf(log.slice(1, 5, 12))).to.deep.equal([1, 2]);
    expect(indexesOf(log.slice(4, 5, 12))).to.deep.equal([4]);
    expect(indexesOf(log.slice(1, 5, 1000, 3))).to.deep.equal([1, 2, 3]);
    expect(indexesOf(log.slice(2, 3, 1000))).to.deep.equal([2, 3]);
    expect(indexesOf(log.slice(6, 9, 1000))).to.deep.equal([]);
  });

  it('tracks membership changes across truncation and compaction', () => {
    const log = new CoreLog(undefined, entriesFrom(1, [1, 1, 1, 1, 1], [2, 4, 5]));
    expect([0, 2, 4, 5].map((index) => log.nextMembershipAfter(index))).to.deep.equal([2, 4, 5, undefined]);
    log.append(entriesFrom(4, [2, 2], [5]));
    expect(log.nextMembershipAfter(2)).to.equal(5);
    log.compact(2);
    expect(log.nextMembershipAfter(0)).to.equal(5);
    log.reset({ index: 9, term: 3, membership: votersOnly(['a']) });
    expect([log.firstIndex, log.lastIndex, log.nextMembershipAfter(0)]).to.deep.equal([10, 9, undefined]);
  });

  it('evicts the oldest durable entries, and still knows their terms', () => {
    const log = new CoreLog(undefined, entriesFrom(1, [1, 1, 2, 2, 2, 2], [2]));
    log.settle(6, 1_000_000);
    expect(log.heldFrom).to.equal(1);
    log.settle(3, 1);
    expect(log.heldFrom).to.equal(4);
    expect(log.slice(3, 6, 1000)).to.equal(undefined);
    expect(indexesOf(log.slice(4, 6, 1000))).to.deep.equal([4, 5, 6]);
    expect([1, 2, 3, 4].map((index) => log.term(index))).to.deep.equal([1, 1, 2, 2]);
    expect(log.nextMembershipAfter(0)).to.equal(2);
    // New entries are in memory, even if they replace entries that were only on disk.
    log.append(entriesFrom(3, [3, 3]));
    expect([log.heldFrom, log.lastIndex]).to.deep.equal([3, 4]);
    log.settle(4, 1);
    expect(log.heldFrom).to.equal(5);
    log.compact(4);
    expect([log.firstIndex, log.lastIndex, log.lastTerm]).to.deep.equal([5, 4, 3]);
  });

  it('serves loaded entries until it settles, except those that were replaced', () => {
    const outline = outlineOf(entriesFrom(1, [1, 1, 2, 2]));
    const log = new CoreLog(undefined, [], outline);
    log.lend(entriesFrom(2, [1, 2, 3]));
    expect(indexesOf(log.slice(2, 4, 1000))).to.deep.equal([2, 3]);
    expect(indexesOf(log.slice(3, 4, 1000))).to.deep.equal([3]);
    expect([log.slice(1, 4, 1000), log.slice(4, 4, 1000)]).to.deep.equal([undefined, undefined]);
    log.settle(4, 1000);
    expect(log.slice(2, 4, 1000)).to.equal(undefined);
  });

  it('finds the last entry of at most a given term, like a linear search would', () => {
    const rises = fc.array(fc.nat({ max: 3 }), { maxLength: 30 });
    fc.assert(
      fc.property(
        rises,
        fc.nat({ max: 35 }),
        fc.nat({ max: 40 }),
        fc.nat({ max: 10 }),
        (steps, index, term, cut) => {
          let last = 1;
          const terms = steps.map((step) => {
            last += step;
            return last;
          });
          const log = new CoreLog(undefined, entriesFrom(1, terms));
          log.compact(Math.min(cut, terms.length));
          let expected = Math.min(index, log.lastIndex);
          while (expected >= log.firstIndex && (log.term(expected) as number) > term) expected--;
          expect(log.lastIndexOfTermAtMost(index, term)).to.equal(Math.max(expected, log.firstIndex - 1));
        },
      ),
    );
  });
});
