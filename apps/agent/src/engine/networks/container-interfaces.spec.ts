import type { ContainerInterface } from '#libs/model';
import { expect } from 'chai';
import type { ContainerConfig } from '#libs/runtime';
import { freeIndex, interfaceOn, withDefaultRoutes } from './container-interfaces.js';
import { LocalNetworks } from './local-networks.js';

const ipv6 = { address: 'fd00::5', gateway: 'fe80::1', subnet: 'fd00::/64', defaultRoute: false };
const link = (name: string, more: Partial<ContainerInterface> = {}): ContainerInterface =>
  ({ name, defaultRoute: false, ...more }) as ContainerInterface;

describe('interfaces of a container', () => {
  const waysOut = (...links: ContainerInterface[]): string[] =>
    withDefaultRoutes(links).map(
      (each) => `${each.name}${each.defaultRoute ? ' IPv4' : ''}${each.ipv6?.defaultRoute ? ' IPv6' : ''}`,
    );

  it('have one default route for each address family', () => {
    const first = link('eth0', { defaultRoute: true });
    expect(waysOut(link('eth0'), link('eth1', { ipv6 }), link('eth2', { ipv6 }))).to.deep.equal([
      'eth0 IPv4',
      'eth1 IPv6',
      'eth2',
    ]);
    const held = link('eth2', { ipv6: { ...ipv6, defaultRoute: true } });
    expect(waysOut(link('eth1', { ipv6 }), first, held), 'what it has stays').to.deep.equal([
      'eth1',
      'eth0 IPv4',
      'eth2 IPv6',
    ]);
    expect(waysOut()).to.deep.equal([]);
    const inner = link('eth0', {
      isInternal: true,
      defaultRoute: true,
      ipv6: { ...ipv6, defaultRoute: true },
    });
    expect(waysOut(inner, link('eth1')), 'an internal network leads nowhere').to.deep.equal([
      'eth0',
      'eth1 IPv4',
    ]);
    expect(waysOut(first, link('eth1', { gatewayPriority: 1 }), link('eth2'))).to.deep.equal([
      'eth0',
      'eth1 IPv4',
      'eth2',
    ]);
  });

  it('are found by network name, ID or ID prefix, but a short name is not taken for a prefix', () => {
    const id = 'db0c1de2f3a4b5c6';
    const own = link('eth0', { network: { id, name: 'front', aliases: [], isAddressAsked: false } });
    const config = { network: { interfaces: [own] } } as unknown as ContainerConfig;
    const find = (reference: string): string | undefined =>
      interfaceOn(config, reference, new LocalNetworks('/none'))?.name;
    for (const reference of ['front', id, id.slice(0, 12)])
      expect(find(reference), reference).to.equal('eth0');
    expect(find('db')).to.equal(undefined);
  });

  it('get a free index regardless of their names', () => {
    expect(freeIndex([link('eth0'), link('lan2'), link('eth1')])).to.equal(3);
    expect(freeIndex([link('wan1')])).to.equal(0);
  });
});
