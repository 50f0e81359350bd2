import type { NodeId } from '#libs/model';
import { expect } from 'chai';
import { isDeaf } from './deaf-leader.js';

describe('a leader', () => {
  const cases: [what: string, ledSeconds: number, silences: Record<string, number>, isDeaf: boolean][] = [
    ['hears one other node', 60, { self: 1, a: 30, b: 9 }, false],
    ['has missed two heartbeats of all others', 60, { self: 1, a: 11, b: 10 }, true],
    ['has been stalled itself', 60, { self: 11, a: 11, b: 11 }, false],
    ['has no agent either', 60, {}, false],
    ['is new', 20, { self: 1 }, false],
    ['has never been reached', 26, { self: 1 }, true],
  ];
  for (const [what, seconds, nodes, expected] of cases)
    it(`that ${what} ${expected ? 'hands over' : 'stays'}`, () => {
      const silences = Object.entries(nodes).map(([id, each]): [NodeId, number] => [
        id as NodeId,
        each * 1_000,
      ]);
      expect(isDeaf({ periodMs: 5_000, ledMs: seconds * 1_000, silences }, 'self' as NodeId)).to.equal(
        expected,
      );
    });
});
