/**
 * Both ends of a session over real gRPC and mutual TLS on loopback: the leader's server and the agent's client, on
 * the real tables.
 */
import { eventually } from '#libs/concurrency/testing';
import {
  supportedFeatures,
  EnxameError,
  nanosecondsPerMillisecond,
  type Change,
  type ClusterEvent,
  type NodeConfig,
  type NodeId,
  type RevisionId,
  type ServiceId,
  type Task,
  type TaskId,
} from '#libs/model';
import { createCertificateRequest, readNodeIdentity, writeNodeIdentity, type NodeIdentity } from '#libs/pki';
import { RpcServer } from '#libs/rpc';
import { expect } from 'chai';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { obtainIdentity } from '../../apps/agent/src/node/identity.js';
import { certificateService } from '../../apps/manager/src/cluster/membership/certificate-service.js';
import { Membership } from '../../apps/manager/src/cluster/membership/membership.js';
import { MemoryStore } from '../../apps/manager/src/cluster/sessions/testing/memory-store.js';
import {
  heartbeatsPerSecondMax,
  SessionServer,
} from '../../apps/manager/src/cluster/sessions/session-server.js';
import { steadyClock } from '../../apps/manager/src/cluster/sessions/steady-clock.js';
import { freePort } from './live-cluster.js';
import { TestAgent } from './test-agent.js';

let looks = 0;
const clock = {
  nowMs: () => {
    looks++;
    return steadyClock.nowMs();
  },
};
const random = { bytes: (length: number) => randomBytes(length), fraction: () => 0.5 };
const log = (): void => undefined;
const deadlineMs = 5_000;

