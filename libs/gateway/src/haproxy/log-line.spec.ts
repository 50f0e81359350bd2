import { expect } from 'chai';
import fc from 'fast-check';
import type { RequestRecord } from '../contract.js';
import { parseLog } from './log-line.js';

const lineOf = (task: string, outcome: string, ms: number, bytes: number): string =>
  `https route.id.web:enxame ${task}.old - GET HTTP/2.0 ${outcome} ${ms} ${ms} ${bytes} ${2 * bytes}\n`;

describe("HAProxy's log", () => {
  it('has one record for successful requests that differ only in size', () => {
    const records = parseLog(
      `${lineOf('a', '200 0 --', 3, 10)}Proxy https stopped\n\n${lineOf('a', '200 0 --', 3, 5)}`,
    );
    expect(records).to.have.length(1);
    expect(records[0]).to.include({
      count: 2,
      taskId: 'a',
      durationMs: 3,
      requestBytes: 15,
      responseBytes: 30,
    });
  });

  it('keeps every total, and never merges requests across a failure', () => {
    const outcome = fc.constantFrom(
      '200 0 --',
      '200 0 --',
      '200 0 --',
      '404 0 --',
      '200 +1 --',
      '500 0 --',
      '503 2 SC',
    );
    const line = fc
      .tuple(fc.constantFrom('a', 'b'), outcome, fc.nat(1), fc.nat())
      .map((parts) => lineOf(...parts));
    const totalsOf = (records: RequestRecord[]): Record<string, number[]> => {
      const totals: Record<string, number[]> = {};
      let failures = 0;
      for (const { count, requestBytes, responseBytes, ...rest } of records) {
        if (rest.status >= 500 || rest.retries > 0) failures++;
        const key = JSON.stringify([failures, rest]);
        totals[key] = [count, requestBytes, responseBytes].map(
          (value, at) => value + (totals[key]?.[at] ?? 0),
        );
      }
      return totals;
    };
    fc.assert(
      fc.property(fc.array(line, { minLength: 30 }), (lines) => {
        expect(totalsOf(parseLog(lines.join('')))).to.deep.equal(totalsOf(lines.flatMap(parseLog)));
      }),
      { seed: 1, numRuns: 50 },
    );
  });
});
