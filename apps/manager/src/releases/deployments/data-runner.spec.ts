import { atOnce } from '#libs/concurrency';
import { eventually } from '#libs/concurrency/testing';
import {
  EnxameError,
  formatBytes,
  runLabel,
  supportedFeatures,
  type Clones,
  type Node,
  type NodeId,
  type ServiceId,
} from '#libs/model';
import {
  heldServices,
  lostVolumes,
  planCopyRemoved,
  keptSnapshots,
  stackSnapshots,
  volumeHomes,
  volumeLocks,
  type NodeReference,
} from '#libs/orchestrator';
import { expect } from 'chai';
import { rootAccess, type Access } from '../../api/routing/index.js';
import { countingIds, managerId, MemoryStore, smallCluster, workerId } from '../../api/testing/test-api.js';
import { planRemoval, type WriteContext } from '../../objects/services/service-changes.js';
import { accessOfToken } from '../../access/tokens/policy/token-policy.js';
import type { CopyRequest, NodeVolumes } from '../../data/volumes/node-volumes.js';
import { VolumeLocks } from '../../data/volumes/volume-locks.js';
import { DataRunner } from './data-runner.js';
import { mustFinish } from './data-undo.js';
import { deploymentFindings } from './deployment-findings.js';
import { deployments, historyOf, isOpen, type Deployment } from './deployment-table.js';
import { planDeployment } from './plan-deployment.js';
import { planSubmission } from './plan-submission.js';
import { planUndo } from './plan-undo.js';
import { SnapshotRemover } from './snapshot-remover.js';

const [one, two] = [
  { id: managerId, hostname: 'node-1' },
  { id: workerId, hostname: 'node-2' },
];

/** The nodes' volumes, keyed by `HOSTNAME NAME`. */
class FakeNodes {
  readonly volumes = new Map<string, { content: string; labels?: Record<string, string> }>();
  readonly staged = new Map<string, string>();
  readonly instants: string[] = [];
  /** Called before and after each change, to inject failures. */
  hook = (_event: string): unknown => undefined;
  missingBytes: Record<string, number> = {};
  #replaced = 0;

  async clone(
    { hostname }: NodeReference,
    { targets }: { targets: Record<string, string> },
  ): Promise<Clones> {
    await this.hook(`clone ${hostname}`);
    this.instants.push(Object.keys(targets).join());
    const clones = Object.entries(targets).map(([volume, target]) => {
      const digest = this.volumes.get(`${hostname} ${volume}`)!.content;
      this.staged.set(`${hostname} ${target}`, digest);
      return { volume, digest, diskBytes: 1_000, content: { files: 1, bytes: digest.length } };
    });
    return { ageMs: 0, clones, missingBytes: this.missingBytes[hostname] };
  }

  async copy({ volume, into, from, to }: CopyRequest): Promise<string> {
    this.staged.set(`${to.hostname} ${into}`, await this.digest(from, volume));
    return this.digest(from, volume);
  }

  async digest({ hostname }: NodeReference, name: string): Promise<string> {
    return this.volumes.get(`${hostname} ${name}`)!.content;
  }

  async commit(node: NodeReference, name: string, body: { digest: string; labels: Record<string, string> }) {
    const key = `${node.hostname} ${name}`;
    await this.hook(`before ${name}`);
    if (!this.staged.has(key))
      throw new EnxameError('conflict', `the new data for volume ${name} is no longer on the node`, {
        fault: { kind: 'staging-lost' },
      });
    expect(this.staged.get(key)).to.equal(body.digest);
    this.staged.delete(key);
    const old = this.volumes.get(key);
    const keptAs = old && `${name}-replaced-${++this.#replaced}`;
    if (old) this.volumes.set(`${node.hostname} ${keptAs}`, old);
    this.volumes.set(key, { content: body.digest, labels: body.labels });
    await this.hook(`after ${name}`);
    return keptAs;
  }

  async facts({ hostname }: NodeReference, name: string): Promise<object> {
    await this.hook(`facts ${hostname}`);
    const found = this.volumes.get(`${hostname} ${name}`);
    return { freeBytes: 1e6, volume: found && { labels: found.labels ?? {}, users: [], diskBytes: 1_000 } };
  }

  async list({ hostname }: NodeReference): Promise<object[]> {
    return [...this.volumes.keys()].flatMap((key) =>
      key.startsWith(hostname) ? { name: key.split(' ')[1] } : [],
    );
  }

  async discardCopy({ hostname }: NodeReference, name: string): Promise<void> {
    await this.hook(`discard ${hostname}`);
    this.staged.delete(`${hostname} ${name}`);
  }

