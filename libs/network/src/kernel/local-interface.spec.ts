import { describeError, type ContainerInterface } from '#libs/model';
import { expect } from 'chai';
import type { LocalInterfaceRequest, LocalNetworkItem } from '../contract.js';
import { localInterfaceOf } from './local-interface.js';

const network: LocalNetworkItem = {
  id: 'n1',
  subnet: '10.7.0.0/24',
  gateway: '10.7.0.1',
  internal: false,
  ipv6: { subnet: 'fd07::/64', gateway: 'fd07::1', auxiliaryAddresses: { printer: 'fd07::9' } },
};
const place = (request: Partial<LocalInterfaceRequest>): ContainerInterface =>
  localInterfaceOf(
    { containerId: 'c1', taken: new Set(['fd07::5']), network, wanted: '10.7.0.80', ...request },
    { tag: 't', linkLocalGateway: '169.254.1.1', bridge: undefined, mtu: 1450 },
  );
const refusal = (request: Partial<LocalInterfaceRequest>): string => {
  try {
    return `no refusal: ${JSON.stringify(place(request))}`;
  } catch (error) {
    return describeError(error);
  }
};

describe("a container's interface on a node-local network", () => {
  it('uses the node as its gateway in both address families', () => {
    expect(place({ wantedIpv6: 'FD07:0::80' })).to.deep.include({
      address: '10.7.0.80',
      gateway: '169.254.1.1',
      nodeAddress: '10.7.0.1',
      macAddress: '02:42:0a:07:00:50',
      ipv6: {
        address: 'fd07::80',
        subnet: 'fd07::/64',
        gateway: 'fe80::1',
        nodeAddress: 'fd07::1',
        defaultRoute: true,
      },
    });
    expect(place({}).ipv6?.address).to.match(/^fd07::[0-9a-f]{1,4}$/);
  });

  it('has IPv6 on the default bridge if the bridge has it', () => {
    const bridge = {
      subnet: '172.17.0.0/16',
      gateway: '172.17.0.1',
      ipv6: { subnet: 'fd17::/64', gateway: 'fd17::1' },
    };
    const request = { containerId: 'c1', taken: new Set<string>() };
    const { ipv6 } = localInterfaceOf(request, {
      tag: 't',
      linkLocalGateway: '169.254.1.1',
      bridge,
      mtu: 1450,
    });
    expect(ipv6).to.include({ gateway: 'fe80::1', nodeAddress: 'fd17::1', defaultRoute: true });
    expect(ipv6?.address).to.match(/^fd17::[0-9a-f]{1,4}$/);
  });

  it('uses the external router, or no gateway, on a parent device', () => {
    const beyond = { ...network, parent: { device: 'eth9', kind: 'macvlan bridge' } as const };
    const { gateway, ipv6, mtu, parent } = place({ network: beyond });
    expect({ gateway, ipv6Gateway: ipv6?.gateway, mtu, parent }).to.deep.equal({
      gateway: '10.7.0.1',
      ipv6Gateway: 'fd07::1',
      mtu: 0,
      parent: { device: 'eth9', kind: 'macvlan bridge', nameserver: '169.254.1.1' },
    });
    const inner = place({ network: { ...beyond, internal: true } });
    expect([inner.gateway, inner.ipv6?.gateway, inner.isInternal]).to.deep.equal(['', '', true]);
  });

  it('gets its address from the next subnet once one is full', () => {
    const further = [
      { subnet: '10.8.0.0/24', gateway: '10.8.0.254', addressRange: '10.8.0.16/32' },
      { subnet: 'fd08::/64', gateway: 'fd08::fe' },
    ];
    const full = { ...network, addressRange: '10.7.0.80/32', further };
    const parent = { device: 'eth9', kind: 'macvlan bridge' } as const;
    const on = (request: Partial<LocalInterfaceRequest>): (string | undefined)[] => {
      const { address, subnet, gateway, ipv6 } = localInterfaceOf(
        { containerId: 'c1', taken: new Set(), network: { ...full, parent }, ...request },
        { tag: 't', linkLocalGateway: '169.254.1.1', bridge: undefined, mtu: 1450 },
      );
      return [address, subnet, gateway, ipv6?.subnet, ipv6?.gateway];
    };
    const [first, second] = [
      ['10.7.0.80', '10.7.0.0/24', '10.7.0.1', 'fd07::/64', 'fd07::1'],
      ['10.8.0.16', '10.8.0.0/24', '10.8.0.254', 'fd07::/64', 'fd07::1'],
    ];
    expect(on({})).to.deep.equal(first);
    expect(on({ taken: new Set(['10.7.0.80']) })).to.deep.equal(second);
    expect(on({ wanted: '10.8.0.9', wantedIpv6: 'fd08::9' })).to.deep.equal([
      '10.8.0.9',
      '10.8.0.0/24',
      '10.8.0.254',
      'fd08::/64',
      'fd08::fe',
    ]);
    expect(() => on({ taken: new Set(['10.7.0.80', '10.8.0.16']) })).to.throw('no available IPv4 addresses');
    expect(() => on({ wanted: '10.9.0.1' })).to.throw('no configured subnet contains IP address 10.9.0.1');
  });

  it("is rejected with Docker's messages", () => {
    const ipvlan = { ...network, parent: { device: 'eth9', kind: 'ipvlan l2 bridge' } as const };
    const { ipv6: _, ...ipv4 } = network;
    const table: [Partial<LocalInterfaceRequest>, string][] = [
      [{ wantedIpv6: 'fd07::5' }, 'Address already in use'],
      [{ wantedIpv6: 'fd07::9' }, 'Address already in use'],
      [{ wantedIpv6: 'fd07::1' }, 'Address already in use'],
      [{ wantedIpv6: 'fd08::1' }, 'no configured subnet contains IP address fd08::1'],
      [{ wantedIpv6: '10.7.0.9' }, 'invalid IPv6 address: 10.7.0.9'],
      [{ wantedIpv6: 'fd07::6', network: ipv4 }, 'no configured subnet contains IP address fd07::6'],
      [
        { network: ipvlan, macAddress: '02:00:00:00:00:01' },
        'ipvlan interfaces do not support custom mac address assignment',
      ],
    ];
    for (const [request, expected] of table) expect(refusal(request)).to.equal(expected);
  });
});
