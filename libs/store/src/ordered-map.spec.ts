import { expect } from 'chai';
import fc from 'fast-check';
import { Entries, OrderedMap } from './ordered-map.js';
import { abbreviate } from './page.js';

/** A small alphabet with characters from both ends of the byte range and beyond it, so that many abbreviations tie. */
const key = fc.string({ unit: fc.constantFrom('\0', 'a', 'b', '\xff', '\u0100', '\u4e00'), maxLength: 7 });

function expectSame(
  map: OrderedMap<number>,
  model: ReadonlyMap<string, number>,
  [first, last]: [string, string],
): void {
  const keys = [...model.keys()].sort();
  const valuesOf = (some: string[]): string => some.map((each) => model.get(each)).join();
  expect({
    size: map.size,
    keys: [...map.keys()].join(),
    all: [...map.all()].join(),
    array: map.toArray().join(),
    each: [...keys, first, last].map((each) => map.get(each)).join(),
    between: map.between(first, last).join(),
    count: map.countBetween(first, last),
    starting: map.startingWith(first).join(),
  }).to.deep.equal({
    size: keys.length,
    keys: keys.join(),
    all: valuesOf(keys),
    array: valuesOf(keys),
    each: valuesOf([...keys, first, last]),
    between: valuesOf(keys.filter((each) => each >= first && each <= last)),
    count: keys.filter((each) => each >= first && each <= last).length,
    starting: valuesOf(keys.filter((each) => each.startsWith(first))),
  });
}

describe('store: an ordered map', () => {
  it('abbreviates keys without changing their order', () => {
    const keepsOrder = (one: string, other: string) => one > other || abbreviate(one) <= abbreviate(other);
    fc.assert(fc.property(key, key, keepsOrder), { seed: 1, numRuns: 5_000 });
  });

  it('matches a plain map in every copy, while the tree grows and shrinks by levels', () => {
    const pool = fc.sample(key, { seed: 2, numRuns: 8_000 });
    const some = fc
      .tuple(fc.nat(pool.length), fc.nat(pool.length))
      .map(([from, count]) => pool.slice(from, from + count));
    const range = fc.oneof(fc.tuple(key, key), fc.constant<[string, string]>(['', '\uffff']));
    const write = fc.record({ from: fc.nat(), removed: range, added: some });
    fc.assert(
      fc.property(some, fc.array(write, { minLength: 6 }), range, (loaded, writes, asked) => {
        const entries = new Entries<number>();
        for (const [at, each] of loaded.entries()) entries.add(each, at);
        const copies = [
          { map: OrderedMap.of(entries), model: new Map(loaded.map((each, at) => [each, at])) },
        ];
        for (const { from, removed, added } of writes) {
          const original = copies[from % copies.length]!;
          const [map, model] = [original.map.writableBy(Symbol()), new Map(original.model)];
          for (const both of [map, model]) {
            for (const each of pool) if (each >= removed[0] && each <= removed[1]) both.delete(each);
            for (const [at, each] of added.entries()) both.set(each, -at - 1);
          }
          copies.push({ map, model });
        }
        for (const { map, model } of copies) expectSame(map, model, asked);
      }),
      { seed: 3, numRuns: 20 },
    );
  });
});
