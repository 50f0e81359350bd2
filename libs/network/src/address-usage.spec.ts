import { expect } from 'chai';
import { addressUsage } from './address-usage.js';

describe('the address usage of a network', () => {
  it('counts reserved and used addresses per subnet, and free ones in its range', () => {
    const subnets = [
      {
        Subnet: '10.1.0.0/24',
        IPRange: '10.1.0.128/25',
        Gateway: '10.1.0.1',
        AuxiliaryAddresses: { a: '10.1.0.130' },
      },
      { Subnet: 'fd01::/120', Gateway: 'fd01::1' },
      { Subnet: 'fd02::/48' },
    ];
    expect(addressUsage(subnets, ['10.1.0.5', '10.1.0.200', 'fd01::5'])).to.deep.equal({
      IPAM: {
        Subnets: {
          '10.1.0.0/24': { IPsInUse: 6, DynamicIPsAvailable: 125 },
          'fd01::/120': { IPsInUse: 3, DynamicIPsAvailable: 253 },
          'fd02::/48': { IPsInUse: 1, DynamicIPsAvailable: Number.MAX_SAFE_INTEGER },
        },
      },
    });
  });
});
