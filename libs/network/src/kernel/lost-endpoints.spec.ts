import { expect } from 'chai';
import type { NetworkProgram } from '../contract.js';
import { LostEndpoints } from './lost-endpoints.js';

describe('the only endpoint of a service', () => {
  it('counts as lost once its network is back on a node that had dropped it', () => {
    const [lost, address] = [new LostEndpoints(), '10.0.1.2'];
    const networks = [{ id: 'net', blocks: { home: ['10.0.1.0/28'] } }];
    const balance = [{ endpoints: [{ nodeId: 'home', networks: [{ networkId: 'net', address }] }] }];
    const update = (parts: object): string[] =>
      lost.update({ peers: [], networks: [], balance: [], ...parts } as unknown as NetworkProgram, 0);
    expect([{ networks, balance }, {}, { networks }].map(update)).to.deep.equal([[], [], [address]]);
  });
});
