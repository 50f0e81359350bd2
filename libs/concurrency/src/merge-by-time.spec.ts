import { expect } from 'chai';
import fc from 'fast-check';
import { mergeByTime } from './merge-by-time.js';

describe('merging by time', () => {
  async function* inPairs(times: string[]): AsyncGenerator<{ time: string }[], void> {
    yield [];
    for (let at = 0; at < times.length; at += 2) yield times.slice(at, at + 2).map((time) => ({ time }));
  }
  async function merged(sources: string[][]): Promise<string[]> {
    const all: string[] = [];
    for await (const items of mergeByTime(
      sources.map((times) => ({ from: times[0] ?? '', batches: inPairs(times) })),
    ))
      all.push(...items.map(({ time }) => time));
    return all;
  }

  it('sorts sorted sources, and loses nothing of unsorted ones', () =>
    fc.assert(
      fc.asyncProperty(fc.array(fc.array(fc.integer({ min: 10, max: 40 }).map(String))), async (sources) => {
        const expected = sources.flat().sort();
        expect((await merged(sources)).sort()).to.deep.equal(expected);
        expect(await merged(sources.map((times) => [...times].sort()))).to.deep.equal(expected);
      }),
      { seed: 1 },
    ));

  it('does not read a source until the merge reaches its start time', async () => {
    const late = inPairs(['5']);
    await mergeByTime([
      { from: '5', batches: late },
      { from: '1', batches: inPairs(['1', '2']) },
    ]).next();
    expect((await late.next()).value).to.deep.equal([]);
  });
});