  async removeSnapshot(node: NodeReference, name: string): Promise<void> {
    await this.discardCopy(node, name);
    this.volumes.delete(`${node.hostname} ${name}`);
  }
}

describe('the data of a deployment', () => {
  let store: MemoryStore;
  let nodes: FakeNodes;
  let locks: VolumeLocks;
  let loops: (DataRunner | SnapshotRemover)[];
  let nowMs: number;
  let release: number;
  const newId = countingIds();
  const places = { shop_a: one, shop_b: one, shop_c: two };
  const context = (access: Access = rootAccess()): WriteContext => ({
    view: store.view(),
    nowMs,
    newId,
    access,
  });
  const latest = (): Readonly<Deployment> => historyOf(store.view(), 'shop').at(-1)!;
  const fail = (): never => expect.fail('no route');
  const refuse = (): never => {
    throw new EnxameError('unavailable', 'connection refused');
  };
  /** The agents forget their staged data at `event`, and refuse connections until the leader waits for them. */
  const restartAt = (event: string): void => {
    let state: 'before' | 'away' | 'back' = 'before';
    nodes.hook = (each) => {
      if (state === 'before' && each === event) {
        state = 'away';
        nodes.staged.clear();
      }
      if (state === 'away' && latest().data!.text.startsWith('waiting for node')) state = 'back';
      if (state === 'away') refuse();
    };
  };
  const write = (content: string): void => {
    for (const [name, { hostname }] of Object.entries(places))
      nodes.volumes.set(`${hostname} ${name}`, { content });
  };
  /** Without the snapshots and the data that was set aside, unless `pattern` asks for them. */
  const contents = (pattern = /^\S+ [^-]+$/): string[] =>
    [...nodes.volumes].flatMap(([key, { content }]) => (pattern.test(key) ? content : []));
  const lost = (): string[] => Array.from(lostVolumes.rows(store.view()).all(), ({ id }) => id).sort();
  const patchNode = (id: NodeId, change: (node: Node) => Partial<Node>) =>
    store.propose([{ op: 'patch', table: 'nodes', id, fields: change(store.view().nodes.get(id) as Node) }]);

  function startLeader(): void {
    const [fake, clock, log] = [nodes as unknown as NodeVolumes, { nowMs: () => ++nowMs }, () => undefined];
    locks = new VolumeLocks(store, newId);
    loops = [
      new DataRunner(store, fake, locks, clock, newId, log),
      new SnapshotRemover(store, fake, clock, log),
    ];
    for (const loop of loops) loop.start();
  }

  /** No task runs here, so a deployment counts as succeeded once all its steps have started. */
  async function finish(): Promise<Readonly<Deployment>> {
    await eventually('the data step ends', 5_000, async () => latest().data?.state !== 'running');
    for (;;) {
      const { changes } = isOpen(latest())
        ? atOnce(planDeployment(context(), latest(), new Map()))
        : { changes: [] };
      if (changes.length === 0) break;
      await store.propose(changes);
    }
    if (isOpen(latest()))
      await store.propose([
        deployments.patch(latest(), { state: 'succeeded' }),
        ...Array.from(heldServices.rows(store.view()).all(), ({ id }) => heldServices.delete(id)),
      ]);
    await eventually('locks and surplus snapshots are gone', 5_000, async () => {
      const view = store.view();
      return (
        volumeLocks.rows(view).size === 0 && stackSnapshots.rows(view).size === keptSnapshots(view).length
      );
    });
    return latest();
  }

  function submit(snapshot: boolean, access?: Access): Promise<unknown> {
    const Mounts = Object.keys(places).map((Source) => ({ Type: 'volume', Source, Target: `/${Source}` }));
    const spec = {
      Name: 'shop_db',
      TaskTemplate: { ContainerSpec: { Image: `db:${++release}@sha256:${'0'.repeat(64)}`, Mounts } },
    };
    return store.propose(
      atOnce(planSubmission(context(access), 'shop', { services: [{ spec }], snapshot })).changes,
    );
  }
  const deploy = (snapshot = true) => submit(snapshot).then(finish);
  const startUndo = (access?: Access) =>
    store.propose(atOnce(planUndo(context(access), 'shop', { withData: true })).changes);
  const undo = () => startUndo().then(finish);
  const image = () =>
    store.view().serviceByName('shop_db')!.spec.TaskTemplate.ContainerSpec!.Image.split('@')[0];

  beforeEach(async () => {
    const cluster = await smallCluster();
    const features = [...supportedFeatures];
    store = new MemoryStore({
      ...cluster,
      nodes: cluster.nodes!.map((each) => ({ ...each, description: { ...each.description, features } })),
    });
    [nodes, nowMs, release] = [new FakeNodes(), 0, 0];
    startLeader();
    await deploy(false);
    await store.propose(
      Object.entries(places).map(([id, node]) =>
        volumeHomes.put({ id, node, hasData: true, pinnedBy: ['shop_db'] }),
      ),
    );
    write('old');
  });
  afterEach(() => Promise.all(loops.map((loop) => loop.stop())));

  it('copies each node at one instant, keeps two snapshots, and waits for a backup', async () => {
    await locks.hold(
      { volumes: ['shop_c'], operation: 'backup', signal: new AbortController().signal },
      async () => {
        await submit(true);
        await eventually('the step waits', 5_000, async () => latest().data?.text.startsWith('waiting'));
        expect(nodes.instants).to.deep.equal([]);
      },
    );
    await finish();
    expect(nodes.instants).to.deep.equal(['shop_a,shop_b', 'shop_c']);
    for (const content of ['second', 'third']) {
      write(content);
      await deploy();
    }
    expect(contents(/snapshot/).join()).to.equal('second,second,second,third,third,third');
  });

  it('deploys nothing and leaves no copy if one node fails', async () => {
    nodes.hook = (event) => event.startsWith('after shop_c') && fail();
    expect(await deploy()).to.include({ state: 'failed', reason: 'cannot take the snapshot: no route' });
    expect([image(), contents(/snapshot/), nodes.staged.size]).to.deep.equal(['db:1', [], 0]);
  });

  it('takes the snapshot again after an agent has restarted', async () => {
    restartAt('clone node-2');
    expect((await deploy()).state).to.equal('succeeded');
    expect([contents(/snapshot/).join(), nodes.staged.size]).to.deep.equal(['old,old,old', 0]);
  });

  it('waits for a node that is down for a moment', async () => {
    await loops[0]!.stop();
    await submit(true);
    await patchNode(workerId, ({ status }) => ({ status: { ...status, state: 'down' } }));
    await loops[1]!.stop();
    startLeader();
    await eventually('the step waits', 5_000, async () => latest().data?.text.includes('node-2 to answer'));
    await patchNode(workerId, ({ status }) => ({ status: { ...status, state: 'ready' } }));
    expect((await finish()).state).to.equal('succeeded');
  });

  it('gives up on a node that answers, but breaks off every copy', async () => {
    nodes.hook = (event) => event === 'clone node-2' && refuse();
    expect((await deploy()).reason).to.equal('cannot take the snapshot: connection refused');
    expect(nodes.instants).to.have.lengthOf(4);
  });

  it('makes room with the surplus snapshot, but never with the last one', async () => {
    let room = 2;
    nodes.hook = (event) => {
      if (event === 'clone node-2' && contents(/shop_c-snapshot/).length >= room)
        throw new EnxameError('resource-exhausted', 'the disk is full');
    };
    for (let count = 0; count < 3; count++) expect((await deploy()).state).to.equal('succeeded');
    room = 1;
    expect((await deploy()).state).to.equal('failed');
    expect(keptSnapshots(store.view()).map(({ takenBy }) => takenBy)).to.deep.equal([4]);
  });

  it('warns if a node has no room to restore the snapshot, unless removing an older one makes that room', async () => {
    nodes.missingBytes = { 'node-2': 600 };
    const { data, notes } = await deploy();
    expect([data!.volumes.map(({ text }) => text!.split(', but ')[1]), notes]).to.deep.equal([
      [undefined, undefined, `there is no room to restore it until you free ${formatBytes(600)}`],
      [
        `Node node-2 has no room to restore the snapshot, which takes another copy. Before an undo with data, free at least ${formatBytes(600)} there.`,
      ],
    ]);
    await deploy();
    expect((await deploy()).notes).to.deep.equal([]);
  });

  it('names the node that has no room for a restore, and does not advise only to try again', async () => {
    await deploy();
    nodes.hook = (event) => {
      if (event === 'clone node-2')
        throw new EnxameError('resource-exhausted', 'node node-2: Free at least 1 MB');
    };
    await startUndo();
    const { reason, notes } = await finish();
    expect([reason, notes.at(-1)]).to.deep.equal([
      'cannot restore the snapshot: node node-2: Free at least 1 MB',
      'Free that space, and then run: enxame stack undo shop --to 1 --with-data',
    ]);
  });

  it('also stops a command that begins while the snapshot is copied back', async () => {
    await deploy();
    const { spec, revisionId } = store.view().serviceByName('shop_db')!;
    const run = { ...spec, Name: 'run', Labels: { [runLabel]: 'shop_db' }, TaskTemplate: {} };
    nodes.hook = (event) =>
      event === 'clone node-2' &&
      store.propose([
        { op: 'put', table: 'services', object: { id: newId<ServiceId>(), spec: run, revisionId } },
      ]);
    expect((await undo()).data!.stops).to.include('run');
  });

  it('refuses at once if a node is down', async () => {
    await deploy();
    await patchNode(workerId, ({ status }) => ({ status: { ...status, state: 'down' } }));
    expect(() => submit(true)).to.throw('is down. To deploy without one, use --no-snapshot');
    expect(startUndo).to.throw('node node-2, which has the snapshot of volume shop_c, is down');
  });

  describe('in an undo', () => {
    beforeEach(async () => {
      await deploy();
      write('new');
    });
    const expectRestoredOnce = ({ state, notes }: Readonly<Deployment>): void => {
      expect([state, image(), lost(), nodes.staged.size]).to.deep.equal(['succeeded', 'db:1', [], 0]);
      expect([contents(), contents(/replaced/)].join()).to.equal('old,old,old,new,new,new');
      expect(notes.slice(1)).to.deep.equal([
        'The replaced data of shop_a is kept as volume shop_a-replaced-1 on node-1.',
        'The replaced data of shop_b is kept as volume shop_b-replaced-2 on node-1.',
        'The replaced data of shop_c is kept as volume shop_c-replaced-3 on node-2.',
      ]);
    };

    it('reports and keeps the data that it replaces, and does nothing the second time', async () => {
      nowMs += 6.5 * 60_000;
      expectRestoredOnce(await undo());
      expect(latest().notes[0]).to.include('just before deployment 2. That sets aside 7 minutes of writes');
      write('later');
      expect((await undo()).data).to.equal(undefined);
      expect(contents().join()).to.equal('later,later,later');
    });

    it('brings the snapshot to the node that a volume has moved to', async () => {
      await store.propose([volumeHomes.patch(volumeHomes.rows(store.view()).get('shop_c')!, { node: one })]);
      nodes.volumes.set('node-1 shop_c', { content: 'moved' });
      await undo();
      expect([contents(/node-1 shop_c$/), contents(/node-1 shop_c-replaced/)]).to.deep.equal([
        ['old'],
        ['moved'],
      ]);
    });

    for (const event of ['clone node-2', 'before shop_a'])
      it(`changes nothing after a failure at "${event}"`, async () => {
        nodes.hook = (each) => each === event && fail();
        expect((await undo()).notes).to.deep.equal([
          event.startsWith('clone')
            ? 'No service and no data was changed.'
            : 'No data was changed. The services that were stopped start again in the same version.',
          'To try again, run: enxame stack undo shop --to 1 --with-data',
        ]);
        expect(JSON.stringify(deploymentFindings(store.view(), nowMs))).to.include(
          '--to 1 --with-data   # to try again',
        );
        expect([image(), contents().join(), lost(), nodes.staged.size]).to.deep.equal([
          'db:2',
          'new,new,new',
          [],
          0,
        ]);
        expect(heldServices.rows(store.view()).size).to.equal(0);
      });

    for (const event of ['clone node-2', 'before shop_a', 'after shop_a', 'before shop_c', 'after shop_c'])
      it(`goes on after the agents restart at "${event}"`, async () => {
        restartAt(event);
        expectRestoredOnce(await undo());
      });

    it('copies again if an agent has restarted unnoticed while the services stopped', async () => {
      nodes.hook = (event) => {
        if (event !== 'before shop_a') return;
        nodes.staged.clear();
        nodes.hook = () => undefined;
      };
      expectRestoredOnce(await undo());
    });

    it('replaces no data if the stack is removed meanwhile', async () => {
      nodes.hook = (event) =>
        event === 'clone node-2' &&
        store.propose(planRemoval(context(), store.view().serviceByName('shop_db')!));
      expect((await undo()).reason).to.include('service shop_db was removed by somebody else');
      expect([contents().join(), store.view().serviceByName('shop_db')]).to.deep.equal([
        'new,new,new',
        undefined,
      ]);
    });

    it('is a problem while it waits for a node with the services stopped, and offers no cancel after a swap', async () => {
      const seen: unknown[] = [];
      const setState = (state: 'down' | 'ready') =>
        patchNode(workerId, ({ status }) => ({ status: { ...status, state } }));
      nodes.hook = async (event) => {
        const isDue = seen.length === 0 ? latest().data!.isStopping : event === 'after shop_a';
        if (!isDue) return;
        await setState('down');
        seen.push(deploymentFindings(store.view(), nowMs).map(({ what, commands }) => [what, commands[0]]));
        await setState('ready');
      };
      await undo();
      const what =
        'Deployment 3 of shop, an undo with data, keeps shop_db stopped, and waits for node-2 to answer.';
      expect(seen).to.deep.equal([
        [[what, 'enxame stack cancel shop   # to start them again, with their data unchanged']],
        [[what, 'enxame stack status shop']],
      ]);
    });

    it('stops no service for a node that stays away, and gives up', async () => {
      nodes.hook = (event) => {
        nowMs += 30_000;
        if (event.endsWith('node-2')) refuse();
      };
      expect((await undo()).notes[0]).to.equal('No service and no data was changed.');
    });

    for (const event of ['after shop_a', 'before shop_b', 'after shop_b', 'before shop_c', 'after shop_c']) {
      it(`keeps tasks off the volumes if a node falls silent ${event}, until a repeat finishes`, async () => {
        let isSilent = false;
        nodes.hook = (each) => (isSilent ||= each === event) && fail();
        expect((await undo()).notes.at(-1)).to.include(
          'To finish, run: enxame stack undo shop --to 1 --with-data',
        );
        expect(lost()).to.deep.equal(Object.keys(places));
        expect(() => submit(false)).to.throw(
          'To finish that, run: enxame stack undo shop --to 1 --with-data',
        );
        nodes.hook = () => undefined;
        expectRestoredOnce(await undo());
      });

      it(`goes on with a new leader ${event}`, async () => {
        // The old leader never gets its answer.
        let disconnect = (_error: Error): void => undefined;
        const lostAnswer = new Promise((_resolve, reject) => (disconnect = reject));
        const reached = new Promise<void>((resolve) => {
          nodes.hook = (each) => each === event && (resolve(), lostAnswer);
        });
        await startUndo();
        await reached;
        expect([mustFinish(latest()), heldServices.rows(store.view()).size]).to.deep.equal([true, 1]);
        nodes.hook = () => undefined;
        await Promise.all(loops.map((loop) => loop.stop()));
        startLeader();
        // Otherwise the old leader's timers keep the process alive.
        expectRestoredOnce(await finish().finally(() => disconnect(new Error('aborted'))));
      });
    }

    it('refuses a snapshot whose files have changed', async () => {
      [...nodes.volumes].find(([key]) => key.includes('shop_c-snapshot'))![1].content = '';
      const { reason, notes } = await undo();
      expect(reason).to.include('have changed since it was taken');
      expect(notes.join()).to.not.include('To try again');
      expect([contents(/replaced/), nodes.staged.size]).to.deep.equal([[], 0]);
    });

    it('refuses a snapshot of which the user has removed a part', async () => {
      const { name } = keptSnapshots(store.view())[0]!.copies[2]!;
      await store.propose(planCopyRemoved(store.view(), name, workerId));
      expect(startUndo).to.throw(`the snapshot is incomplete, because its volume ${name} was removed`);
    });

    it("lets a stack's token use only volumes that no other stack mounts", async () => {
      const token = { id: 'ci', name: 'ci', role: 'deployer' as const, stacks: ['shop'] };
      const access = accessOfToken(token as Parameters<typeof accessOfToken>[0]);
      const plan = () => atOnce(planUndo(context(access), 'shop', { withData: true }));
      expect(plan().record.data?.stops).to.deep.equal(['shop_db']);
      const Mounts = [{ Type: 'volume', Source: 'shop_c', Target: '/c' }];
      const spec = { Name: 'blog_web', TaskTemplate: { ContainerSpec: { Image: 'web', Mounts } } };
      await store.propose(atOnce(planSubmission(context(), 'blog', { services: [{ spec }] })).changes);
      await store.propose(
        atOnce(planDeployment(context(), historyOf(store.view(), 'blog')[0]!, new Map())).changes,
      );
      expect(plan).to.throw("a service outside the token's stacks uses it");
      const Source = keptSnapshots(store.view())[0]!.copies[2]!.name;
      const reader = {
        Name: 'shop_reader',
        TaskTemplate: { ContainerSpec: { Image: 'web', Mounts: [{ ...Mounts[0], Source }] } },
      };
      expect(() =>
        atOnce(planSubmission(context(access), 'shop', { services: [{ spec: reader }] })),
      ).to.throw("a service outside the token's stacks uses it");
    });
  });
});
