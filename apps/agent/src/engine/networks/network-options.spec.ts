import { describeError } from '#libs/model';
import { expect } from 'chai';
import { asksForIpv6, bridgeOptionsOf, parentOptionsOf } from './network-options.js';
import { bridgeOf, parentOf } from './network-parent.js';

const words = (action: () => unknown): string => {
  try {
    return JSON.stringify(action());
  } catch (error) {
    return describeError(error);
  }
};
const bridge = (name: string, value: string): string =>
  words(() => bridgeOptionsOf({ [`com.docker.network.${name}`]: value }));

describe('options of networks', () => {
  const plain = { isClosed: false, keepsSource: false };
  const table: [name: string, value: string, expected: object | string][] = [
    ['driver.mtu', '1400', { mtu: 1400, ...plain }],
    ['driver.mtu', 'big', 'invalid com.docker.network.driver.mtu: big'],
    ['bridge.enable_icc', 'false', { ...plain, isClosed: true }],
    ['bridge.enable_icc', 'perhaps', 'invalid com.docker.network.bridge.enable_icc: perhaps'],
    ['bridge.enable_ip_masquerade', '0', { ...plain, keepsSource: true }],
    ['bridge.host_binding_ipv4', '127.0.0.1', { hostAddress: '127.0.0.1', ...plain }],
    ['bridge.host_binding_ipv4', '0.0.0.0', plain],
    [
      'bridge.host_binding_ipv4',
      '999.1.1.1',
      'invalid com.docker.network.bridge.host_binding_ipv4: 999.1.1.1',
    ],
    ['container_iface_prefix', 'lan', { interfacePrefix: 'lan', ...plain }],
    ['bridge.gateway_mode_ipv6', 'nat', plain],
    [
      'bridge.gateway_mode_ipv6',
      'routed',
      'com.docker.network.bridge.gateway_mode_ipv6=routed is not available',
    ],
    ['bridge.name', 'br7', { device: 'br7', ...plain }],
    ['bridge.name', 'longer-than-15-is', 'invalid com.docker.network.bridge.name: longer-than-15-is'],
    ['bridge.name', 'eth*', 'invalid com.docker.network.bridge.name: eth*'],
    ['words.of.others', 'x', plain],
  ];
  for (const [name, value, expected] of table) {
    it(`${name}=${value}`, () =>
      expect(bridge(name, value)).to.include(
        typeof expected === 'string' ? expected : JSON.stringify(expected),
      ));
  }

  it('may enable IPv6 as older Compose files do', () => {
    expect(asksForIpv6({ 'com.docker.network.enable_ipv6': 'true' })).to.equal(true);
    expect(asksForIpv6({})).to.equal(false);
  });

  it('set the parent device and a valid mode for macvlan and ipvlan', () => {
    expect(parentOptionsOf('macvlan', { parent: 'eth1' })).to.deep.equal({
      device: 'eth1',
      kind: 'macvlan bridge',
    });
    expect(parentOptionsOf('ipvlan', { ipvlan_mode: 'l3' })).to.deep.equal({ kind: 'ipvlan l3 bridge' });
    expect(words(() => parentOptionsOf('macvlan', { macvlan_mode: 'l2' }))).to.equal(
      'invalid network option macvlan_mode=l2: must be one of bridge, private, vepa, passthru',
    );
    expect(words(() => parentOptionsOf('ipvlan', { macvlan_mode: 'bridge' }))).to.include('macvlan_mode');
  });
});

describe("a network's named bridge", () => {
  const taken = { id: 'n0', name: 'old', subnet: '10.0.0.0/24', gateway: '10.0.0.1', internal: false };
  const networks = [{ ...taken, bridge: { device: 'br5', isMade: true } }];
  const find = (device: string, hasIpv6 = false): string =>
    words(() =>
      bridgeOf(
        { device, isClosed: false },
        { networks, hasIpv6, ownDevice: undefined, hasDevice: (name) => name === 'br0' },
      ),
    );
  it('is created or reused, and belongs to only one network', () => {
    expect(find('br1', true)).to.equal('{"device":"br1","isMade":true}');
    expect(find('br0')).to.equal('{"device":"br0","isMade":false}');
    expect(find('br0', true)).to.include('IPv6 on an existing bridge');
    expect(find('br5')).to.include('conflicts with network n0 (old): networks have same bridge name');
  });
});

describe("a network's parent device", () => {
  const kind = 'macvlan bridge';
  const taken = {
    id: 'n0',
    name: 'old',
    subnet: '10.0.0.0/24',
    gateway: '10.0.0.1',
    internal: false,
    parent: { device: 'eth5', kind } as const,
  };
  const find = (device?: string): string =>
    words(() =>
      parentOf(device === undefined ? { kind } : { device, kind }, {
        networkId: '0123456789abcdef',
        networks: [taken],
        hasDevice: (name) => ['eth0', 'eth5', 'eth0.7'].includes(name),
      }),
    );
  const table: [what: string, device: string | undefined, expected: string][] = [
    ['is there already', 'eth0', '{"device":"eth0","kind":"macvlan bridge"}'],
    ['is a VLAN that is there', 'eth0.7', '{"device":"eth0.7","kind":"macvlan bridge"}'],
    [
      'is a VLAN made for it',
      'eth0.10',
      '{"device":"eth0.10","kind":"macvlan bridge","made":{"vlan":{"of":"eth0","id":10}}}',
    ],
    [
      'is one that leads nowhere',
      undefined,
      '{"device":"dm-0123456789ab","kind":"macvlan bridge","made":{}}',
    ],
    ['is of one network alone', 'eth5', 'network old is already using parent interface eth5'],
    ['has no VLAN 0', 'eth0.0', 'invalid subinterface vlan name eth0.0, example formatting is eth0.10'],
    ['is not made from nothing', 'lan', 'invalid subinterface vlan name lan, example formatting is eth0.10'],
    ['is not the node itself', 'lo', 'loopback interface is not a valid macvlan parent link'],
    ['needs what the VLAN is of', 'eth9.10', 'failed to find master interface eth9 on this node'],
  ];
  for (const [what, device, expected] of table) it(what, () => expect(find(device)).to.equal(expected));
});
