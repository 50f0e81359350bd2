import type { NetworkItem, NetworkSpec } from '#libs/model';
import { expect } from 'chai';
import { partsOf, subnetsOf, twinOn } from './subnet-parts.js';

const specOf = (...configs: NonNullable<NonNullable<NetworkSpec['IPAM']>['Config']>): NetworkSpec => ({
  Name: 'n',
  EnableIPv6: true,
  IPAM: { Config: configs },
});
const subnets = (spec: NetworkSpec): unknown => subnetsOf({ id: 'n1', spec, subnet: '10.1.0.0/24' });

describe('the subnets of a cluster network', () => {
  it('each get an IPv6 subnet if the user specified enough, or else a part of the first', () => {
    const [first, second] = [{ Subnet: '10.1.0.0/24' }, { Subnet: '10.2.0.5/24' }];
    expect(subnets(specOf(first, { Subnet: 'fd01::/64' }, second, { Subnet: 'fd02::/64' }))).to.deep.equal([
      { subnet: '10.1.0.0/24', ipv6Subnet: 'fd01::/64' },
      { subnet: '10.2.0.0/24', ipv6Subnet: 'fd02::/64' },
    ]);
    const range = { Subnet: 'fd01::/64', IPRange: 'fd01::5:0:0:0/80' };
    expect(subnets(specOf(first, second, range))).to.deep.equal([
      { subnet: '10.1.0.0/24', ipv6Subnet: 'fd01::/64', ipv6Start: 'fd01::5:0:0:0' },
      { subnet: '10.2.0.0/24', ipv6Subnet: 'fd01::/64', ipv6Start: 'fd01::5:1:0:0' },
    ]);
    expect(subnets({ ...specOf(first), EnableIPv6: false })).to.deep.equal([{ subnet: '10.1.0.0/24' }]);
  });

  it('contain their own blocks, and give each address one twin', () => {
    const item = {
      id: 'n1',
      vni: 4096,
      subnet: '10.1.0.0/16',
      ipv6Subnet: 'fd01::/64',
      moreSubnets: [{ subnet: '10.2.0.0/16', ipv6Subnet: 'fd01::/64', ipv6Start: 'fd01::1:0:0' }],
      blocks: { a: ['10.1.1.0/24', '10.2.1.0/24'], b: ['10.2.2.0/24'] },
    } as unknown as NetworkItem;
    expect(partsOf(item)).to.deep.equal([
      {
        id: 'n1',
        vni: 4096,
        subnet: '10.1.0.0/16',
        ipv6Subnet: 'fd01::/64',
        blocks: { a: ['10.1.1.0/24'], b: [] },
      },
      {
        id: 'n1',
        vni: 4096,
        subnet: '10.2.0.0/16',
        ipv6Subnet: 'fd01::/64',
        ipv6Start: 'fd01::1:0:0',
        blocks: { a: ['10.2.1.0/24'], b: ['10.2.2.0/24'] },
      },
    ]);
    const twins = ['10.1.0.7', '10.2.0.7', '10.3.0.7'].map((address) => twinOn(item, address));
    expect(twins).to.deep.equal(['fd01::7', 'fd01::1:0:7', undefined]);
  });
});
