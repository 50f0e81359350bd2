import { expect } from 'chai';
import type { NetworkProgram } from '../contract.js';
import { Zone } from './zone.js';

describe('a name that several stacks have', () => {
  /** Each service has the alias `db`. Without a virtual IP it has no address at all. */
  const db = (stack: string, networkId: string, address?: string) => ({
    id: stack,
    name: `${stack}_db`,
    stack,
    endpoint: {
      mode: address ? 'vip' : 'dnsrr',
      virtualIps: address ? [{ networkId, address }] : [],
      ports: [],
    },
    aliases: { [networkId]: ['db'] },
    endpoints: [],
    inactive: [{ networks: [{ networkId, address: `task of ${stack}` }] }],
  });
  const networks = ['proxy', 'shop_default'];
  const zoneWith = (...balance: object[]): Zone =>
    new Zone({
      networks: networks.map((id, index) => ({ id, name: id, subnet: `10.0.${index}.0/24` })),
      balance: [db('blog', 'proxy', '10.0.0.2'), ...balance],
    } as unknown as NetworkProgram);
  const [apart, shared] = [db('shop', 'shop_default', '10.0.1.2'), db('shop', 'proxy', '10.0.0.3')];

  const table: [what: string, shop: object[], name: string, stack: string | undefined, answer: string[]][] = [
    ["is the caller's own, on a network that sorts later", [apart], 'db', 'shop', ['10.0.1.2']],
    ["is the caller's own, on the shared network", [shared], 'DB', 'shop', ['10.0.0.3']],
    ["is the caller's own, also with the network's name", [shared], 'db.proxy', 'shop', ['10.0.0.3']],
    ["is empty while the caller's own has no address", [db('shop', 'shop_default')], 'db', 'shop', []],
    ["is the other stack's on a network that the caller names", [apart], 'db.proxy', 'shop', ['10.0.0.2']],
    ["is the other stack's by its full name", [apart], 'blog_db', 'shop', ['10.0.0.2']],
    ["is the other stack's if the caller has none", [], 'db', 'shop', ['10.0.0.2']],
    ['is all of them for a caller outside stacks', [shared], 'db', undefined, ['10.0.0.2', '10.0.0.3']],
  ];
  for (const [what, shop, name, stack, answer] of table)
    it(what, () => expect(zoneWith(...shop).lookup(name, networks, stack)).to.deep.equal(answer));

  it("knows a draining task's stack by its address", () => {
    expect(zoneWith(apart).stackOf('task of shop')).to.equal('shop');
  });
});

describe('a service that joins a network', () => {
  const networks = ['a', 'b'];
  for (const [taskNetworks, answer] of [
    [[], '10.0.0.2'],
    [['b'], '10.0.1.2'],
    [['a', 'b'], '10.0.0.2'],
  ] as const)
    it(`is found at ${answer} with a task on [${taskNetworks.join()}]`, () => {
      const virtualIps = networks.map((networkId, index) => ({ networkId, address: `10.0.${index}.2` }));
      const task = {
        taskId: 't',
        networks: taskNetworks.map((networkId) => ({ networkId, address: networkId })),
      };
      const api = {
        id: 'api',
        name: 'api',
        endpoint: { mode: 'vip', virtualIps },
        aliases: {},
        endpoints: [task],
      };
      const zone = new Zone({
        networks: networks.map((id, index) => ({ id, name: id, subnet: `10.0.${index}.0/24` })),
        balance: [api],
      } as unknown as NetworkProgram);
      expect(zone.lookup('api', networks)).to.deep.equal([answer]);
    });
});

