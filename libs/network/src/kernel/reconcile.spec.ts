import { expect } from 'chai';
import type { BalanceItem, NetworkId, NetworkItem, NodeId } from '#libs/model';
import type { LocalNetworkItem, NetworkParent, NetworkProgram } from '../contract.js';
import { desiredKernelState, emptyKernelState, type KernelState } from './desired-state.js';
import { containerDevice, containerPrefix, nodeMacAddress, overlayDevice, rulePriorities } from './names.js';
import { diffKernelStates, forwardingRemovals, movedRoutes, parentAdditions } from './reconcile.js';
import { SingleRouteTable } from './single-routes.js';

const self = 'n1' as NodeId;
const options = {
  tag: 'dev1',
  markBase: 0x0e000000,
  address: '192.0.2.1',
  mtu: 1450,
  local: [],
  singleRoutes: new Map(),
};
const front: NetworkItem = {
  kind: 'network',
  id: 'front' as NetworkId,
  name: 'front',
  subnet: '10.0.0.0/16',
  vni: 4096,
  internal: false,
  attachable: false,
  createdAtMs: 0,
  labels: {},
  blocks: { n1: ['10.0.1.0/24'], n2: ['10.0.2.0/24'] } as Record<NodeId, string[]>,
};

function programOf(peers: number[], networks = [front], balance: BalanceItem[] = []): NetworkProgram {
  return {
    generation: 1,
    self,
    settings: { kind: 'settings', id: 'settings', dataPathPort: 4790, addressPools: [] },
    networks,
    peers: peers.map((index) => ({
      kind: 'peer',
      id: `n${index}` as NodeId,
      hostname: `n${index}`,
      index,
      address: `192.0.2.${index}`,
    })),
    balance,
  };
}

describe('kernel objects', () => {
  const one = desiredKernelState(programOf([1]), options);
  const two = desiredKernelState(programOf([1, 2]), options);

  it('are created in dependency order', () => {
    const { addIp, addBridge, newDevices, removeIp } = diffKernelStates(emptyKernelState(), two, true);
    expect({ addIp, addBridge, newDevices, removeIp }).to.deep.equal({
      addIp: [
        'link add xdev1-35s address 02:65:6e:78:00:01 mtu 1450 type vxlan id 4096 dstport 4790 srcport 49152 49216 local 192.0.2.1 nolearning',
        'link set xdev1-35s addrgenmode none',
        'link set xdev1-35s up',
        'neigh replace 192.0.2.2 lladdr 02:65:6e:78:00:02 dev xdev1-35s nud permanent',
        'route replace 10.0.0.0/16 table 234881024 dev xdev1-35s scope link src 192.0.2.1 protocol kernel',
        'route replace unreachable 10.0.1.0/24 table 234881024 metric 234881025 protocol kernel',
        'route replace 10.0.2.0/24 table 234881024 via 192.0.2.2 dev xdev1-35s onlink src 192.0.2.1 protocol kernel',
        'route replace default table 234881026 via 192.0.2.2 dev xdev1-35s onlink protocol kernel',
        'rule add pref 25689 fwmark 0xe000000 lookup 234881024 protocol kernel',
        'rule add pref 65688 iif lo lookup 234881024 protocol kernel',
        'rule add pref 25688 nop protocol kernel',
        'rule add pref 25690 nop protocol kernel',
        'rule add pref 25686 iif lo goto 25688 protocol kernel',
        'rule add pref 25687 not fwmark 0xe000000/0xbfff0000 goto 25690 protocol kernel',
        'rule add pref 25688 fwmark 0x4e000fff goto 25690 protocol kernel',
        'rule add pref 25689 to 10.0.0.0/16 iif lo lookup 234881024 protocol kernel',
        'rule add pref 25689 fwmark 0xe000002 lookup 234881026 protocol kernel',
      ],
      addBridge: ['fdb replace 02:65:6e:78:00:02 dev xdev1-35s dst 192.0.2.2 self permanent'],
      newDevices: ['xdev1-35s'],
      removeIp: [],
    });
  });

  it('stay untouched when nothing changed', () => {
    const changes = diffKernelStates(two, desiredKernelState(programOf([1, 2]), options), false);
    expect(changes).to.deep.equal({ addIp: [], addBridge: [], newDevices: [], removeIp: [] });
  });

  it('of a network with IPv6 route to the same nodes in the main table', () => {
    const both = programOf([1, 2], [{ ...front, ipv6Subnet: 'fd00:1::/64' }]);
    const singleRoutes = new Map([['front', new Map([['10.0.9.9', 'n2']])]]);
    const wanted = desiredKernelState(both, { ...options, singleRoutes });
    const { addIp, removeIp } = diffKernelStates(two, wanted, false);
    expect(addIp).to.deep.equal([
      'neigh replace fe80::2:2 lladdr 02:65:6e:78:00:02 dev xdev1-35s nud permanent',
      'route replace 10.0.9.9 table 234881024 via 192.0.2.2 dev xdev1-35s onlink src 192.0.2.1 protocol kernel',
      'route replace unreachable fd00:1::/64 metric 234881025 protocol kernel',
      'route replace fd00:1::200/120 via fe80::2:2 dev xdev1-35s protocol kernel',
      'route replace fd00:1::909 via fe80::2:2 dev xdev1-35s protocol kernel',
    ]);
    expect(removeIp).to.deep.equal([]);
  });

  it('of an additional subnet use the same device', () => {
    const wide = {
      ...front,
      moreSubnets: [{ subnet: '10.9.0.0/16' }],
      blocks: { n1: ['10.0.1.0/24'], n2: ['10.0.2.0/24', '10.9.1.0/24'] } as Record<NodeId, string[]>,
    };
    const { addIp } = diffKernelStates(two, desiredKernelState(programOf([1, 2], [wide]), options), false);
    expect(addIp).to.deep.equal([
      'route replace 10.9.0.0/16 table 234881024 dev xdev1-35s scope link src 192.0.2.1 protocol kernel',
      'route replace 10.9.1.0/24 table 234881024 via 192.0.2.2 dev xdev1-35s onlink src 192.0.2.1 protocol kernel',
      'rule add pref 25689 to 10.9.0.0/16 iif lo lookup 234881024 protocol kernel',
    ]);
  });

  it('of a node that left are removed, and no others', () => {
    const changes = diffKernelStates(two, one, false);
    expect(changes.addIp).to.deep.equal([]);
    expect(changes.removeIp).to.deep.equal([
      'rule del pref 25689 fwmark 0xe000002 lookup 234881026',
      'route del 10.0.2.0/24 table 234881024 dev xdev1-35s',
      'route del default table 234881026 dev xdev1-35s',
      'neigh del 192.0.2.2 dev xdev1-35s',
    ]);
    expect(forwardingRemovals(two, one)).to.deep.equal(['fdb del 02:65:6e:78:00:02 dev xdev1-35s self']);
  });

  it('of a network are removed with its device', () => {
    const none = desiredKernelState(programOf([1, 2], []), options);
    expect(diffKernelStates(two, none, false).removeIp).to.deep.equal([
      'rule del pref 25689 to 10.0.0.0/16 iif lo lookup 234881024',
      'rule del pref 25689 fwmark 0xe000002 lookup 234881026',
      'route del unreachable 10.0.1.0/24 table 234881024',
      'link del xdev1-35s',
    ]);
  });

  it("are recreated when their device's settings change", () => {
    const moved = desiredKernelState(programOf([1, 2], [{ ...front, vni: 4096 }]), {
      ...options,
      address: '192.0.2.1',
    });
    const old = structuredClone(two);
    const device = old.devices.get('xdev1-35s');
    if (device) device.port = 4789;
    const { addIp, addBridge } = diffKernelStates(old, moved, false);
    expect(addIp[0]).to.equal('link del xdev1-35s');
    expect(addIp).to.include(
      'route replace 10.0.2.0/24 table 234881024 via 192.0.2.2 dev xdev1-35s onlink src 192.0.2.1 protocol kernel',
    );
    expect(addBridge).to.have.length(1);
  });
});

