import { expect } from 'chai';
import fc from 'fast-check';
import { Heap } from './heap.js';

describe('the heap', () => {
  it('returns the least item first, also when the first item grows or is removed', () => {
    const run = fc.tuple(fc.array(fc.nat({ max: 50 })), fc.array(fc.nat({ max: 9 })));
    fc.assert(
      fc.property(run, ([numbers, steps]) => {
        const items = numbers.map((value, order) => ({ value, order }));
        const goesBefore = (a: (typeof items)[0], b: (typeof items)[0]) =>
          a.value !== b.value ? a.value < b.value : a.order < b.order;
        const heap = new Heap(items, goesBefore);
        const left = [...items];
        for (const step of steps) {
          left.sort((a, b) => (goesBefore(a, b) ? -1 : 1));
          const first = left[0];
          expect(heap.first()).to.equal(first);
          if (first === undefined) return;
          if (step === 0) {
            left.shift();
            heap.removeFirst();
          } else {
            first.value += step;
            heap.firstChanged();
          }
        }
      }),
      { seed: 7, numRuns: 500 },
    );
  });
});