describe('sessions', () => {
  let folder: string;
  let store: MemoryStore;
  let membership: Membership;
  let server: SessionServer;
  let port: number;
  let rpc: RpcServer;
  let term: number;
  /** The address to which a non-leader manager redirects agents. */
  let elsewhere: string | undefined;
  /** The number of times that a non-leader manager was asked for the leader. */
  let asked: number;
  let events: ClusterEvent[];
  const agents: TestAgent[] = [];

  const config = (kind: 'init' | 'join', more: Partial<NodeConfig> = {}): NodeConfig => ({
    clusterName: 'test',
    nodeName: 'node-1',
    stateDir: join(folder, kind),
    runDir: folder,
    apiSocket: join(folder, 'api.sock'),
    managerSocket: join(folder, 'manager.sock'),
    address: '127.0.0.1',
    clusterPort: port,
    enginePort: 2378,
    membership:
      kind === 'init'
        ? { kind, addressPools: ['10.64.0.0/10'], subnetSize: 16, dataPathPort: 4789 }
        : {
            kind,
            token: store.view().cluster?.joinTokens.worker ?? '',
            remoteAddresses: [`127.0.0.1:${port}`],
          },
    cgroupParent: '/test',
    network: { tag: 't', linkLocalGateway: '169.254.1.1', markBase: 0x0e000000 },
    insecureRegistries: [],
    logLevel: 'info',
    ...more,
  });

  async function startManager(): Promise<void> {
    membership = newMembership();
    await membership.lead();
    server = new SessionServer({
      store,
      membership,
      leaders: {
        whenKnown: async () => {
          asked++;
          return elsewhere;
        },
      },
      telemetry: { publishEvent: (event) => events.push(event) },
      clock,
      log,
    });
    await server.start(++term, new AbortController().signal);
    rpc = new RpcServer({
      tls: membership.tls(),
      services: [certificateService(membership), server.service()],
    });
    await rpc.listen({ host: '127.0.0.1', port });
  }

  function newMembership(): Membership {
    return new Membership({
      store,
      config: config('init'),
      raftId: '1',
      current: () => Promise.resolve(),
      clock,
      random,
      log,
    });
  }

  async function stopManager(): Promise<void> {
    server.stop();
    await rpc.close();
    membership.stop();
  }

  /** Only for tests of the period itself: with one this short, a stalled process can end a session or a task's wait. */
  async function shortenHeartbeats(): Promise<void> {
    const { id, spec } = store.view().cluster!;
    const Dispatcher = { HeartbeatPeriod: 200 * nanosecondsPerMillisecond };
    // The server has already scheduled its next check with the long period, so restart it.
    server.stop();
    await store.propose([{ op: 'patch', table: 'clusters', id, fields: { spec: { ...spec, Dispatcher } } }]);
    await server.start(++term, new AbortController().signal);
  }

  async function localIdentity(): Promise<NodeIdentity> {
    const stateDir = join(folder, 'init');
    const present = readNodeIdentity(stateDir);
    if (present) return present;
    const { keyPem, requestPem } = await createCertificateRequest();
    return writeNodeIdentity(stateDir, { keyPem, ...(await membership.issueLocal(requestPem)) });
  }

  function joinAs(name: string): Promise<NodeIdentity> {
    const stateDir = join(folder, name);
    return obtainIdentity(
      {
        config: config('join', { stateDir, nodeName: name, address: '10.9.9.9' }),
        managers: () => [`127.0.0.1:${port}`],
        nowMs: clock.nowMs,
        fraction: random.fraction,
        log,
      },
      AbortSignal.timeout(deadlineMs),
    );
  }

  function connect(identity: NodeIdentity, address: string): TestAgent {
    const agent = new TestAgent(identity, port, address);
    agents.push(agent);
    agent.client.start();
    return agent;
  }

  const stateOf = (nodeId: NodeId): string | undefined => store.view().nodes.get(nodeId)?.status.state;
  const taskState = (id: string): string | undefined => store.view().tasks.get(id)?.status.state;

  async function putService(tasks: { id: string; nodeId: NodeId }[]): Promise<void> {
    const [service, revision] = ['svc' as ServiceId, 'rev' as RevisionId];
    const port = { Protocol: 'tcp', TargetPort: 80, PublishedPort: 80, PublishMode: 'ingress' } as const;
    const changes: Change[] = [
      {
        op: 'put',
        table: 'services',
        object: {
          id: service,
          spec: { Name: 'web', TaskTemplate: {} },
          revisionId: revision,
          // Every node load-balances an ingress port.
          endpoint: { mode: 'vip', virtualIps: [], ports: [port] },
        },
      },
      {
        op: 'put',
        table: 'revisions',
        object: { id: revision, serviceId: service, serviceName: 'web', serviceLabels: {}, taskTemplate: {} },
      },
      ...tasks.map(
        ({ id, nodeId }): Change => ({
          op: 'put',
          table: 'tasks',
          object: {
            id: id as TaskId,
            serviceId: service,
            revisionId: revision,
            slot: 1,
            nodeId,
            networks: [{ networkId: 'front' as never, address: '10.0.0.5' }],
            desiredState: 'running',
            cause: 'create',
            status: { state: 'assigned', atMs: 1, message: '' },
          },
        }),
      ),
    ];
    await store.propose(changes);
  }

  const want = (id: string, desiredState: Task['desiredState']): Promise<unknown> =>
    store.propose([{ op: 'patch', table: 'tasks', id: id as TaskId, fields: { desiredState } }]);

  beforeEach(async () => {
    folder = mkdtempSync(join(tmpdir(), 'enxame-sessions-'));
    store = new MemoryStore(clock.nowMs);
    events = [];
    port = await freePort();
    term = 0;
    elsewhere = undefined;
    asked = 0;
    await startManager();
  });

  afterEach(async () => {
    for (const agent of agents.splice(0)) agent.client.stop();
    await stopManager();
    rmSync(folder, { recursive: true });
  });

  it('creates the cluster once, with its first node, tokens and the ingress network', async () => {
    const { cluster, nodes, networks } = store.view();
    expect(cluster?.joinTokens.worker).to.match(/^SWMTKN-1-/);
    expect(
      [...nodes.all()].map(({ index, spec, manager }) => ({ index, role: spec.Role, manager })),
    ).to.deep.equal([
      {
        index: 1,
        role: 'manager',
        manager: { raftId: '1', address: `127.0.0.1:${port}`, reachability: 'reachable' },
      },
    ]);
    expect([...networks.all()].map(({ spec }) => spec.Name)).to.deep.equal(['ingress']);
    const again = newMembership();
    await again.lead();
    again.stop();
    expect(again.identity()).to.deep.equal(membership.identity());
    expect(store.view().cluster?.id).to.equal(cluster?.id);
  });

  it('tells a node its role, and marks a node that leaves the cluster as down at once', async () => {
    const identity = await joinAs('worker');
    const agent = connect(identity, '10.9.9.9');
    const { nodeId } = identity.identity;
    await eventually('directives', () => agent.role === 'worker');
    const node = store.view().nodes.get(nodeId);
    await store.propose([
      { op: 'patch', table: 'nodes', id: nodeId, fields: { spec: { ...node!.spec, Role: 'manager' } } },
    ]);
    await eventually('new directives', () => agent.role === 'manager');
    await agent.client.farewell();
    agent.client.stop();
    await eventually('down', () => stateOf(nodeId) === 'down');
    expect(store.view().nodes.get(nodeId)?.status.message).to.equal('the node has left the cluster');
  });

  it('records that an agent is restarting', async () => {
    const identity = await joinAs('worker');
    const agent = connect(identity, '10.9.9.7');
    const status = () => store.view().nodes.get(identity.identity.nodeId)?.status;
    await eventually('a session', () => agent.client.connected);
    await agent.client.restarting();
    agent.client.stop();
    await eventually('the end of the session', () => status()?.state === 'disconnected');
    expect(status()?.message).to.equal("the node's daemon is restarting");
    const next = connect(identity, '10.9.9.7');
    await eventually('ready again', () => next.client.connected && status()?.state === 'ready');
    next.client.stop();
    await eventually('the end of the next one', () => status()?.state === 'disconnected');
    expect(status()?.message).to.equal("the node's connection to the leader was closed");
  });

  it('tracks which nodes cannot start containers, and when they can again', async () => {
    const identity = await joinAs('worker');
    const agent = connect(identity, '10.9.9.8');
    const status = () => store.view().nodes.get(identity.identity.nodeId)?.status;
    await eventually('ready', () => status()?.state === 'ready');
    agent.startFault = 'no space left on device';
    agent.client.startFaultChanged();
    await eventually('the fault', () => status()?.startFault === true);
    expect(status()).to.deep.include({ state: 'ready', message: 'no space left on device' });
    agent.startFault = undefined;
    agent.client.startFaultChanged();
    await eventually('the end of the fault', () => status()?.startFault === undefined);
    expect(status()).to.deep.include({ state: 'ready', message: '' });
  });

  it('admits a node by token, admits the same node again, and refuses wrong tokens', async () => {
    const identity = await joinAs('worker');
    const node = store.view().nodes.get(identity.identity.nodeId);
    expect(node).to.include({ index: 2 });
    expect(node?.spec.Role).to.equal('worker');
    const { requestPem } = await createCertificateRequest(identity.keyPem);
    const token = store.view().cluster?.joinTokens.worker ?? '';
    const joiner = { address: '10.9.9.9', availability: '', features: supportedFeatures };
    const again = await membership.join({ ...joiner, requestPem, token, hostname: 'worker' });
    expect(again.nodeId).to.equal(identity.identity.nodeId);
    expect(store.view().nodes.size).to.equal(2);
    const other = await createCertificateRequest();
    const refused = await membership
      .join({
        ...joiner,
        requestPem: other.requestPem,
        token: `${token.slice(0, -1)}${token.endsWith('0') ? '1' : '0'}`,
        hostname: 'x',
      })
      .catch((error: unknown) => error);
    expect(refused).to.be.instanceOf(EnxameError).with.property('code', 'unauthorized');
    expect(store.view().nodes.size).to.equal(2);
  });

  it('registers nodes, hands out tasks and writes their statuses', async () => {
    const manager = connect(await localIdentity(), '127.0.0.1');
    const identity = await joinAs('worker');
    const worker = connect(identity, '10.9.9.9');
    const nodeId = identity.identity.nodeId;
    await eventually(
      'both ready',
      () => stateOf(nodeId) === 'ready' && stateOf(membership.identity().nodeId) === 'ready',
    );
    expect(store.view().nodes.get(nodeId)?.description.hostname).to.equal('host-10.9.9.9');
    await putService([{ id: 't1', nodeId }]);
    await eventually('task told', () => worker.desired('t1') === 'running');
    expect(manager.desired('t1')).to.equal(undefined);
    worker.report('t1', 'accepted');
    worker.report('t1', 'running');
    await eventually('task running', () => taskState('t1') === 'running');
    await eventually('all balance to it', () =>
      [manager, worker].every((agent) => agent.endpoints().includes('t1')),
    );
    worker.report('gone', 'running');
    await eventually('unknown task told', () => worker.unknown.includes('gone'));
    expect(worker.told.filter(({ complete }) => complete)).to.have.length(1);
  });

  it('tells a task to stop only after every node has taken it out of its balancer', async () => {
    const manager = connect(await localIdentity(), '127.0.0.1');
    const identity = await joinAs('worker');
    const worker = connect(identity, '10.9.9.9');
    await putService([{ id: 't1', nodeId: identity.identity.nodeId }]);
    await eventually('task told', () => worker.desired('t1') === 'running');
    worker.report('t1', 'running');
    await eventually('balanced', () => manager.endpoints().includes('t1'));
    manager.applies = false;
    await want('t1', 'shutdown');
    await eventually('out of both sets', () =>
      [manager, worker].every((agent) => !agent.endpoints().includes('t1')),
    );
    // The manager's node has not acknowledged the change yet, so the worker still sees "running".
    expect(worker.desired('t1')).to.equal('running');
    manager.applies = true;
    manager.client.applied(manager.set.generation);
    await eventually('stop allowed', () => worker.desired('t1') === 'shutdown');
    worker.report('t1', 'shutdown');
    await eventually('stopped', () => taskState('t1') === 'shutdown');
  });

  it('waits for a silent node no longer than its heartbeat timeout', async () => {
    await shortenHeartbeats();
    const manager = connect(await localIdentity(), '127.0.0.1');
    const identity = await joinAs('worker');
    const worker = connect(identity, '10.9.9.9');
    await putService([{ id: 't1', nodeId: membership.identity().nodeId }]);
    await eventually('task told', () => manager.desired('t1') === 'running');
    manager.report('t1', 'running');
    await eventually('balanced', () => worker.endpoints().includes('t1'));
    worker.client.stop();
    await eventually('disconnected', () => stateOf(identity.identity.nodeId) === 'disconnected');
    await want('t1', 'shutdown');
    await eventually('stop allowed', () => manager.desired('t1') === 'shutdown');
    expect(stateOf(identity.identity.nodeId)).to.equal('disconnected');
  });

  it('does not mistake a jump of the system clock for missed heartbeats', async () => {
    await shortenHeartbeats();
    const identity = await joinAs('worker');
    const { nodeId } = identity.identity;
    connect(identity, '10.9.9.9');
    await eventually('ready', () => stateOf(nodeId) === 'ready');
    const states = new Set<string | undefined>();
    const unwatch = store.watch(() => states.add(stateOf(nodeId)));
    const machineNowMs = Date.now;
    try {
      // Jump forward and back, at varying points between two heartbeats.
      for (let jump = 0; jump < 12; jump++) {
        Date.now = () => machineNowMs() + (jump % 2 === 0 ? 3_600_000 : 0);
        const before = looks;
        await eventually('some looks at its nodes', () => looks > before + 12);
      }
    } finally {
      Date.now = machineNowMs;
      unwatch();
    }
    expect([...states].filter((state) => state !== 'ready')).to.deep.equal([]);
  });

  it('asks a large cluster for fewer heartbeats, and waits for a node that has not heard of a shorter period', async () => {
    await shortenHeartbeats();
    const identity = await joinAs('worker');
    const { nodeId } = identity.identity;
    const worker = store.view().nodes.get(nodeId)!;
    const others = Array.from({ length: heartbeatsPerSecondMax }, (_, place) => `other${place}` as NodeId);
    await store.propose(
      others.map((id, place) => ({
        op: 'put',
        table: 'nodes',
        object: { ...worker, id, index: 100 + place },
      })),
    );
    expect(server.heartbeatPeriodMs()).to.equal(1_000);
    connect(identity, '10.9.9.9');
    await eventually('ready', () => stateOf(nodeId) === 'ready');
    await store.propose(others.map((id) => ({ op: 'delete', table: 'nodes', id })));
    expect(server.heartbeatPeriodMs()).to.equal(200);
    const states = new Set<string | undefined>();
    const unwatch = store.watch(() => states.add(stateOf(nodeId)));
    const enoughMs = clock.nowMs() + 1_000;
    await eventually('more than three short periods', () => clock.nowMs() > enoughMs);
    unwatch();
    expect([...states].filter((state) => state !== 'ready')).to.deep.equal([]);
  });

  it("rebuilds its state after a restart, from the store and from the agents' reports", async () => {
    const identity = await joinAs('worker');
    const worker = connect(identity, '10.9.9.9');
    await putService([{ id: 't1', nodeId: identity.identity.nodeId }]);
    await eventually('task told', () => worker.desired('t1') === 'running');
    worker.report('t1', 'starting');
    await eventually('starting', () => taskState('t1') === 'starting');
    const before = worker.set.generation;
    await stopManager();
    // The task progresses while the leader is down. The leader learns of it later.
    worker.report('t1', 'running');
    await startManager();
    await eventually('told again', () => worker.told.filter(({ complete }) => complete).length === 2);
    expect(worker.set.generation).to.be.greaterThan(before);
    await eventually('running', () => taskState('t1') === 'running');
    await eventually('ready', () => stateOf(identity.identity.nodeId) === 'ready');
    await eventually('balanced', () => worker.endpoints().includes('t1'));
  });

  it('redirects agents to the leader while it is not the leader, and accepts them again when it is', async () => {
    const identity = await joinAs('worker');
    const worker = connect(identity, '10.9.9.9');
    await eventually('connected', () => worker.client.connected);
    const before = worker.set.generation;
    // Stands in for the leader's address: the same server under another name.
    elsewhere = `localhost:${port}`;
    server.stop();
    await eventually('left', () => !worker.client.connected);
    await server.start(++term, new AbortController().signal);
    await eventually('back', () => worker.client.connected);
    await eventually('told again', () => worker.set.generation > before);
    expect(worker.set.generation).to.be.at.least(term * 2 ** 32);
    expect(stateOf(identity.identity.nodeId)).to.equal('ready');
  });

  it('gets no list of managers from a manager that knows no leader, whose list may be stale', async () => {
    const identity = await joinAs('worker');
    const worker = connect(identity, '10.9.9.9');
    await eventually('connected', () => worker.client.connected);
    const moved = [...store.view().nodes.all()].find(({ manager }) => manager !== undefined)!;
    server.stop();
    const manager = { ...moved.manager!, address: '127.0.0.1:1' };
    await store.propose([{ op: 'patch', table: 'nodes', id: moved.id, fields: { manager } }]);
    await eventually('asked without a leader', () => asked >= 2);
    await store.propose([{ op: 'patch', table: 'nodes', id: moved.id, fields: { manager: moved.manager! } }]);
    await server.start(++term, new AbortController().signal);
    await eventually('back', () => worker.client.connected);
  });

  it('leaves a leader that hangs when another leader announces itself', async () => {
    const identity = await joinAs('worker');
    const worker = connect(identity, '10.9.9.9');
    const complete = (): number => worker.told.filter((delta) => delta.complete).length;
    await eventually('connected', () => worker.client.connected && complete() === 1);
    // An announcement from the current leader changes nothing.
    worker.client.leaderIs(`127.0.0.1:${port}`);
    expect(worker.client.connected).to.equal(true);
    worker.client.leaderIs(`localhost:${port}`);
    expect(worker.client.connected).to.equal(false);
    await eventually('connected anew', () => worker.client.connected && complete() === 2);
  });

  it('keeps its nodes when a restored backup contacts them, unless the restore is a takeover', async () => {
    const identity = await joinAs('worker');
    const worker = connect(identity, '10.9.9.9');
    await eventually('connected', () => worker.client.connected);
    const call = (takesOver: boolean) => (): void =>
      worker.client.leaderIs(`localhost:${port}`, { atMs: 5, takesOver });
    expect(call(false)).to.throw('its own copy, which is still running');
    expect(worker.client.connected).to.equal(true);

    // The same server plays the restored manager, at an address that the node knows.
    const restoredAs = (takesOver: boolean): Promise<unknown> => {
      const { id } = store.view().cluster!;
      const restored = { atMs: 5, takesOver };
      return store.propose([{ op: 'patch', table: 'clusters', id, fields: { restored } }]);
    };
    await restoredAs(false);
    server.stop();
    await eventually('left', () => !worker.client.connected);
    const told = worker.told.length;
    await server.start(++term, new AbortController().signal);
    await eventually('refused', () => worker.refused > 0);
    expect([worker.client.connected, worker.told.length, worker.kept]).to.deep.equal([false, told, []]);

    await restoredAs(true);
    await eventually('followed', () => worker.client.connected);
    expect(worker.kept).to.deep.equal([5]);
    worker.client.stop();
    worker.client.start();
    await eventually('followed again', () => worker.client.connected);
  });

  it('replaces a session by a newer one of the same node', async () => {
    const identity = await joinAs('worker');
    const first = connect(identity, '10.9.9.9');
    await eventually('first', () => first.client.connected);
    first.client.stop();
    const second = connect(identity, '10.9.9.8');
    await eventually(
      'second',
      () => store.view().nodes.get(identity.identity.nodeId)?.status.address === '10.9.9.8',
    );
    await eventually('ready', () => stateOf(identity.identity.nodeId) === 'ready');
    await eventually('second connected', () => second.client.connected);
    expect(store.view().nodes.get(identity.identity.nodeId)?.status.enginePort).to.equal(2378);
  });

  it('finds other nodes that have an image, and forwards events with the name of their node', async () => {
    const manager = connect(await localIdentity(), '127.0.0.1');
    const identity = await joinAs('worker');
    const worker = connect(identity, '10.9.9.9');
    manager.images = [{ id: 'sha256:1', references: ['demo:1'] }];
    await eventually('both', () => manager.client.connected && worker.client.connected);
    manager.client.imagesChanged();
    const holders = async (reference: string, isHeld = false): Promise<string[] | undefined> =>
      (await worker.client.locateImage(reference, { isHeld }))?.peers.map(
        ({ baseUrl, tls }) => `${tls.servername} ${baseUrl}`,
      );
    const found = [`${membership.identity().nodeId} https://127.0.0.1:2378`];
    expect(await holders('demo:1')).to.deep.equal(found);
    expect(await holders('demo:2', true)).to.deep.equal([]);
    elsewhere = `localhost:${port}`;
    server.stop();
    await eventually('left', () => !worker.client.connected);
    const peers = holders('demo:1');
    await server.start(++term, new AbortController().signal);
    expect(await peers).to.deep.equal(found);
    await eventually('both again', () => manager.client.connected && worker.client.connected);
    const networks = ['xy1', 'xy2'].map((id) => ({ id, spec: { Name: `net-${id}` }, blocks: {} }));
    await store.propose(
      networks.map((object) => ({ op: 'put', table: 'networks', object }) as unknown as Change),
    );
    expect(await worker.client.findNetwork('xy1')).to.include({ id: 'xy1', name: 'net-xy1' });
    expect(await worker.client.findNetwork('xy'), 'either of them').to.equal(undefined);
    expect(worker.client.connected).to.equal(true);
    worker.client.publishEvent({
      Type: 'container',
      Action: 'die',
      Actor: { ID: 'c1', Attributes: {} },
      scope: 'local',
      time: 1,
      timeNano: 1e9,
      nodeId: 'pretended' as NodeId,
    });
    await eventually('event', () => events.length === 1);
    expect(events[0]).to.include({ Action: 'die', nodeId: identity.identity.nodeId });
  });

  it('ends the session of a node that was removed, and refuses it afterwards', async () => {
    const identity = await joinAs('worker');
    const worker = connect(identity, '10.9.9.9');
    await eventually('connected', () => worker.client.connected);
    await store.propose([{ op: 'delete', table: 'nodes', id: identity.identity.nodeId }]);
    await eventually('ended', () => !worker.client.connected);
    expect(server.connectedNodes()).to.deep.equal([]);
  });
});