describe('names on node-local networks', () => {
  const zone = new Zone(undefined, {
    networks: [
      { id: 'front', name: 'shop_front', subnet: '172.18.0.0/16', gateway: '172.18.0.1', internal: false },
      { id: 'back', name: 'shop_back', subnet: '172.19.0.0/16', gateway: '172.19.0.1', internal: true },
    ],
    endpoints: [
      {
        addresses: [
          { networkId: 'front', address: '172.18.0.5', names: ['Web', 'www'] },
          { networkId: 'back', address: '172.19.0.5', names: ['Web'], links: { db: 'web2' } },
        ],
        asksFrom: ['172.18.0.5', '172.19.0.5', '172.17.0.5'],
        ports: [],
      },
      {
        addresses: [{ networkId: 'front', address: '172.18.0.6', names: ['web2', 'www'] }],
        asksFrom: ['172.18.0.6'],
        ports: [],
      },
    ],
  });

  it('are visible only to containers on the same network', () => {
    expect(zone.networksOf('172.18.0.5')).to.deep.equal(['front', 'back']);
    expect(zone.networksOf('172.17.0.5'), 'on the bridge as well').to.deep.equal(['front', 'back']);
    expect(zone.networksOf('172.18.0.77'), 'one that is just starting').to.deep.equal(['front']);
    expect(zone.networksOf('172.17.0.2'), 'on the bridge').to.deep.equal([]);
    expect(zone.lookup('www', ['front'])).to.deep.equal(['172.18.0.5', '172.18.0.6']);
    expect(zone.lookup('www', ['back'])).to.equal(undefined);
    expect(zone.lookup('web', [])).to.equal(undefined);
  });

  it('are searched network by network, with internal networks last', () => {
    for (const networks of [
      ['front', 'back'],
      ['back', 'front'],
    ])
      expect(zone.lookup('WEB', networks)).to.deep.equal(['172.18.0.5']);
    expect(zone.lookup('web.shop_back', ['front', 'back'])).to.deep.equal(['172.19.0.5']);
    expect(zone.lookup('web.shop_back', ['front'])).to.equal(undefined);
  });

  it("can be aliased by a container's links", () => {
    const networks = ['front', 'back'];
    expect(zone.meant('DB', '172.18.0.5', networks)).to.deep.equal({ name: 'web2', networkIds: ['back'] });
    expect(zone.meant('DB', '172.18.0.6', networks)).to.deep.equal({ name: 'DB', networkIds: networks });
  });

  it('have addresses of both families on a dual-stack network', () => {
    const both = new Zone(undefined, {
      networks: [
        {
          id: 'six',
          subnet: '10.6.0.0/24',
          gateway: '10.6.0.1',
          internal: false,
          ipv6: { subnet: 'fd06::/64', gateway: 'fd06::1' },
        },
      ],
      endpoints: [
        {
          addresses: [{ networkId: 'six', address: '10.6.0.5', ipv6Address: 'fd06::5', names: ['web'] }],
          asksFrom: ['10.6.0.5'],
          ports: [],
        },
      ],
    });
    expect(both.lookup('web', ['six'])).to.deep.equal(['10.6.0.5', 'fd06::5']);
    expect(both.reverse('fd06::5', ['six'])).to.equal('web');
    expect(both.reverse('fd07::5', ['six'])).to.equal(undefined);
  });

  it('have both families on networks of the cluster, too', () => {
    const network = { id: 'front', subnet: '10.0.0.0/16', ipv6Subnet: 'fd00:1::/64' };
    const networks = [{ networkId: 'front', address: '10.0.1.5' }];
    const program = {
      networks: [network],
      balance: [
        {
          name: 'web',
          endpoint: { mode: 'vip', virtualIps: [{ networkId: 'front', address: '10.0.0.7' }], ports: [] },
          aliases: {},
          endpoints: [{ taskId: 't', nodeId: 'n', slot: 1, networks }],
        },
      ],
      attachments: [{ networkId: 'front', address: '10.0.1.6', names: ['one'] }],
    } as unknown as NetworkProgram;
    const cluster = new Zone(program);
    expect(cluster.lookup('web', ['front'])).to.deep.equal(['10.0.0.7', 'fd00:1::7']);
    expect(cluster.lookup('tasks.web', ['front'])).to.deep.equal(['10.0.1.5', 'fd00:1::105']);
    expect(cluster.lookup('one', ['front'])).to.deep.equal(['10.0.1.6', 'fd00:1::106']);
    expect(cluster.reverse('fd00:1::105', ['front'])).to.equal('web.1.t');
  });

  it('resolve in reverse from addresses', () => {
    expect(zone.reverse('172.18.0.6', ['front'])).to.equal('web2.shop_front');
    expect(zone.reverse('172.18.0.6', ['back'])).to.equal(undefined);
    expect(zone.reverse('172.17.0.2', ['front'])).to.equal(undefined);
  });
});
