/**
 * Assembles the manager process: the replicated store, the leader's duties, and the API. The API is started last and
 * stopped first.
 */
import { Reconciler } from '#libs/concurrency';
import { connectTo } from '#libs/docker-api';
import { throttled, type Log } from '#libs/log';
import {
  eventsDirectory,
  historyOf,
  leaderOfNode,
  sharedBy,
  type EnxameError,
  type FaultDomains,
  type NodeConfig,
  type NodeId,
  joinHostPort,
} from '#libs/model';
import { identityFromSubject, managerServerName, openIdentity, readStoredIdentity } from '#libs/pki';
import {
  createGrpcTransport,
  createRaftNode,
  systemClock,
  type GrpcTransport,
  type RaftNode,
} from '#libs/raft';
import { RpcServer, type ServerTls } from '#libs/rpc';
import { createClusterStore, StoreMachine, type ReplicatedStore } from '#libs/store';
import { createTelemetry, type Telemetry } from '#libs/telemetry';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { agentRoutes } from './cluster/agent-routes.js';
import type { ApiListener } from './api-listener.js';
import type { EngineDirectory } from './api/edge/providers.js';
import { engineAddress, lastEngineAddress } from './api/engine/engine-address.js';
import { dueHandovers } from './data/standbys/handover-items.js';
import { outsideHostItemKinds } from './objects/networks/outside-host-items.js';
import { divergedVolumes } from './data/standbys/diverged-items.js';
import { LeaseGrantor, offeredLeases } from './data/standbys/lease-grantor.js';
import { volumeItemKinds } from './data/volumes/volume-items.js';
import { loadRequests } from './scheduling/autoscaling/load-requests.js';
import { certificateItemKinds } from './traffic/certificates/certificate-items.js';
import { EventHistory } from './problems/events/event-history.js';
import { EventPublisher } from './problems/events/event-publisher.js';
import { stackNames } from './releases/deployments/stack-names.js';
import { sendCheck } from './traffic/ask-check.js';
import { PortAdviser } from './traffic/awaited-ports.js';
import { askListeners } from './traffic/gateway/route-listeners.js';
import { PortWatch } from './traffic/port-watch.js';
import { gatewayItemKinds } from './traffic/gateway/gateway-items.js';
import {
  enterGroup,
  FeatureGate,
  GroupReconciler,
  GroupPeers,
  groupService,
  keepElectionTimeout,
  Leaders,
  LeaderStore,
  mayJoinRaft,
} from './cluster/group/index.js';
import { LeaderDuties } from './cluster/leader-duties.js';
import { LeaderLoops } from './cluster/leader/index.js';
import { RaftSettingsReconciler, unlockKeysOf, type OpenedKeys } from './cluster/lock/index.js';
import { certificateService, Membership } from './cluster/membership/index.js';
import { migrate } from './migrations/index.js';
import { wallClock } from './timing/clock.js';
import { Latencies } from './timing/latencies.js';
import { idSource, type Random } from './cluster/random.js';
import { readOrMakeRaftId } from './cluster/raft-id.js';
import { RotationReconciler } from './cluster/rotation/index.js';
import { LeaderCall, NodeReports, SessionServer, steadyClock } from './cluster/sessions/index.js';
import { StatsCollector } from './inspection/stats/stats-collector.js';
import { TrafficFeed } from './inspection/stats/traffic-feed.js';
import { failoverItemKind } from './traffic/failover/failover-tables.js';

const clock = wallClock(() => Date.now(), steadyClock.nowMs);
const random: Random = { bytes: (length) => randomBytes(length), fraction: () => Math.random() };
const newId = idSource(random);

export interface ManagerOptions {
  config: NodeConfig;
  opened: OpenedKeys;
  log: Log;
  /** Called on a fatal error, after which the process must exit and be restarted. */
  fail(error: unknown): void;
  faults: FaultDomains;
}

export class Manager {
  readonly #config: NodeConfig;
  readonly #log: Log;
  readonly #faults: FaultDomains;
  /** A throttled log for refused connections, which peers retry endlessly. */
  readonly #logPeers: Log;
  readonly #raftId: string;
  /** The host:port at which the other nodes reach this manager. */
  readonly #address: string;
  /** True when this node has been in a cluster before. */
  readonly #hasBegun: boolean;
  readonly #transport: GrpcTransport;
  readonly #raft: RaftNode;
  readonly #machine: StoreMachine;
  readonly #store: ReplicatedStore;
  readonly #leaderStore: LeaderStore;
  readonly #keys: RaftSettingsReconciler;
  readonly #leaders: Leaders;
  readonly #latencies = new Latencies(steadyClock);
  readonly #telemetry: Telemetry;
  readonly #history: EventHistory;
  readonly #membership: Membership;
  readonly #peers: GroupPeers;
  readonly #reports = new NodeReports();
  readonly #traffic: TrafficFeed;
  readonly #stats: StatsCollector;
  readonly #grantor: LeaseGrantor;
  readonly #sessions: SessionServer;
  readonly #duties: LeaderDuties;
  readonly #reconcilers: Reconciler[];
  readonly #migration: Reconciler;
  readonly #stopping = new AbortController();
  #rpc: RpcServer | undefined;
  #listener: ApiListener | undefined;
  /** The most recent reason that another manager gave for rejecting this one. */
  #refusal: EnxameError | undefined;

