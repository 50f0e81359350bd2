import { expect } from 'chai';
import { demotionsMax, judgeManager, withDemotions, type ManagerVerdict } from './manager-roster.js';
import { backdateMs } from './root-ca.js';

describe('the roster of managers', () => {
  const noon = Date.UTC(2026, 0, 1, 12);
  const roster = { managerIds: ['a', 'again'], demotedAtMs: { gone: noon, again: noon } };
  const table: [what: string, nodeId: string, issuedAtMs: number, verdict: ManagerVerdict][] = [
    ['a manager', 'a', noon, 'current'],
    ['a former manager', 'gone', noon - 1_000, 'revoked'],
    ['a former manager, issued after its demotion', 'gone', noon + 1_000, 'unknown'],
    ['a manager that was promoted again', 'again', noon - 1_000, 'current'],
    ['a node that it has never heard of', 'new', noon, 'unknown'],
    ['a node named like a property of every object', 'constructor', noon, 'unknown'],
  ];
  for (const [what, nodeId, issuedAtMs, verdict] of table) {
    it(`classifies the certificate of ${what} as ${verdict}`, () => {
      const validFrom = new Date(issuedAtMs - backdateMs).toUTCString();
      expect(judgeManager(roster, { nodeId, validFrom })).to.equal(verdict);
    });
  }

  it('keeps the most recent demotions', () => {
    let demoted: Record<string, number> = {};
    for (let at = 0; at <= demotionsMax; at++) demoted = withDemotions(demoted, [`n${at}`], at);
    expect(Object.keys(demoted)).to.have.length(demotionsMax).and.not.include('n0');
    expect(withDemotions({ a: 1, b: 2 }, ['a'], 3)).to.deep.equal({ a: 3, b: 2 });
  });
});
