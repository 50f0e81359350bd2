import { expect } from 'chai';
import fc from 'fast-check';
import { lineFilter } from './line-filter.js';
import { wholeRecords } from './log-file.js';

describe('finding log lines', () => {
  const unit = fc.constantFrom(...'aAn"\\\t.*(éÉ😀\u001b ', 'stdout', '2026');
  const time = '2026-01-01T00:00:00.000000000Z';

  it('agrees with a plain search, wherever the file is cut into chunks', () =>
    fc.assert(
      fc.asyncProperty(
        fc.array(fc.string({ unit })),
        fc.string({ unit, maxLength: 2 }),
        fc.boolean(),
        fc.integer({ min: 1, max: 300 }),
        async (texts, grep, ignoreCase, size) => {
          const records = texts.map((text) => JSON.stringify({ log: `${text}\r\n`, stream: 'stdout', time }));
          const file = Buffer.from(['{"log":"a torn', '', 'null', ...records, '{"log":"a'].join('\n'));
          const chunks = Array.from({ length: Math.ceil(file.length / size) }, (_, at) =>
            file.subarray(at * size, (at + 1) * size),
          );
          const found: string[] = [];
          for await (const part of wholeRecords(chunks))
            found.push(...lineFilter({ grep, ignoreCase })(part).map(({ text }) => text));
          const fold = (text: string): string => (ignoreCase ? text.toLowerCase() : text);
          expect(found).to.deep.equal(texts.filter((text) => fold(text).includes(fold(grep))));
        },
      ),
      { seed: 1, numRuns: 300 },
    ));

  it('adds the lines around each match once, and none from after the end', () =>
    fc.assert(
      fc.asyncProperty(
        fc.array(fc.constantFrom('a', 'b', 'c', 'd', 'match'), { maxLength: 40, size: 'max' }),
        fc.record({ context: fc.nat(4), end: fc.nat(45), size: fc.integer({ min: 1, max: 900 }) }),
        async (texts, { context, end, size }) => {
          const timeOf = (at: number): string => time.replace(':00.', `:${String(at).padStart(2, '0')}.`);
          const file = Buffer.from(
            texts
              .map((log, at) => `${JSON.stringify({ log, stream: 'stdout', time: timeOf(at) })}\n`)
              .join(''),
          );
          const chunks = Array.from({ length: Math.ceil(file.length / size) }, (_, at) =>
            file.subarray(at * size, (at + 1) * size),
          );
          const filter = lineFilter({ grep: 'match', context, before: timeOf(end) });
          const found: string[] = [];
          for await (const part of wholeRecords(chunks)) found.push(...filter(part).map((line) => line.time));
          const seen = texts.slice(0, end);
          const isNear = (at: number): boolean =>
            seen.slice(Math.max(at - context, 0), at + context + 1).includes('match');
          expect(found).to.deep.equal([...seen.keys()].filter(isNear).map(timeOf));
        },
      ),
      { seed: 1, numRuns: 300 },
    ));
});