  constructor({ config, opened, log, fail, faults }: ManagerOptions) {
    // A fault in a shared part exits the process, even if an API request triggered it.
    const shared = <Part extends object>(part: Part): Part => sharedBy(faults, part);
    this.#faults = faults;
    this.#config = config;
    this.#log = log;
    this.#logPeers = throttled(log);
    this.#raftId = readOrMakeRaftId(config.stateDir, random);
    const address = joinHostPort(config.address, config.clusterPort);
    this.#address = address;
    const machine = new StoreMachine();
    this.#machine = machine;
    this.#transport = createGrpcTransport({
      id: this.#raftId,
      address: () => address,
      identify: (subject) => identityFromSubject(subject),
      holderOf: (member) => this.#peers.holderOf(member),
      admits: (peer) => mayJoinRaft(this.#store.view(), this.#raft.status().leader, peer),
      random: () => random.fraction(),
      log: (message) => this.#logPeers('info', message),
    });
    const stored = readStoredIdentity(config.stateDir);
    this.#hasBegun = stored !== undefined;
    const nodeIdentity = stored && openIdentity(stored, unlockKeysOf(opened))?.identity;
    this.#raft = shared(
      createRaftNode({
        id: this.#raftId,
        keys: opened.keys,
        ...(stored === undefined ? {} : { clusterId: stored.facts.identity.clusterId }),
        origin:
          config.membership.kind === 'init'
            ? { kind: 'bootstrap', members: [this.#raftId] }
            : { kind: 'join' },
        dir: join(config.stateDir, 'raft'),
        ...(config.forceNewCluster === true ? { forceNewCluster: true } : {}),
        stateMachine: this.#latencies.ofMachine(machine),
        transport: this.#transport,
        clock: systemClock,
        random: () => random.fraction(),
        onFailure: fail,
        onSnapshotFailure: (error) =>
          log('warn', 'cannot write a snapshot, so the Raft log keeps growing', { error }),
        onRemoved: () => this.#duties.leaveGroup(),
      }),
    );
    const raft = this.#latencies.ofLog(this.#raft);
    const replicated = this.#latencies.ofStore(createClusterStore({ raft, machine, clock }));
    const store = shared(new FeatureGate(replicated));
    this.#store = store;
    const leaderStore = new LeaderStore(store);
    this.#leaderStore = leaderStore;
    this.#leaders = new Leaders({
      raft: {
        status: () => this.#raft.status(),
        readIndex: () => raft.readIndex(),
        watchLeadership: (listener) => this.#raft.watchLeadership(listener),
      },
      store,
    });
    this.#telemetry = shared(
      createTelemetry({
        // Clusters may share one Redis.
        keyPrefix: `enxame:${config.clusterName}`,
        ...(config.telemetryUrl === undefined ? {} : { url: config.telemetryUrl }),
      }),
    );
    this.#history = new EventHistory(join(config.stateDir, eventsDirectory), clock, log);
    this.#keys = new RaftSettingsReconciler({
      stateDir: config.stateDir,
      opened,
      raft: this.#raft,
      store,
      log,
    });
    this.#membership = new Membership({
      store,
      config,
      raftId: this.#raftId,
      ...(nodeIdentity === undefined ? {} : { nodeIdentity }),
      current: () => this.#leaders.current(),
      clock,
      random,
      log,
    });
    this.#peers = new GroupPeers({
      stateDir: config.stateDir,
      self: this.#raftId,
      store,
      setPeers: (addresses) => this.#transport.setPeers(addresses),
      log,
    });
    this.#traffic = new TrafficFeed({ store, reports: this.#reports, clock: steadyClock });
    const portWatch: PortWatch = new PortWatch({
      listenersOf: async (task) => askListeners(await this.#engineClient(), task),
      sendCheck: async (task, request) => sendCheck(await this.#engineClient(), task, request),
      replan: (serviceId, delayMs) => leaderLoops.replan(serviceId, delayMs),
      nowMs: clock.nowMs,
    });
    const entrancesOf = portWatch.entrancesOf.bind(portWatch);
    const leaderLoops = new LeaderLoops({ store: leaderStore, clock, newId, log, entrancesOf });
    this.#stats = new StatsCollector({
      store,
      telemetry: this.#telemetry,
      traffic: this.#traffic,
      clock,
      onReport: (nodeId, report) => leaderLoops.noteUsage(nodeId, report),
    });
    this.#grantor = new LeaseGrantor({ store: leaderStore, raft: this.#raft, clock, steadyClock });
    const ports = new PortAdviser({
      view: () => store.view(),
      listenersOf: async (task) => askListeners(await this.#engineClient(), task),
    });
    this.#sessions = new SessionServer({
      accepts: (engine) =>
        connectTo(engine, 3_000).then(
          (socket) => Boolean(socket.destroy()),
          () => false,
        ),
      store: leaderStore,
      membership: this.#membership,
      leaders: this.#leaders,
      telemetry: this.#telemetry,
      featureKinds: [
        this.#stats.itemKind,
        loadRequests,
        ...gatewayItemKinds(),
        failoverItemKind,
        ...certificateItemKinds,
        ...volumeItemKinds,
        ...outsideHostItemKinds,
        divergedVolumes,
        dueHandovers,
        offeredLeases,
        stackNames(this.#reports),
      ],
      awaitedPorts: (nodeId, query) => ports.answer(nodeId, query),
      renewLeases: (nodeId, renewal) => this.#grantor.answer(nodeId, renewal),
      onStats: (nodeId, report) => this.#stats.receive(nodeId, report),
      reports: this.#reports,
      clock: steadyClock,
      log,
    });
    const loops = [
      leaderLoops,
      new GroupReconciler({
        raft: this.#raft,
        store: leaderStore,
        hearing: () => this.#sessions.hearing(),
        clock,
        log,
      }),
      new RotationReconciler({ store: leaderStore, random, clock, log }),
    ];
    this.#reconcilers = [...loops.map(({ reconciler }) => reconciler), ...this.#sessions.reconcilers];
    this.#duties = new LeaderDuties({
      duties: [
        this.#grantor,
        // Start this before the sessions, because each session begins with a traffic report.
        this.#traffic,
        this.#sessions,
        this.#leaderCall(),
        ...loops,
        this.#stats,
        // Started here rather than by a NestJS module, which would miss the events from before NestJS has loaded.
        new EventPublisher(store, this.#telemetry),
      ],
      self: { raftId: this.#raftId, address, alone: config.forceNewCluster === true },
      migrate: () => migrate(store),
      raft: this.#raft,
      store,
      leaderStore,
      leaders: this.#leaders,
      membership: this.#membership,
      stopping: this.#stopping.signal,
      clock,
      log,
      fail,
    });
    // A leader of the previous release converts nothing, and this manager's API reads the rows too.
    this.#migration = new Reconciler({
      name: 'migrations',
      run: () => store.currentView().then(() => migrate(store)),
      retryMs: { first: 100, max: 2_000 },
      failed: (error) => log('debug', 'cannot convert the stored state yet', { error }),
      nowMs: clock.nowMs,
    });
    store.watch((event) => this.#duties.leads && this.#latencies.scheduled(event, clock.nowMs()));
    this.#duties.follow();
    this.#membership.onCredentials((tls) => this.#useCredentials(tls));
  }

  /** Resolves once the API is serving requests. */
  async start(): Promise<void> {
    await this.#telemetry.start();
    // Before Raft, which replays its log as it starts.
    this.#history.start(this.#store);
    this.#membership.start();
    const begun = this.#hasBegun;
    // A restarted manager responds to the other managers while it is still reading its log.
    const reachedEarly = begun && this.#membership.isCertified;
    if (reachedEarly) {
      this.#useCredentials(this.#membership.tls());
      await this.#openClusterPort();
    }
    await this.#raft.start();
    keepElectionTimeout(this.#raft, this.#store);
    await this.#keys.start();
    if (begun && !reachedEarly) {
      this.#log('warn', 'this manager has no valid certificate on disk; issuing a new one');
      await this.#membership.certify();
      await this.#openClusterPort();
    }
    const { torn } = this.#raft.status();
    if (torn !== undefined)
      this.#log('warn', 'truncated an incomplete write at the end of the Raft log', { ...torn });
    this.#peers.start({ alone: this.#config.forceNewCluster === true });
    if (begun) this.#enterGroup();
    else {
      // No request can be served before the cluster exists. The only member becomes the leader at once, so this wait is
      // short.
      await this.#raft.readIndex();
      await this.#duties.settled();
      await this.#openClusterPort();
    }
    this.#migration.start();
    await this.#openApi();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#listener?.close();
    this.#peers.stop();
    await this.#duties.stop();
    await this.#rpc?.close();
    this.#membership.stop();
    this.#keys.stop();
    await Promise.all([this.#migration.stop(), this.#raft.stop()]);
    this.#transport.close();
    await this.#history.stop();
    await this.#telemetry.close();
  }

  async #openClusterPort(): Promise<void> {
    const { address, clusterPort } = this.#config;
    const current = (): Promise<void> => this.#leaders.current();
    this.#rpc = new RpcServer({
      tls: this.#membership.tls(),
      services: [
        certificateService(this.#membership),
        groupService({ store: this.#store, membership: this.#membership, current }),
        this.#sessions.service(),
        this.#transport.service,
      ],
      log: (message) => this.#logPeers('warn', message),
    });
    const port = await this.#rpc.listen({ host: address, port: clusterPort });
    this.#log('info', 'cluster port open', { address, port });
  }

  async #openApi(): Promise<void> {
    // Import lazily: loading NestJS takes longer than the rest of startup, and the nodes can reconnect in the meantime.
    const { createApiListener } = await import('./api-listener.js');
    this.#listener = await createApiListener(
      {
        store: this.#store,
        config: this.#config,
        clock,
        newId,
        randomBytes: (length) => random.bytes(length),
        leadership: this.#leaders,
        telemetry: this.#telemetry,
        history: this.#history,
        stats: this.#stats,
        reports: this.#reports,
        traffic: this.#traffic,
        engines: this.#engines(),
        log: this.#log,
        latencies: this.#latencies.all,
        isLeaving: (taskId) => this.#sessions.isLeaving(taskId),
        leaseWait: (lease) => this.#grantor.remainingMs(lease),
        loops: () => this.#reconcilers.map((reconciler) => reconciler.report()),
        faults: this.#faults,
        leaderStore: this.#leaderStore,
        addDuties: (duties) => {
          this.#reconcilers.push(...duties.flatMap(({ reconciler }) => reconciler ?? []));
          this.#duties.add(duties);
        },
        snapshot: () => ({
          nodeId: this.#membership.identity().nodeId,
          index: this.#machine.view().index,
          term: this.#raft.status().term,
          chunks: this.#machine.snapshot(),
        }),
      },
      agentRoutes({
        membership: this.#membership,
        leaders: this.#leaders,
        keys: this.#keys,
        isRemoved: () => this.#duties.isRemoved,
        refusal: () => this.#refusal,
      }),
    );
    await this.#listener.listen(this.#config.managerSocket);
    this.#log('info', 'manager started', { socket: this.#config.managerSocket });
  }

  #engines(): EngineDirectory {
    return {
      engineAddress: (nodeId) => engineAddress(this.#store, nodeId),
      tls: () => this.#membership.tls(),
    };
  }

  async #engineClient() {
    const { EngineClient } = await import('./api/engine/engine-client.js');
    return new EngineClient(this.#engines());
  }

  #useCredentials(tls: ServerTls): void {
    this.#rpc?.replaceCredentials(tls);
    this.#transport.setCredentials({
      clusterId: this.#membership.identity().clusterId,
      tls: { kind: 'mutual', ...tls, serverName: managerServerName },
    });
  }

  #enterGroup(): void {
    const { config, raftId } = { config: this.#config, raftId: this.#raftId };
    const { membership } = config;
    enterGroup(
      {
        raftId,
        address: this.#address,
        remoteAddresses: membership.kind === 'join' ? membership.remoteAddresses : [],
        peers: this.#peers,
        tls: () => this.#membership.tls(),
        leads: () => this.#raft.status().role === 'leader',
        refused: (reason) => (this.#refusal = reason),
        log: this.#log,
      },
      this.#stopping.signal,
    ).catch((error: unknown) => {
      if (!this.#stopping.signal.aborted) this.#log('error', 'cannot join the other managers', { error });
    });
  }

  #leaderCall(): LeaderCall {
    const store = this.#store;
    return new LeaderCall({
      store,
      connected: () => this.#sessions.connectedNodes(),
      call: async (nodeId, signal) => {
        const { EngineClient } = await import('./api/engine/engine-client.js');
        // Call the node even if the store says that it is down, so that it can reconnect.
        const engines = { ...this.#engines(), engineAddress: (id: NodeId) => lastEngineAddress(store, id) };
        const leader = { address: this.#address, history: historyOf(store.view().cluster) };
        await new EngineClient(engines).call(nodeId, 'POST', leaderOfNode, leader, signal);
      },
      log: this.#log,
    });
  }
}
