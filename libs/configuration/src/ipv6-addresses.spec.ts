import { expect } from 'chai';
import { parseIpv6Addresses, routedIpv6Address } from './ipv6-addresses.js';

const listing = `20010db8000000000000000000000001 02 40 00 80     eth0
20010db80000000000000000000000aa 02 40 00 01     eth0
20010db80000000000000000000000bb 02 40 00 40     eth0
20010db8000100000000000000000001 03 40 00 80     eth1
fe8000000000000000fc00fffe000001 02 40 20 80     eth0
00000000000000000000000000000001 01 80 10 80       lo
`;
const nowhere = '0'.repeat(32);
const route = (device: string, metric: string, flags: string): string =>
  `${nowhere} 00 ${nowhere} 00 fe800000000000000000000000000001 ${metric} 00000001 00000000 ${flags}     ${device}`;

describe('IPv6 addresses of a machine', () => {
  const addresses = parseIpv6Addresses(listing);

  it('include only those that programs can use', () => {
    expect(addresses.map(({ address, device }) => `${address} ${device}`)).to.deep.equal([
      '2001:db8::1 eth0',
      '2001:db8::aa eth0',
      '2001:db8:1::1 eth1',
      'fe80::fc:ff:fe00:1 eth0',
      '::1 lo',
    ]);
  });

  it("yield a non-temporary address on the default route's device", () => {
    const routes = [
      route('lo', 'ffffffff', '00200200'),
      route('eth1', '00000400', '00000003'),
      route('eth0', '00000064', '00000003'),
    ];
    expect(routedIpv6Address(routes.join('\n'), addresses)).to.equal('2001:db8::1');
    expect(routedIpv6Address(routes.slice(0, 2).join('\n'), addresses)).to.equal('2001:db8:1::1');
    expect(routedIpv6Address(routes[0], addresses)).to.equal(undefined);
  });
});
