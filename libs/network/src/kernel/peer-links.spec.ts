import type { NodeId } from '#libs/model';
import { expect } from 'chai';
import type { PeerLink } from '../contract.js';
import { heardIn } from './peer-links.js';

describe('links to peers', () => {
  it('identifies the peers whose probes recently arrived through the overlay', () => {
    const listing = `
icmp     1 16 src=10.0.1.12 dst=10.0.1.11 type=8 code=0 id=822 zone-orig=2 src=10.0.1.11 dst=10.0.1.12 type=0 code=0 id=822 mark=102 use=1
icmp     1 28 src=10.0.1.13 dst=10.0.1.11 type=8 code=0 id=9 src=10.0.1.11 dst=10.0.1.13 type=0 code=0 id=9 mark=0 use=1
icmp     1 28 src=10.0.1.14 dst=10.0.1.11 type=8 code=0 id=7 zone-orig=4 src=10.0.1.11 dst=10.0.1.14 type=0 code=0 id=7 mark=104 use=1
icmp     1 28 src=10.0.1.11 dst=10.0.1.12 type=8 code=0 id=5 [UNREPLIED] src=10.0.1.12 dst=10.0.1.11 type=0 code=0 id=5 mark=0 use=1`;
    const links = [2, 3, 4].map((number) => ({
      nodeId: `n${number}` as NodeId,
      overlayAddress: `10.0.1.${10 + number}`,
      mark: 100 + number,
    })) as PeerLink[];
    expect(heardIn(listing, links, 27)).to.deep.equal(['n4']);
    expect(heardIn(listing, links, 0)).to.deep.equal(['n2', 'n4']);
    expect(heardIn('', links, 0)).to.deep.equal([]);
  });
});
