import { expect } from 'chai';
import { prunableBy } from './prune-filters.js';

const nowMs = Date.parse('2026-01-01T12:00:00Z');

describe('the filters of a prune', () => {
  // The candidate is two hours old and has the label tier=front.
  const table: [Record<string, string[]>, boolean][] = [
    [{}, true],
    [{ until: ['1h'] }, true],
    [{ until: ['1.5h'] }, true],
    [{ until: ['1h59m59s999ms'] }, true],
    [{ until: ['3h'] }, false],
    [{ until: ['0'] }, false],
    [{ until: ['2026-01-01T11:00:00Z'] }, true],
    [{ until: ['2026-01-01T09:00:00Z'] }, false],
    [{ until: [String(nowMs / 1000 - 3600)] }, true],
    [{ label: ['tier=front'] }, true],
    [{ label: ['tier=front', 'other'] }, false],
    [{ label: ['tier=back'] }, false],
    [{ 'label!': ['tier'] }, false],
    [{ 'label!': ['other'] }, true],
    [{ 'label!': ['other', 'tier=front'] }, false],
  ];
  for (const [filters, expected] of table) {
    it(`${JSON.stringify(filters)} -> ${expected}`, () => {
      const isPrunable = prunableBy(new Map(Object.entries(filters)), nowMs);
      expect(isPrunable({ labels: { tier: 'front' }, createdAtMs: nowMs - 7_200_000 })).to.equal(expected);
    });
  }

  for (const until of [['soon'], [''], ['1h', '2h']]) {
    it(`refuses until=${until.join(' and ')}`, () =>
      expect(() => prunableBy(new Map([['until', until]]), nowMs)).to.throw('until'));
  }
});
