import { expect } from 'chai';
import { overlappingSites } from './sites.js';

const specOf = (Name: string, sites: string) => ({
  Name,
  Labels: { 'enxame.http': sites },
  TaskTemplate: {},
});

describe('the sites that a service wins from one at a.test', () => {
  const table: [before: string, after: string, won: string[]][] = [
    ['b.test', 'b.test,a.test/x', ['a.test/x']],
    ['b.test', 'a.test/x', ['a.test/x']],
    ['b.test', 'b.test,a.test', []],
    ['a.test/x', 'a.test/x,a.test/x/y', []],
    ['a.test/x/y', 'a.test/x', []],
    ['b.test/x', 'a.test/x', []],
  ];
  for (const [before, after, won] of table)
    it(`are [${won.join()}] from ${before} to ${after}`, () => {
      const change = { before: specOf('api', before), after: specOf('api', after) };
      expect(overlappingSites(change, specOf('web', 'a.test'))).to.deep.equal(won);
    });
});
