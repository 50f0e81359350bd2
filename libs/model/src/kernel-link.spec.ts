import { expect } from 'chai';
import type { ContainerInterface } from './container-interface.js';
import { kernelLinksOf } from './kernel-link.js';

const link: ContainerInterface = {
  name: 'eth0',
  hostName: 'veth7',
  address: '10.7.0.5',
  gateway: '169.254.1.1',
  subnet: '10.7.0.0/24',
  defaultRoute: false,
  mtu: 1450,
};
const ipv6 = { address: 'fd07::5', gateway: 'fe80::1', subnet: 'fd07::/64', defaultRoute: true };

describe('links of a container', () => {
  it('are a veth pair with the routes of each address family', () => {
    expect(kernelLinksOf({ ...link, ipv6 })).to.deep.equal([
      {
        hostName: 'veth7',
        name: 'eth0',
        addresses: ['10.7.0.5/24', 'fd07::5/64'],
        mtu: 1450,
        hostAddresses: ['fe80::1/64'],
        routes: [
          { destination: '10.7.0.0/24', gateway: '169.254.1.1' },
          { destination: '::/0', gateway: 'fe80::1' },
        ],
      },
    ]);
  });

  it('reach only the node and their own subnet on an internal network', () => {
    expect(kernelLinksOf({ ...link, isInternal: true })[0]?.routes).to.deep.equal([
      { destination: '169.254.1.1/32' },
      { destination: '10.7.0.0/24', gateway: '169.254.1.1' },
    ]);
  });

  it('have link-local addresses in addition to the network address', () => {
    const own = { ...link, linkLocalAddresses: ['169.254.20.5', '169.254.20.6'] };
    const [pair] = kernelLinksOf(own);
    expect(pair?.addresses).to.deep.equal(['10.7.0.5/24', '169.254.20.5', '169.254.20.6']);
    expect(pair?.routes).to.deep.equal([
      { destination: '10.7.0.0/24', gateway: '169.254.1.1' },
      { destination: '169.254.0.0/16', gateway: '169.254.1.1' },
    ]);
    // The default route already covers the link-local range.
    expect(kernelLinksOf({ ...own, defaultRoute: true })[0]?.routes).to.have.lengthOf(1);
    const parent = { device: 'eth9', nameserver: '169.254.1.1', kind: 'macvlan bridge' } as const;
    expect(kernelLinksOf({ ...own, parent })[0]?.addresses).to.include('169.254.20.5/16');
  });

  it('have no host addresses if the host end is a bridge port', () => {
    const [pair] = kernelLinksOf({ ...link, ipv6, bridge: 'br7' });
    expect(pair).to.include({ hostName: 'veth7', bridge: 'br7' }).and.not.have.property('hostAddresses');
  });

  it("have the subnet's prefix and use its gateway on a switched network", () => {
    const port = { ...link, bridge: 'br7', isSwitched: true, nodeAddress: '10.7.0.1' } as const;
    expect(
      kernelLinksOf({ ...port, defaultRoute: true, ipv6: { ...ipv6, nodeAddress: 'fd07::1' } }),
    ).to.deep.equal([
      {
        hostName: 'veth7',
        name: 'eth0',
        addresses: ['10.7.0.5/24', 'fd07::5/64'],
        mtu: 1450,
        bridge: 'br7',
        isSwitched: true,
        routes: [
          { destination: '0.0.0.0/0', gateway: '10.7.0.1' },
          { destination: '::/0', gateway: 'fd07::1' },
        ],
      },
    ]);
    expect(kernelLinksOf({ ...port, isInternal: true })[0]?.routes).to.deep.equal([
      { destination: '169.254.1.1/32' },
    ]);
  });

  it('are a child of a parent device, plus a veth pair only for DNS', () => {
    const parent = { device: 'eth9', nameserver: '169.254.1.1' };
    const beyond = { ...link, gateway: '10.7.0.1', defaultRoute: true, mtu: 0 };
    const routes = (
      kind: 'macvlan bridge' | 'ipvlan l3 bridge',
      gateway = '10.7.0.1',
    ): readonly { destination: string }[] =>
      kernelLinksOf({ ...beyond, gateway, parent: { ...parent, kind } })[0]!.routes;
    expect(kernelLinksOf({ ...beyond, parent: { ...parent, kind: 'macvlan bridge' } })).to.deep.equal([
      {
        hostName: '',
        name: 'eth0',
        addresses: ['10.7.0.5/24'],
        mtu: 0,
        routes: [{ destination: '0.0.0.0/0', gateway: '10.7.0.1' }],
        parent: { device: 'eth9', kind: 'macvlan bridge' },
      },
      {
        hostName: 'veth7',
        name: 'eth0-dns',
        addresses: ['10.7.0.5'],
        mtu: 1500,
        routes: [{ destination: '169.254.1.1/32' }],
      },
    ]);
    expect(routes('ipvlan l3 bridge')).to.deep.equal([{ destination: '0.0.0.0/0' }]);
    expect(routes('macvlan bridge', ''), 'an internal one').to.deep.equal([]);
  });
});