describe('kernel objects of node-local networks', () => {
  const common = { internal: false, gateway: '10.8.0.1', subnet: '10.8.0.0/24' };
  const ipv6 = { subnet: 'fd08::/64', gateway: 'fd08::1' };
  const stateOf = (...local: LocalNetworkItem[]): KernelState =>
    desiredKernelState(programOf([1], []), { ...options, local });
  const none = stateOf();

  it('are unreachable and local routes, for both address families', () => {
    const both = stateOf({ id: 'n', ...common, ipv6 });
    expect(diffKernelStates(none, both, false).addIp).to.deep.equal([
      'route replace unreachable 10.8.0.0/24 table 234881024 metric 234881025 protocol kernel',
      'route replace unreachable 10.8.0.0/24 metric 234881025 protocol kernel',
      'route replace local 10.8.0.1 table local dev lo metric 234881025 protocol kernel',
      'route replace unreachable fd08::/64 metric 234881025 protocol kernel',
      'route replace local fd08::1 table local dev lo metric 234881025 protocol kernel',
      'rule add pref 25689 to 10.8.0.0/24 iif lo lookup 234881024 protocol kernel',
    ]);
  });

  it('are only in the container table if the machine uses their addresses for something else', () => {
    const overlapping = new Set([common.subnet]);
    const over = desiredKernelState(programOf([1], []), {
      ...options,
      local: [{ id: 'n', ...common }],
      overlapping,
    });
    expect(diffKernelStates(none, over, false).addIp).to.deep.equal([
      'route replace unreachable 10.8.0.0/24 table 234881024 metric 234881025 protocol kernel',
    ]);
  });

  it('include a parent device that is created for the network', () => {
    const beyond = (parent: NetworkParent): KernelState => stateOf({ id: 'n', ...common, ipv6, parent });
    const kind = 'macvlan bridge';
    const vlan = beyond({ device: 'eth0.10', kind, made: { vlan: { of: 'eth0', id: 10 } } });
    const alone = beyond({ device: 'dm-0123', kind, made: {} });
    const additions = (before: KernelState, after: KernelState): string[] =>
      parentAdditions(before, after, 'enxame-dev1');
    expect(additions(none, beyond({ device: 'eth0', kind }))).to.deep.equal([]);
    expect(additions(none, vlan)).to.deep.equal([
      'link add link eth0 name eth0.10 type vlan id 10',
      'link set eth0.10 up',
      'link set eth0.10 alias enxame-dev1',
    ]);
    expect(additions(vlan, alone)).to.deep.equal([
      'link add name dm-0123 address 02:68:a6:cb:a6:a1 type veth peer name dn-0123 address 02:68:03:0e:ae:ee',
      'link set dn-0123 up',
      'link set dm-0123 up',
      'link set dm-0123 alias enxame-dev1',
    ]);
    expect(additions(alone, alone)).to.deep.equal([]);
    expect(diffKernelStates(vlan, alone, false).removeIp).to.deep.equal(['link del eth0.10']);
  });
});

