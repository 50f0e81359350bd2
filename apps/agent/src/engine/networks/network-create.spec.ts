import { describeError } from '#libs/model';
import { inOneWriting } from '#libs/network';
import { NodePlugins } from '#libs/runtime';
import { expect } from 'chai';
import { LocalNetworks, type LocalNetworkRecord } from './local-networks.js';
import type { LocalNetworkCreateDto } from './network-create.dto.js';
import { recordOf } from './network-create.js';
import { presentNetwork } from './network-view.js';

const siteSubnet = '192.168.1.0/24';
const context = {
  network: {
    findBridge: ({ subnet }: { subnet: string }) => (subnet === siteSubnet ? undefined : 'bridge7'),
    findSubnet: (wanted?: string) => Promise.resolve(wanted ?? '172.18.0.0/16'),
    findIpv6Subnet: (wanted = 'fd5e:1::/64') => Promise.resolve(inOneWriting(wanted)),
  },
  networks: new LocalNetworks('/nowhere'),
  plugins: new NodePlugins({ sockets: [], addresses: [] }),
  nowMs: () => 7,
};
const make = (body: Partial<LocalNetworkCreateDto>): Promise<LocalNetworkRecord> =>
  recordOf({ Name: 'n', ...body }, context);
const refusal = (body: Partial<LocalNetworkCreateDto>): Promise<string> =>
  make(body).then((record) => `no refusal: ${JSON.stringify(record)}`, describeError);

