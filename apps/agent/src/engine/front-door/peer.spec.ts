import { leaderOfNode, managerOfNode, nodeHealth, taskCheckPath } from '#libs/model';
import { expect } from 'chai';
import { requirePeerAccess, type Peer } from './peer.js';

describe('access to the engine port', () => {
  const paths = [
    '/v2/',
    leaderOfNode,
    nodeHealth,
    taskCheckPath,
    '/containers/json',
    `${managerOfNode}/swarm`,
  ];
  const table: [asManager: Peer['asManager'], isUpToDate: boolean, open: string[]][] = [
    ['current', true, paths],
    ['current', false, paths],
    ['unknown', true, ['/v2/']],
    ['unknown', false, ['/v2/', leaderOfNode]],
    ['revoked', true, ['/v2/']],
    ['revoked', false, ['/v2/']],
    [undefined, false, ['/v2/']],
  ];
  for (const [asManager, isUpToDate, open] of table) {
    const who = asManager === undefined ? 'a worker' : `a manager that is ${asManager}`;
    it(`for ${who}, ${isUpToDate ? 'with' : 'without'} a session`, () => {
      const known = { roster: { managerIds: [], demotedAtMs: {} }, isUpToDate };
      const isOpen = (path: string): boolean => {
        try {
          requirePeerAccess({ nodeId: 'n', asManager }, path, known);
          return true;
        } catch {
          return false;
        }
      };
      expect(paths.filter(isOpen)).to.deep.equal(open);
    });
  }
});
