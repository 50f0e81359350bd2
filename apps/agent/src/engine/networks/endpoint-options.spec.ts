import type { ContainerInterface } from '#libs/model';
import { expect } from 'chai';
import { checkEndpointOptions, withOptions } from './endpoint-options.js';

const link = { name: 'eth1', address: '10.0.0.5' } as ContainerInterface;
const ifname = 'com.docker.network.endpoint.ifname';
const sysctls = 'com.docker.network.endpoint.sysctls';

describe("endpoint options of a container's interface", () => {
  it("set the interface's sysctls", () => {
    const options = {
      [sysctls]: 'net.ipv4.conf.IFNAME.log_martians=1,net.ipv6.conf.ifname.accept_ra=2',
      'words.of.others': 'x',
    };
    expect(withOptions(link, options)).to.deep.equal({
      ...link,
      sysctls: { 'net/ipv4/conf/eth1/log_martians': '1', 'net/ipv6/conf/eth1/accept_ra': '2' },
      driverOptions: options,
    });
    expect(withOptions(link, undefined)).to.equal(link);
  });

  it('rename the interface and keep its index', () => {
    const options = { [ifname]: 'lan7', [sysctls]: 'net.ipv4.conf.IFNAME.log_martians=1' };
    const named = withOptions(link, options);
    expect(named).to.include({ name: 'lan7', index: 1 });
    expect(named.sysctls).to.deep.equal({ 'net/ipv4/conf/lan7/log_martians': '1' });
  });

  it('reject other sysctls and invalid interface names', () => {
    for (const value of [
      'net.ipv4.ip_forward=1',
      'kernel.msgmax.IFNAME.x=1',
      'net.ipv4.conf.IFNAME.log_martians',
    ])
      expect(() => checkEndpointOptions({ [sysctls]: value }), value).to.throw(`invalid ${sysctls}`);
    for (const name of ['lo', 'a/b', 'sixteen-letters-', 'eth*'])
      expect(() => checkEndpointOptions({ [ifname]: name }), name).to.throw(`invalid ${ifname}`);
    checkEndpointOptions({ 'words.of.others': '' });
  });
});