describe('a new network of one node', () => {
  it('uses a switched bridge, unless its containers are isolated or the site uses its subnet', async () => {
    const closed = { 'com.docker.network.bridge.enable_icc': 'false' };
    const named = { 'com.docker.network.bridge.name': 'br-shop' };
    const cases: [Partial<LocalNetworkCreateDto>, LocalNetworkRecord['bridge']][] = [
      [{}, { device: 'bridge7', isMade: true, isSwitched: true }],
      [{ Options: named }, { device: 'br-shop', isMade: true, isSwitched: true }],
      [{ Options: closed }, undefined],
      [{ Options: { ...closed, ...named } }, { device: 'br-shop', isMade: true }],
      [{ IPAM: { Config: [{ Subnet: siteSubnet }] } }, undefined],
      [{ Driver: 'macvlan' }, undefined],
    ];
    for (const [body, bridge] of cases)
      expect((await make(body)).bridge, JSON.stringify(body)).to.deep.equal(bridge);
  });

  it('has addresses of both families if IPv6 is enabled', async () => {
    const { subnet, gateway, ipv6 } = await make({
      EnableIPv6: true,
      IPAM: {
        Config: [
          { Subnet: 'fd07::/64', Gateway: 'fd07:0::9', AuxiliaryAddresses: { printer: 'FD07::a' } },
          { Subnet: '10.7.0.0/24' },
        ],
      },
    });
    expect({ subnet, gateway, ipv6 }).to.deep.equal({
      subnet: '10.7.0.0/24',
      gateway: '10.7.0.1',
      ipv6: { subnet: 'fd07::/64', gateway: 'fd07::9', auxiliaryAddresses: { printer: 'fd07::a' } },
    });
    expect(await make({ Options: { 'com.docker.network.enable_ipv6': 'true' } })).to.deep.include({
      subnet: '172.18.0.0/16',
      ipv6: { subnet: 'fd5e:1::/64', gateway: 'fd5e:1::1' },
    });
    expect(await make({ IPAM: { Config: [{ Subnet: 'fd07::/64' }] } })).to.not.have.property('ipv6');
  });

  it('shows IPv6 addresses as its user has written them', async () => {
    const Config = [
      {
        Subnet: 'fdd1:0557:0::/64',
        Gateway: 'FDD1:557::9',
        AuxiliaryAddresses: { printer: 'fdd1:557:0:0::a', door: 'fdd1:557::b' },
      },
    ];
    const record = await make({ EnableIPv6: true, IPAM: { Config } });
    const own = { id: record.id, name: 'n', driver: 'bridge', isPredefined: false, createdAtMs: 7, record };
    const { IPAM } = presentNetwork({ ...own, users: () => [] }, { withUsers: false, bridge: undefined });
    expect(IPAM).to.deep.include({
      Config: [{ Subnet: '172.18.0.0/16', Gateway: '172.18.0.1' }, ...Config],
    });
  });

  it('keeps its IPAM options, if it has any', async () => {
    expect(await make({ IPAM: { Options: {} } })).to.deep.include({ ipamOptions: {} });
    expect(await make({ IPAM: { Config: [] } })).to.not.have.property('ipamOptions');
  });

  it('uses the requested bridge name', async () => {
    const { bridge } = await make({ Options: { 'com.docker.network.bridge.name': 'br-spec' } });
    expect(bridge).to.deep.equal({ device: 'br-spec', isMade: true, isSwitched: true });
  });

  it('is internal if it needs a dummy parent device', async () => {
    const { id, internal, parent } = await make({ Driver: 'macvlan' });
    expect({ internal, parent }).to.deep.equal({
      internal: true,
      parent: { device: `dm-${id.slice(0, 12)}`, kind: 'macvlan bridge', made: {} },
    });
  });

  it('may have several subnets, or no addresses at all, on a parent device', async () => {
    const Config = [
      { Subnet: '10.7.0.0/24', IPRange: '10.7.0.16/28' },
      { Subnet: 'fd07::/64' },
      { Subnet: '10.8.0.0/24', Gateway: '10.8.0.254' },
      { Subnet: 'fd08::/64' },
    ];
    const { further } = await make({ Driver: 'macvlan', EnableIPv6: true, IPAM: { Config } });
    expect(further).to.deep.equal([
      { subnet: '10.8.0.0/24', gateway: '10.8.0.254' },
      { subnet: 'fd08::/64', gateway: 'fd08::1' },
    ]);
    const { isIpv6Only, ipv6 } = await make({ Driver: 'macvlan', EnableIPv4: false });
    expect([isIpv6Only, ipv6]).to.deep.equal([true, undefined]);
  });

  it('is rejected with an error that names what is invalid or unsupported', async () => {
    const subnets = (...Subnet: string[]): Partial<LocalNetworkCreateDto> => ({
      EnableIPv6: true,
      IPAM: { Config: Subnet.map((each) => ({ Subnet: each })) },
    });
    const table: [Partial<LocalNetworkCreateDto>, string][] = [
      [subnets('fd07::5/64'), 'invalid subnet fd07::5/64: it should be fd07::/64'],
      [subnets('fd07::/64', 'fd08::/64'), "bridge driver doesn't support multiple subnets"],
      [{ ...subnets('10.7.0.0/16', '10.7.9.0/24'), Driver: 'ipvlan' }, 'Pool overlaps with other one'],
      [{ ...subnets('10.7.0.0/16', '10.8.0.9/24'), Driver: 'ipvlan' }, 'it should be 10.8.0.0/24'],
      [
        { EnableIPv6: true, IPAM: { Config: [{ Subnet: 'fd07::/64', Gateway: '10.0.0.1' }] } },
        'invalid gateway 10.0.0.1: invalid address',
      ],
      [{ EnableIPv4: false }, 'IPv4 or IPv6 must be enabled'],
      [{ Driver: 'macvlan', IPAM: { Driver: 'null' } }, 'ipv4 pool is empty'],
      [{ Driver: 'host' }, 'only one instance of "host" network is allowed'],
      [{ Driver: 'weave' }, 'could not find plugin weave'],
      [{ Driver: 'macvlan', Options: { parent: 'no/device' } }, 'not a valid interface name'],
    ];
    for (const [body, expected] of table) expect(await refusal(body), expected).to.include(expected);
  });
});
