import type { ClusterView } from '#libs/model';
import { expect } from 'chai';
import { mayJoinRaft } from './peer-access.js';

describe('Raft peers that are not known members', () => {
  const nodes = [
    { id: 'promoted', spec: { Role: 'manager' } },
    { id: 'leaving', spec: { Role: 'worker' }, manager: { raftId: 'r2' } },
    { id: 'demoted', spec: { Role: 'worker' } },
  ];
  const cluster = { demotedAtMs: { demoted: Date.UTC(2026, 5), removed: Date.UTC(2026, 5) } };
  const view = { nodes: { all: () => nodes }, cluster } as unknown as ClusterView;
  const table: [nodeId: string, leader: string | undefined, isAdmitted: boolean][] = [
    ['promoted', 'r1', true],
    ['leaving', 'r1', true],
    ['demoted', 'r1', false],
    ['demoted', undefined, false],
    ['removed', undefined, false],
    ['removed', 'peer', false],
    ['unheard-of', 'r1', false],
    ['unheard-of', undefined, true],
    ['unheard-of', 'peer', true],
  ];
  for (const [nodeId, leader, isAdmitted] of table) {
    it(`${nodeId} is ${isAdmitted ? 'admitted' : 'refused'} while the leader is ${leader ?? 'not known'}`, () => {
      const peer = { member: 'peer', nodeId, validFrom: 'Jan  1 00:00:00 2026 GMT' };
      expect(mayJoinRaft(view, leader, peer)).to.equal(isAdmitted);
    });
  }
});
