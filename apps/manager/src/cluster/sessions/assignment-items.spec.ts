import type { AssignmentItem, ClusterView, Node, NodeId, TrafficEncryption } from '#libs/model';
import { viewOf } from '#libs/store';
import { expect } from 'chai';
import { keyOf, managerLinks, peerItem, type ShownDesiredState } from './assignment-items.js';
import { exampleObjects, ingress, ownItems, plainTask, web, sharedItems } from './testing/example-cluster.js';

const itemsForNode = (view: ClusterView, nodeId: NodeId, shown: ShownDesiredState): AssignmentItem[] => [
  ...sharedItems(view),
  ...ownItems(view, nodeId, shown),
];

describe('assignment items', () => {
  it('gives a node its own tasks, and every node the same shared items', () => {
    const view = viewOf(
      exampleObjects([
        plainTask('t3', 'a', 'running', 'running'),
        plainTask('t1', 'a', 'running', 'running'),
        plainTask('t2', 'a', 'running', 'shutdown'),
        plainTask('t4', 'b', 'running', 'running'),
        plainTask('t5', 'a', 'starting', 'running'),
        plainTask('t6', 'a', 'pending', 'running'),
        plainTask('t7', undefined, 'pending', 'running'),
      ]),
    );
    const items = itemsForNode(view, 'a' as NodeId, (task) => task.desiredState);
    expect(items.map(keyOf)).to.deep.equal([
      'settings:settings',
      'network:net1',
      'peer:a',
      'peer:b',
      'balance:svc1',
      'task:t1',
      'revision:rev1',
      'task:t2',
      'task:t3',
      'task:t5',
    ]);
    expect(items.find((item) => item.kind === 'balance')).to.deep.equal({
      kind: 'balance',
      id: web,
      name: 'web',
      endpoint: { mode: 'vip', virtualIps: [{ networkId: ingress, address: '10.1.0.2' }], ports: [] },
      aliases: { [ingress]: ['app', 'www'] },
      // Not t2, which is to stop; not t4, whose node is down; not t5, which has not started.
      endpoints: ['t1', 't3'].map((taskId) => ({
        taskId,
        nodeId: 'a',
        slot: 1,
        hostnames: [`c-${taskId}`, 'web-1.host-a'],
        networks: [{ networkId: ingress, address: '10.1.1.1' }],
      })),
      inactive: [{ taskId: 't2', nodeId: 'a', networks: [{ networkId: ingress, address: '10.1.1.1' }] }],
    });
    const shared = ['settings', 'network', 'peer', 'balance'];
    const other = itemsForNode(view, 'b' as NodeId, (task) => task.desiredState);
    expect(other.filter(({ kind }) => shared.includes(kind))).to.deep.equal(
      items.filter(({ kind }) => shared.includes(kind)),
    );
    expect(other.filter(({ kind }) => kind === 'task').map(keyOf)).to.deep.equal(['task:t4']);
  });

  it('sends a secret only to the nodes whose tasks need it', () => {
    const objects = exampleObjects([plainTask('t1', 'a', 'running', 'running')]);
    const [revision] = objects.revisions ?? [];
    const taskTemplate = {
      ContainerSpec: {
        Image: 'x',
        Secrets: [
          { SecretID: 'sec1', SecretName: 'pass' },
          { SecretID: 'gone', SecretName: 'gone' },
        ],
        Configs: [{ ConfigID: 'con1', ConfigName: 'file' }],
      },
    };
    const view = viewOf({
      ...objects,
      revisions: [{ ...revision!, taskTemplate }],
      secrets: [
        { id: 'sec1' as never, spec: { Name: 'pass', Data: 'eA==' } },
        { id: 'sec2' as never, spec: { Name: 'other', Data: 'eQ==' } },
      ],
      configs: [
        { id: 'con1' as never, spec: { Name: 'file', Data: 'eg==', Templating: { Name: 'golang' } } },
      ],
    });
    const told = (node: string): unknown[] =>
      itemsForNode(view, node as NodeId, (task) => task.desiredState).filter(
        ({ kind }) => kind === 'secret' || kind === 'config',
      );
    expect(told('a')).to.deep.equal([
      { kind: 'secret', id: 'sec1', name: 'pass', data: 'eA==', isTemplate: false },
      { kind: 'config', id: 'con1', name: 'file', data: 'eg==', isTemplate: true },
    ]);
    expect(told('b')).to.deep.equal([]);
  });

  it('specifies which traffic between nodes is encrypted', () => {
    const told = (DataPath?: TrafficEncryption) => {
      const objects = exampleObjects([]);
      const EncryptionConfig = DataPath === undefined ? {} : { DataPath };
      const cluster = { ...objects.cluster!, spec: { EncryptionConfig } };
      const items = [...sharedItems(viewOf({ ...objects, cluster }))];
      return items.flatMap((item) =>
        item.kind === 'settings'
          ? (item.encryptsPublicLinks ?? false)
          : item.kind === 'network'
            ? (item.encrypted ?? false)
            : [],
      );
    };
    expect([told(), told('off'), told('auto'), told('on')]).to.deep.equal([
      [false, false],
      [false, false],
      [true, false],
      [false, true],
    ]);
  });

  it('names the first live manager with a public address as the relay, for nodes that cannot reach their leader yet', () => {
    const objects = exampleObjects([]);
    const [example] = objects.nodes ?? [];
    const node = (index: number, address: string, more: object = {}, manager?: string): never =>
      ({
        ...example,
        id: `m${index}`,
        index,
        status: {
          state: 'ready',
          message: '',
          address,
          linkKey: 'k',
          linksNodes: true,
          enginePort: 2378,
          ...more,
        },
        ...(manager === undefined
          ? {}
          : { manager: { raftId: `r${index}`, address: `${address}:${manager}` } }),
      }) as never;
    const nodes = [
      node(1, '198.51.100.1'),
      node(2, '198.51.100.2', { state: 'down' }, '2377'),
      node(3, '10.0.0.3', {}, '2377'),
      node(5, '198.51.100.5', {}, '2377'),
      node(4, '198.51.100.4', {}, '2387'),
      node(6, '10.0.0.6', { site: '203.0.113.6' }),
    ];
    const told = (DataPath: TrafficEncryption): unknown[] => {
      const cluster = { ...objects.cluster!, spec: { EncryptionConfig: { DataPath } } };
      const view = viewOf({ ...objects, cluster, nodes });
      return managerLinks(view, view.nodes.get('m6')!).map((item) =>
        item.kind === 'settings'
          ? item.relay
          : item.kind === 'peer' &&
            [item.id, item.managerPort, item.site].filter((each) => each !== undefined),
      );
    };
    expect(told('auto')).to.have.deep.members([
      'm4',
      ['m2', 2377],
      ['m3', 2377],
      ['m4', 2387],
      ['m5', 2377],
      ['m6', '203.0.113.6'],
    ]);
    expect(told('off')).to.deep.equal([]);
  });

  it("withholds a task's stop until the removal gate opens", () => {
    const view = viewOf(exampleObjects([plainTask('t1', 'a', 'running', 'shutdown')]));
    const items = itemsForNode(view, 'a' as NodeId, () => 'running');
    expect(items.find((item) => item.kind === 'task')).to.have.property('desiredState', 'running');
  });

  it("gives peers a node's overlay address and its other addresses", () => {
    const node = { ...exampleObjects([]).nodes![0]!, version: 1, createdAtMs: 0, updatedAtMs: 0 } as Node;
    const { id, index, description } = node;
    const common = { kind: 'peer', id, index, hostname: description.hostname };
    const at = (status: Partial<Node['status']>) =>
      peerItem({ ...node, status: { ...node.status, ...status } });
    expect(at({ address: '10.0.0.1' })).to.deep.equal({ ...common, address: '10.0.0.1' });
    expect(at({ address: '10.0.0.1', dataPathAddress: '10.9.0.1' })).to.deep.equal({
      ...common,
      address: '10.9.0.1',
      advertisedAddress: '10.0.0.1',
    });
  });
});
