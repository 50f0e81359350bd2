import type { LinkReport, NodeId } from '#libs/model';
import type { ClusterFacts } from '#libs/status';
import { expect } from 'chai';
import { checkLines, checkResult } from './path-check.js';

const open: LinkReport = { tried: 1, faults: [], untested: [] };
const other = { to: 'n2' as NodeId, hostname: 'm2' };
const summary = (passed: number, failed: number, notTested: number): string =>
  `2 paths between nodes: ${passed} passed, ${failed} failed, ${notTested} not tested.`;

const cases: [string, (LinkReport | undefined)[], string[]][] = [
  ['open paths', [open, open], [summary(2, 0, 0), 'All paths are open, and the clocks agree.']],
  ['one node', [{ ...open, tried: 0 }], ['The cluster has one node, so there are no paths to test.']],
  [
    'a test that could not run',
    [{ ...open, untested: [{ ...other, reason: 'no route' }] }, open],
    [summary(1, 0, 1), 'Not tested', 'From m1: the overlay test could not run (no route).'],
  ],
  [
    'a path with two closed ports',
    [{ ...open, faults: ['2377/tcp', '2378/tcp'].map((port) => ({ ...other, port, how: 'silent' })) }, open],
    [summary(1, 1, 0)],
  ],
  [
    'nodes without an overlay',
    [
      { ...open, tried: 0 },
      { ...open, tried: 0 },
    ],
    [summary(0, 0, 2), 'Not tested', 'From m1 and m2: no overlay network leads to the other nodes yet.'],
  ],
  ['a silent node', [open, undefined], [summary(1, 0, 1), 'No results from m2. See "enxame status".']],
];

describe('the paths of enxame check', () => {
  for (const [what, reports, lines] of cases)
    it(`summarizes ${what}`, () => {
      const nodes = reports.map((links, index) => ({ name: `m${index + 1}`, health: links && { links } }));
      const shown = checkLines(checkResult({ nodes, blocked: [] } as unknown as ClusterFacts));
      expect(shown.map((line) => line.replace(/ The test .*/, '').trim()).filter(Boolean)).to.deep.equal(
        lines,
      );
    });
});
