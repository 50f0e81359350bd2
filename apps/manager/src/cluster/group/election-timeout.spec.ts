import { expect } from 'chai';
import { electionTicksOf } from './election-timeout.js';

describe('the election timeout', () => {
  const cases = [
    { nodes: 0, tasks: 0, seconds: 1 },
    { nodes: 1_000, tasks: 150_000, seconds: 1 },
    { nodes: 1_000, tasks: 150_001, seconds: 2 },
    { nodes: 10_000, tasks: 0, seconds: 4 },
    { nodes: 6_100, tasks: 2_000_000, seconds: 11 },
  ];
  for (const { nodes, tasks, seconds } of cases) {
    it(`is ${seconds} s with ${nodes} nodes and ${tasks} tasks`, () => {
      expect(electionTicksOf({ nodes: { size: nodes }, tasks: { size: tasks } })).to.equal(10 * seconds);
    });
  }
});
