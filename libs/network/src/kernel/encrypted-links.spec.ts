import { expect } from 'chai';
import { createPrivateKey, createPublicKey } from 'node:crypto';
import type { NetworkItem, NodeId, PeerItem } from '#libs/model';
import type { EncryptedTraffic, NetworkProgram } from '../contract.js';
import { desiredKernelState } from './desired-state.js';
import { newLinkKey } from './encrypted-links.js';
import {
  encryptedTraffic,
  linkConfiguration,
  linkedNodes,
  portsByLinks,
  reachedIn,
  tcpPortsBesideLinks,
  udpPorts,
  withRoomForEncryption,
} from './link-plan.js';
import { diffKernelStates } from './reconcile.js';
import { emptyKernelState } from './desired-state.js';

const peer = (index: number, fields: Partial<PeerItem> = {}): PeerItem => ({
  kind: 'peer',
  id: `n${index}` as NodeId,
  hostname: `m${index}`,
  index,
  address: `10.0.1.${index}`,
  linkKey: `key${index}=`,
  linkPort: 2378,
  ...fields,
});

const network = (vni: number, fields: Partial<NetworkItem> = {}): NetworkItem =>
  ({
    kind: 'network',
    id: `net${vni}`,
    name: `net${vni}`,
    subnet: `10.${vni}.0.0/24`,
    vni,
    internal: false,
    attachable: true,
    createdAtMs: 0,
    labels: {},
    blocks: { n2: [`10.${vni}.0.128/25`] },
    ...fields,
  }) as unknown as NetworkItem;

const program = (networks: NetworkItem[]): NetworkProgram => ({
  generation: 1,
  self: 'n1' as NodeId,
  settings: { kind: 'settings', id: 'settings', dataPathPort: 4789, addressPools: ['10.0.0.0/8'] },
  networks,
  peers: [peer(1), peer(2), peer(3, { linkKey: undefined as unknown as string })],
  balance: [],
});

const stateOf = (networks: NetworkItem[]): ReturnType<typeof desiredKernelState> =>
  desiredKernelState(withRoomForEncryption(program(networks), 1450), {
    tag: 'lab',
    markBase: 0x0e000000,
    address: '10.0.1.1',
    mtu: 1450,
    local: [],
    singleRoutes: new Map(),
  });