describe('routes to containers in the main table', () => {
  it('are added to the container table before they are removed', () => {
    const old = emptyKernelState();
    old.routes.set('main 10.0.1.5', 'dev e1234-abc');
    old.routes.set('main 10.0.2.0/24', 'via 192.0.2.2 dev xdev1-35s');
    old.routes.set('234881024 10.0.1.6', 'dev e1234-def');
    expect([...movedRoutes(old, 'e1234-', 234881024)]).to.deep.equal([
      ['e1234-abc', 'route replace 10.0.1.5 dev e1234-abc table 234881024 protocol kernel'],
    ]);
    const now = desiredKernelState(programOf([1, 2]), options);
    expect(diffKernelStates(old, now, true).removeIp).to.include('route del 10.0.1.5 dev e1234-abc');
  });
});

describe('names of kernel objects', () => {
  it("fit the kernel's limit and never share a prefix with another cluster", () => {
    expect(overlayDevice('abcdefgh', 2 ** 24 - 1)).to.have.length(15);
    expect(containerDevice('abcdefgh', 'f'.repeat(64), 3)).to.have.length(15);
    expect(containerDevice('abcdefgh', 'f'.repeat(64), 3).startsWith(containerPrefix('abcdefgh'))).to.equal(
      true,
    );
    expect(overlayDevice('dev10', 4096).startsWith(overlayDevice('dev1', 4096).slice(0, 6))).to.equal(false);
    expect(nodeMacAddress(4094)).to.equal('02:65:6e:78:0f:fe');
  });

  it('are unique for 20,000 containers', () => {
    const names = new Set(
      Array.from({ length: 20_000 }, (_, index) => containerDevice('dev', `container${index}`, 0)),
    );
    expect(names.size).to.equal(20_000);
  });

  it('put rules between the local and the main table', () => {
    for (let base = 0; base < 2 ** 32; base += 2 ** 25) {
      const { overlay, marks } = rulePriorities(base >>> 0);
      expect(overlay).to.be.within(1, 32_764);
      expect(marks).to.equal(overlay + 1);
    }
  });
});

describe('SingleRouteTable', () => {
  const small: NetworkItem = { ...front, id: 'small' as NetworkId, subnet: '10.9.0.0/28', blocks: {} };
  const item = (nodeId: string): BalanceItem =>
    ({
      endpoints: [{ taskId: 't', nodeId, slot: 1, networks: [{ networkId: 'small', address: '10.9.0.3' }] }],
    }) as unknown as BalanceItem;
  const routes = (table: SingleRouteTable, balance: BalanceItem[], nowMs: number): unknown => [
    ...(table.update(programOf([1, 2], [front, small], balance), nowMs).get('small') ?? []),
  ];

  it("keeps a removed endpoint's route for a while, and follows the address to another node", () => {
    const table = new SingleRouteTable();
    expect(routes(table, [item('n2')], 0)).to.deep.equal([['10.9.0.3', 'n2']]);
    expect(routes(table, [], 1000), 'just gone').to.deep.equal([['10.9.0.3', 'n2']]);
    expect(routes(table, [item('n1')], 2000), 'given out again').to.deep.equal([['10.9.0.3', 'n1']]);
    expect(routes(table, [], 3000)).to.deep.equal([['10.9.0.3', 'n1']]);
    expect(routes(table, [], 3000 + 16 * 60_000), 'long gone').to.deep.equal([]);
  });

  it('keeps the route of a draining task however long it drains, and removes it soon after', () => {
    // A new table, as after a restart of the agent.
    const table = new SingleRouteTable();
    const draining = { endpoints: [], inactive: item('n2').endpoints } as unknown as BalanceItem;
    const hourMs = 3_600_000;
    for (const nowMs of [0, hourMs])
      expect(routes(table, [draining], nowMs)).to.deep.equal([['10.9.0.3', 'n2']]);
    expect(routes(table, [], hourMs), 'for the last packets').to.have.length(1);
    expect([5_000, 15_000].map((laterMs) => table.hasExpired(hourMs + laterMs))).to.deep.equal([false, true]);
    expect(routes(table, [], hourMs + 15_000)).to.deep.equal([]);
    expect(table.hasExpired(2 * hourMs)).to.equal(false);
  });
});
