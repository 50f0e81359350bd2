import type { NetworkItem } from '#libs/model';
import { expect } from 'chai';
import { hiddenAddressWarnings, usedAddresses } from './used-addresses.js';

describe("an overlay's IPv6 subnet", () => {
  it('is reported if it contains a server that the node uses', () => {
    const network = {
      name: 'app',
      subnet: '10.0.1.0/24',
      ipv6Subnet: 'fd00:77::/64',
      blocks: {},
    } as NetworkItem;
    const warningsFor = (address: string): string[] =>
      hiddenAddressWarnings(
        [network],
        usedAddresses({ servers: [{ address, what: 'a name server' }], peers: [] }, { prefixes: [] }),
      );
    expect(warningsFor('fd00:77::53')).to.deep.equal([
      'WARNING: The subnet fd00:77::/64 of network app contains fd00:77::53, the address of a name server. This node and its containers may be unable to connect to it. Create the network again with another --subnet.',
    ]);
    expect(warningsFor('fd00:78::53')).to.deep.equal([]);
  });
});
