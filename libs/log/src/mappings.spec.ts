import { readFileSync } from 'node:fs';
import { SourceMap, type SourceMapPayload } from 'node:module';
import { expect } from 'chai';
import { Mappings } from './mappings.js';

describe('the mappings of a source map', () => {
  it("agree with Node's own reader", () => {
    const payload = JSON.parse(
      readFileSync(new URL('log.js.map', import.meta.url), 'utf8'),
    ) as SourceMapPayload;
    const [ours, nodes] = [new Mappings(payload.mappings), new SourceMap(payload)];
    for (let line = 60; line >= 0; line--)
      for (let column = 0; column < 120; column += 7) {
        const entry = nodes.findEntry(line, column);
        expect(ours.find(line, column), `${line}:${column}`).to.deep.equal(
          'originalLine' in entry
            ? { source: 0, line: entry.originalLine, column: entry.originalColumn }
            : undefined,
        );
      }
  });

  const cases: [what: string, line: number, column: number, found: number[] | undefined][] = [
    ['nothing before the first segment', 0, 0, undefined],
    ['a segment with a name', 0, 1, [0, 0, 0]],
    ['another source, and a number of two digits', 0, 9, [1, 16, 2]],
    ['the last segment for a line that has none', 1, 0, [1, 16, 2]],
    ['negative differences', 2, 0, [0, 15, 1]],
    ['nothing for a segment without a source', 2, 4, undefined],
    ['nothing after the end', 9, 0, undefined],
  ];
  for (const [what, line, column, found] of cases)
    it(`give ${what}`, () => {
      const position = new Mappings('CAAAC,ECgBE;;ADDD,I').find(line, column);
      expect(position && Object.values(position)).to.deep.equal(found);
    });
});
