import { expect } from 'chai';
import { hasRoomFor, ipv4TwinOf, ipv6SubnetOf, twinAddress, twinBlock } from './overlay-ipv6.js';

describe('IPv6 on networks of the cluster', () => {
  it("uses the subnet that the user specified, or derives one from the network's ID", () => {
    const of = (spec: Parameters<typeof ipv6SubnetOf>[0]['spec'], id = 'n1'): string | undefined =>
      ipv6SubnetOf({ id, spec });
    expect(of({})).to.equal(undefined);
    const Config = [{ Subnet: '10.0.0.0/24' }, { Subnet: 'FD00:0:0:1::5/64' }];
    expect(of({ EnableIPv6: true, IPAM: { Config } })).to.equal('fd00:0:0:1::/64');
    expect(of({ IPAM: { Config } }), 'not asked for').to.equal(undefined);
    const own = of({ EnableIPv6: true });
    expect(own).to.match(/^fd[0-9a-f:]+::\/64$/);
    expect(of({ EnableIPv6: true })).to.equal(own);
    expect(of({ EnableIPv6: true }, 'n2')).to.not.equal(own);
  });

  it('maps each IPv4 address and block to its IPv6 counterpart', () => {
    const network = { subnet: '10.0.4.0/22', ipv6Subnet: 'fd00:1::/64' };
    expect(twinAddress(network, '10.0.5.7')).to.equal('fd00:1::107');
    expect(twinBlock(network, '10.0.5.0/24')).to.equal('fd00:1::100/120');
    expect(twinAddress({ subnet: '10.0.4.0/22' }, '10.0.5.7')).to.equal(undefined);
    expect(ipv4TwinOf(network, 'fd00:1::107')).to.equal('10.0.5.7');
    for (const none of ['fd00:1::400', 'fd00:2::1', '10.0.5.7'])
      expect(ipv4TwinOf(network, none), none).to.equal(undefined);
  });

  it('needs as many addresses as IPv4 has', () => {
    expect(hasRoomFor({ ipv6Subnet: 'fd00::/120' }, 24)).to.equal(true);
    expect(hasRoomFor({ ipv6Subnet: 'fd00::/121' }, 24)).to.equal(false);
  });
});
