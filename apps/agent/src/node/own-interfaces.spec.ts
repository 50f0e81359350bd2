import { expect } from 'chai';
import { addressesOf } from '../swarm/addresses.js';
import { withoutCarrier } from './own-interfaces.js';

const trie = `Local:
  +-- 0.0.0.0/0 3 0 5
     |-- 10.98.0.0
        /24 link UNICAST
     |-- 10.98.0.1
        /32 host LOCAL
     |-- 10.98.0.255
        /32 link BROADCAST
     |-- 127.0.0.1
        /32 host LOCAL
     |-- 192.0.2.7
        /32 host LOCAL
`;

describe('the interfaces of a machine', () => {
  it('include their addresses even without a carrier', () => {
    const eth0 = { address: '192.0.2.7', family: 'IPv4', internal: false } as never;
    const all = withoutCarrier({ eth0: [eth0] }, trie, ['2001:db8::7']);
    expect(addressesOf(all)).to.deep.equal(['192.0.2.7', '10.98.0.1', '2001:db8::7']);
    expect(all['eth0']).to.deep.equal([eth0]);
  });
});
