import type { ClusterView, NodeId } from '#libs/model';
import { expect } from 'chai';
import { checkAddress, checkLinkKey, isLinkKeyTaken, requireOwnAddresses } from './node-claims.js';

describe("a node's claims", () => {
  const statuses = {
    live: { state: 'ready', address: '10.0.0.1', dataPathAddress: '10.1.0.1', linkKey: 'live' },
    down: { state: 'down', address: '10.0.0.2', linkKey: 'down' },
    six: { state: 'ready', address: '2001:db8::1' },
    hidden: { state: 'ready', address: '192.168.0.2', site: '198.51.100.1' },
    self: { state: 'ready', address: '10.0.0.9', dataPathAddress: '10.1.0.9' },
  };
  const nodes = Object.entries(statuses).map(([id, status]) => ({
    id,
    status,
    description: { hostname: id },
  }));
  const get = (id: string) => nodes.find((node) => node.id === id);
  const view = { nodes: { all: () => nodes, get } } as unknown as ClusterView;
  const nodeId = 'self' as NodeId;

  const table: [
    what: string,
    remote: string,
    place: Parameters<typeof requireOwnAddresses>[2],
    owner?: string,
  ][] = [
    ['a free address', '10.0.0.9', { address: '10.0.0.7' }],
    ["another node's address", '10.0.0.9', { address: '10.0.0.1' }, 'live'],
    ["another node's data path", '10.0.0.9', { address: '10.0.0.9', dataPathAddress: '10.1.0.1' }, 'live'],
    ['the same in another spelling', '10.0.0.9', { address: '2001:DB8:0::1' }, 'six'],
    ['the address of a node that is down', '10.0.0.9', { address: '10.0.0.2' }],
    ['a machine that joins again', '10.0.0.1', { address: '10.0.0.1', dataPathAddress: '10.1.0.1' }],
    ['an address behind another router', '198.51.100.2', { address: '192.168.0.2', site: '198.51.100.2' }],
    [
      'an address behind the same router',
      '198.51.100.1',
      { address: '192.168.0.2', site: '198.51.100.1' },
      'hidden',
    ],
  ];
  for (const [what, remote, place, owner] of table) {
    it(`${what} is ${owner === undefined ? 'accepted' : 'refused'}`, () => {
      const check = (): void => requireOwnAddresses(view, { nodeId, remote }, place);
      if (owner === undefined) check();
      else expect(check).to.throw(`belongs to node ${owner}`);
    });
  }

  it('have unicast addresses', () => {
    for (const address of [
      '',
      'host',
      '0.0.0.0',
      '::',
      '224.0.0.1',
      'ff02::1',
      '255.255.255.255',
      'fe80::1%eth0',
    ])
      expect(() => checkAddress('address', address), address).to.throw('address: ');
    for (const address of ['10.0.0.1', '127.0.0.1', '2001:db8::1']) checkAddress('address', address);
  });

  it('have a well-formed link key that no live node has', () => {
    const key = Buffer.alloc(32, 255).toString('base64');
    checkLinkKey(key);
    for (const wrong of ['', 'key', `${key}\n[Peer]`, `${key}\n`, `${key.slice(0, 42)}B=`])
      expect(() => checkLinkKey(wrong), wrong).to.throw('link_key');
    const taken = ['live', 'down', 'new'].map((each) =>
      isLinkKeyTaken(view, { nodeId, remote: '10.0.0.9' }, each),
    );
    expect(taken).to.deep.equal([true, false, false]);
  });
});