describe('encrypted links', () => {
  it("have keys in WireGuard's format", () => {
    const { privateKey, publicKey } = newLinkKey();
    const key = createPrivateKey({
      key: { kty: 'OKP', crv: 'X25519', d: url(privateKey), x: url(publicKey) },
      format: 'jwk',
    });
    expect(createPublicKey(key).export({ format: 'jwk' })).to.include({ x: url(publicKey) });
    expect([privateKey.length, publicKey.length]).to.deep.equal([44, 44]);
  });

  it('connect to every other node that has a key', () => {
    expect(
      linkConfiguration(program([network(2, { encrypted: true })]), {
        privateKey: 'secret=',
        publicKey: 'key1=',
      }),
    ).to.equal(`[Interface]
PrivateKey = secret=
ListenPort = 2378
[Peer]
PublicKey = key2=
AllowedIPs = 10.0.1.2/32
Endpoint = 10.0.1.2:2378
PersistentKeepalive = 25
`);
  });

  it('connect only to nodes with public addresses if no network is encrypted', () => {
    const [own, , without] = program([]).peers;
    const peers = [
      own!,
      peer(2),
      { ...without!, address: '198.51.100.3' },
      peer(4, { address: '198.51.100.4' }),
    ];
    const settings = { ...program([]).settings, encryptsPublicLinks: true } as const;
    const auto = { ...program([network(1)]), settings, peers };
    expect([...linkedNodes(auto)]).to.deep.equal(['n4']);
    const key = { privateKey: 'secret=', publicKey: 'key1=' };
    expect(linkConfiguration(auto, key).match(/PublicKey = .*/g)).to.deep.equal(['PublicKey = key4=']);
    expect(linkConfiguration(auto, key, new Set(['key4=']))).to.not.contain('Endpoint');
    expect(withRoomForEncryption(auto, 1450).networks[0]).to.include({ mtu: 1390 });
    const portsOf = (some: PeerItem[]): number[] =>
      udpPorts({ ...auto, peers: some }).map(({ port }) => port);
    expect([portsOf(peers), portsOf([peers[0]!, peers[3]!]), portsOf(peers.slice(0, 2))]).to.deep.equal([
      [4789, 2378],
      [2378],
      [4789],
    ]);
  });

  it('use the relay for a node behind another router, but not for one at the same site', () => {
    const [one, other] = ['203.0.113.1', '203.0.113.2'];
    const peers = [
      peer(1, { site: one }),
      peer(2, { address: '198.51.100.2', managerPort: 2377 }),
      peer(3, { address: '10.0.9.3', site: other }),
      peer(4, { site: one }),
    ];
    const settings = { ...program([]).settings, encryptsAllLinks: true, relay: 'n2' as NodeId } as const;
    const partsOf = (self: string): string[][] =>
      linkConfiguration({ ...program([]), settings, peers, self: self as NodeId }, newLinkKey())
        .split('[Peer]\n')
        .slice(1)
        .map((part) => part.split('\n').filter((line) => /^(AllowedIPs|Endpoint)/.test(line)));
    expect([partsOf('n1'), partsOf('n2')]).to.deep.equal([
      [
        ['AllowedIPs = 198.51.100.2/32, 10.0.9.3/32', 'Endpoint = 198.51.100.2:2378'],
        ['AllowedIPs = 10.0.1.4/32', 'Endpoint = 10.0.1.4:2378'],
      ],
      // These peers initiate the connection themselves.
      [['AllowedIPs = 10.0.1.1/32'], ['AllowedIPs = 10.0.9.3/32'], ['AllowedIPs = 10.0.1.4/32']],
    ]);
    const auto = { ...program([]).settings, encryptsPublicLinks: true } as const;
    const own = { ...program([]), settings: auto, peers };
    expect([...linkedNodes(own)]).to.deep.equal(['n2', 'n3']);
    expect(portsByLinks(own)).to.deep.equal([
      '198.51.100.2 . 2378',
      '198.51.100.2 . 2377',
      '10.0.9.3 . 2378',
    ]);
    expect(tcpPortsBesideLinks(own, [2377, 2378])).to.deep.equal([2377, 2378]);
    expect(tcpPortsBesideLinks({ ...own, settings }, [2377, 2378])).to.deep.equal([]);
  });

  it('are summarized, with warnings where they are missing', () => {
    const secret = network(2, { encrypted: true });
    const at = (address: string, fields: Partial<PeerItem> = {}): PeerItem => peer(1, { address, ...fields });
    const told = (networks: NetworkItem[], own: PeerItem): EncryptedTraffic => {
      const settings = { ...program([]).settings, encryptsPublicLinks: true } as const;
      return encryptedTraffic({
        ...program(networks),
        settings,
        peers: [own, peer(2)],
      });
    };
    const lacking = 'this node has no WireGuard (install wireguard-tools and the kernel module)';
    const without = at('198.51.100.1', { linkKey: undefined as unknown as string });
    expect([
      told([network(1)], at('10.0.1.1')),
      told([secret], at('10.0.1.1')),
      told([network(1), secret], at('198.51.100.1')),
      told([network(1), secret], without),
    ]).to.deep.equal([
      { warnings: [] },
      { what: 'all traffic between nodes', warnings: [] },
      { what: 'traffic with 1 of 1 nodes and networks created with --opt encrypted', warnings: [] },
      {
        warnings: [
          `WARNING: this node cannot join the encrypted networks net2: ${lacking}`,
          `WARNING: traffic between this node and public addresses is not encrypted: ${lacking}`,
        ],
      },
    ]);
  });

  it('identify the peers with a recent handshake', () => {
    const listing = `key1=\t1000\nkey2=\t0\nkey3=\t700\n`;
    expect([...reachedIn(listing, 1_100_000)]).to.deep.equal(['key1=']);
  });

  it('do not affect other networks', () => {
    const plain = stateOf([network(1)]);
    const both = stateOf([network(1), network(2, { encrypted: true })]);
    for (const name of ['devices', 'neighbours', 'forwarding', 'routes'] as const)
      expect([...both[name]]).to.deep.include.members([...plain[name]]);
    expect([...both.rules]).to.include.members([...plain.rules]);
  });

  it("carry their networks' packets, including replies to connections through another node", () => {
    const state = stateOf([network(1), network(2, { encrypted: true })]);
    expect(state.devices.get('xlab-2')).to.deep.include({ below: 'wlab', mtu: 1390 });
    const { addIp } = diffKernelStates(emptyKernelState(), state, true);
    expect(addIp.find((line) => line.startsWith('link add xlab-2'))).to.match(
      / mtu 1390 type vxlan id 2 dstport 4789 srcport 49152 49216 local 10\.0\.1\.1 dev wlab nolearning$/,
    );
    expect(state.routes.get(`${0x4e000002} default`)).to.equal('via 10.0.1.2 dev xlab-2 onlink');
    expect([...state.rules].filter((rule) => rule.includes(' from '))).to.deep.equal([
      `25688 from 10.2.0.0/24 fwmark 0xe000002 lookup ${0x4e000002}`,
      `25688 from 10.2.0.0/24 fwmark 0xe000003 lookup ${0x4e000003}`,
    ]);
  });
});

const url = (text: string): string => Buffer.from(text, 'base64').toString('base64url');
