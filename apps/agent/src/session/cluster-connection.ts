/**
 * Everything that a node does as a cluster member: the session, the network program and the assigned tasks. Created
 * once the node has an identity.
 */
import { ipv4Address } from '#libs/configuration';
import type { ImageStore } from '#libs/images';
import type { LeaseItem } from '#libs/leases';
import {
  builtImagesKind,
  callReportKind,
  loadReportKind,
  type BuiltImagesItem,
  type DivergedItem,
  type EnxameError,
  type FaultDomains,
  type HandoverItem,
  type LoadRequestItem,
  type MachineStop,
  type NodeConfig,
  type NodeDescription,
  type PinnedVolumeItem,
  type StackNamesItem,
  type StatsRequestItem,
  type VolumeOwnerItem,
} from '#libs/model';
import { checkContainer } from '../node/container-check.js';
import { listenersOf } from '../node/container-listeners.js';
import { hasOpenPort, readServerSockets, type NodeNetwork } from '#libs/network';
import type { ContainerRuntime, NodePlugins, VolumeStore } from '#libs/runtime';
import type { NodeEvents } from '../engine/events/node-events.js';
import type { ClusterNetworks } from '../engine/networks/cluster-networks.js';
import type { Gateway } from '../gateway/gateway.js';
import type { ClusterAccess } from '../node/cluster-access.js';
import type { CertificateRenewer } from '../node/certificate-renewer.js';
import type { Log } from '#libs/log';
import { LoadSampler } from '../node/load-sampler.js';
import { hasAddress } from '../node/own-interfaces.js';
import { fetchNumber, taskAddressOf } from '../node/reported-number.js';
import { StatsSampler } from '../node/stats-sampler.js';
import type { KnownManagers } from './known-managers.js';
import { PluginWatch } from '../node/plugin-watch.js';
import { StartHealth } from '../node/start-health.js';
import type { TaskDependencies } from '../tasks/dependencies.js';
import { killReplacedTasks, setDivergedAside } from '../tasks/diverged-volumes.js';
import { ServiceVolumes } from '../tasks/service-volumes.js';
import { TaskRecords } from '../tasks/task-records.js';
import { TaskWorker } from '../tasks/task-worker.js';
import { availableParallelism } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { AssignmentSet } from './assignment-set.js';
import { evacuate } from './evacuation.js';
import type { FollowedCluster } from './followed-cluster.js';
import { Consumers, type Consumer } from './consumers.js';
import { gatewayConsumer } from './gateway-consumer.js';
import { networkConsumer } from './network-consumer.js';
import { ImageKeeper } from './image-keeper.js';
import { imageListOf } from './image-queries.js';
import { SessionClient } from './session-client.js';
import type { NodeDirectives } from './session-options.js';
import type { TrafficCounter } from '../traffic/traffic-counter.js';
import { type HungHelpers } from '../node/hung-helpers.js';

export interface ClusterConnectionOptions {
  config: NodeConfig;
  identity: CertificateRenewer;
  /** Its `session` is set for the lifetime of this connection. */
  cluster: ClusterAccess;
  managers: KnownManagers;
  followed: FollowedCluster;
  description: NodeDescription;
  hungHelpers: HungHelpers;
  runtime: ContainerRuntime;
  images: ImageStore;
  volumes: VolumeStore;
  network: NodeNetwork;
  containers: TaskDependencies['containers'];
  plugins: Pick<NodePlugins, 'volumes'>;
  servicePlugins: TaskDependencies['plugins'];
  /** The node's containers on networks of the cluster. */
  attachments: Pick<ClusterNetworks, 'claims' | 'take'>;
  events: NodeEvents;
  traffic: TrafficCounter;
  gateway: Pick<Gateway, 'apply' | 'watch' | 'status' | 'busyTaskIds'>;
  leases: {
    follow(isOffered: boolean): void;
    expectHandover(items: HandoverItem[]): void;
    renewNow(): void;
    readonly diskFault: string | undefined;
  };
  sessionBegun(): void;
  onDirectives(directives: NodeDirectives): void;
  nowMs(): number;
  fraction(): number;
  log: Log;
  faults: FaultDomains;
}

const otherKeyAfterMs = 8_000;

export class ClusterConnection {
  readonly #options: ClusterConnectionOptions;
  readonly #set = new AssignmentSet();
  readonly #consumers: Consumers;
  readonly #worker: TaskWorker;
  readonly #volumes: ServiceVolumes;
  readonly #keeper: ImageKeeper;
  readonly #starts: StartHealth;
  readonly #plugins: PluginWatch;
  readonly #session: SessionClient;
  readonly #stats: StatsSampler;
  readonly #loads: LoadSampler;
  #isLeaving = false;
  #stops: (() => void)[] = [];
  #keysTimer: NodeJS.Timeout | undefined;

  constructor(options: ClusterConnectionOptions) {
    this.#options = options;
    const { config, identity, description, runtime, images, network, gateway, log, faults } = options;
    const { nodeId } = identity.identity.identity;
    const kernelNetwork = networkConsumer(network, nodeId);
    const networkSettled = (): Promise<void> => this.#consumers.settled(kernelNetwork);
    this.#starts = new StartHealth({
      probe: () => runtime.probeStart(),
      changed: () => this.#session.startFaultChanged(),
      log,
    });
    this.#keeper = new ImageKeeper({
      nodeId,
      images,
      cluster: options.cluster,
      isInformed: () => this.#set.generation > 0,
      log,
    });
    this.#plugins = new PluginWatch({
      names: () => options.plugins.volumes.names(),
      changed: () => this.#session.descriptionChanged(),
    });
    this.#volumes = new ServiceVolumes({
      nodeId,
      volumes: options.volumes,
      runtime,
      nowMs: () => options.nowMs(),
      log,
    });
    this.#worker = new TaskWorker({
      steadyNowMs: () => performance.now(),
      node: {
        id: nodeId,
        hostname: config.nodeName,
        cpus: availableParallelism(),
        ...description.platform,
      },
      runtime,
      images,
      network,
      containers: options.containers,
      volumes: this.#volumes,
      plugins: options.servicePlugins,
      serverSockets: readServerSockets,
      hasOpenPort,
      listenersOf: (container) => listenersOf(runtime, container),
      check: (...whom) => checkContainer(...whom, config.network.linkLocalGateway),
      awaitedPorts: (taskId, exposedPort) => this.#session.awaitedPorts(taskId, exposedPort),
      endedLeaseOf: ({ config: container }) => runtime.fences.endedFor(container),
      cluster: options.cluster,
      networkSettled,
      balanceOf: (serviceId) => this.#set.tables.balance.get(serviceId),
      defaultLogDriver: () => this.#set.tables.settings.get('settings')?.taskLogDriver,
      blocksOutside: () => this.#set.tables.settings.get('settings')?.blocksOutside === true,
      payload: (kind, id) => this.#set.tables[kind].get(id),
      records: new TaskRecords({ stateDir: config.stateDir, log }),
      // The session and the start check serve all tasks, so their timers must not belong to one task's fault domain.
      report: (report, isStep) => faults.outside(() => this.#session.report(report, isStep)),
      startFailed: () => faults.outside(() => this.#starts.suspect()),
      faults,
      nowMs: () => options.nowMs(),
      log,
    });
    this.#session = new SessionClient({
      managers: options.managers,
      followed: options.followed,
      identity: () => identity.identity,
      address: config.address,
      enginePort: config.enginePort,
      relaySocket: `${config.runDir}/relay.sock`,
      onReroute: () => options.cluster.suspectLinks?.(),
      dataPathAddress: config.dataPathAddress,
      dataPathMtu: () => network.underlayMtu(),
      linkKey: () => network.links.publicKey,
      ipv4Address: () =>
        (config.dataPathAddress ?? config.address).includes(':') ? ipv4Address() : undefined,
      learnLinks: (links) => network.learnLinks(links),
      describe: () => ({
        ...this.#plugins.added(description),
        ...(gateway.status && { gateway: gateway.status }),
        ...options.hungHelpers.description,
      }),
      busyTasks: () => gateway.busyTaskIds,
      appliedGeneration: () => this.#set.generation,
      statuses: () => this.#worker.reports(),
      images: () => imageListOf(images),
      claims: () => options.attachments.claims(),
      startFault: () => this.#starts.fault,
      staysAway: () => options.leases.diskFault !== undefined,
      onAssignment: (delta) => this.#consumers.update(this.#set.apply(delta)),
      onDirectives: (directives) => options.onDirectives(directives),
      onUnknownTasks: (taskIds) => taskIds.forEach((taskId) => this.#worker.forget(taskId)),
      onRefusal: (refusal) =>
        void killReplacedTasks(runtime, refusal).catch((error: unknown) =>
          log('warn', 'cannot stop a task whose standby was promoted', { error }),
        ),
      onConnection: (connected) => {
        log('info', connected ? 'connected to the leader' : 'disconnected from the leader');
        if (connected) options.sessionBegun();
        if (connected) options.traffic.report();
        if (connected) options.leases.renewNow();
        this.#tryKeys(connected);
      },
      fraction: () => options.fraction(),
      log,
    });
    const consumers: Consumer[] = [
      // First, so that a database that was promoted elsewhere is killed before it can be reached again.
      {
        name: 'diverged volumes',
        sendsNoTraffic: true,
        kinds: ['volume-standbys/diverged'],
        apply: (set) =>
          setDivergedAside(
            { nodeId, volumes: options.volumes, runtime, log },
            set.items<DivergedItem>('volume-standbys/diverged').values(),
          ),
      },
      {
        name: 'leases',
        kinds: ['volume-failover/lease'],
        apply: (set) =>
          options.leases.follow(
            [...set.items<LeaseItem>('volume-failover/lease').values()].some(
              (item) => item.nodeId === nodeId,
            ),
          ),
      },
      {
        name: 'handovers',
        kinds: ['volume-standbys/handover'],
        apply: (set) =>
          options.leases.expectHandover(
            [...set.items<HandoverItem>('volume-standbys/handover').values()].filter(
              (item) => item.nodeId === nodeId,
            ),
          ),
      },
      kernelNetwork,
      gatewayConsumer(nodeId, async (assignment) => {
        // Wait until the tasks are reachable before sending them requests. The node may leave the cluster during that
        // wait.
        await networkSettled();
        if (options.cluster.session === this.#session) await gateway.apply(assignment);
      }),
      {
        name: 'attached containers',
        kinds: ['attachment'],
        apply: ({ tables }) => options.attachments.take(tables.attachment, networkSettled()),
      },
      {
        name: 'volumes',
        kinds: ['task', 'volume-homes/volume', 'volume-homes/owner'],
        apply: (set) =>
          this.#volumes.follow({
            tasks: set.tables.task,
            pinned: set.items<PinnedVolumeItem>('volume-homes/volume'),
            owners: set.items<VolumeOwnerItem>('volume-homes/owner'),
          }),
      },
      {
        name: "stacks' names",
        kinds: ['stack-names/names'],
        apply: (set) => network.declareNames(set.items<StackNamesItem>('stack-names/names')),
      },
      {
        name: 'tasks',
        kinds: ['task', 'revision'],
        apply: ({ tables }) => this.#worker.assign({ tasks: tables.task, revisions: tables.revision }),
      },
      {
        name: 'autoscaling',
        kinds: ['autoscaling/request'],
        apply: (set) => this.#loads.follow(set.items<LoadRequestItem>('autoscaling/request')),
      },
      {
        name: 'built images',
        kinds: [builtImagesKind],
        apply: (set) => this.#keeper.follow(set.items<BuiltImagesItem>(builtImagesKind)),
      },
      {
        name: 'stats',
        kinds: ['stats/request'],
        apply: (set) => this.#stats.follow(set.items<StatsRequestItem>('stats/request').get('request')),
      },
    ];
    const applied = (generation: number): void => this.#session.applied(generation);
    this.#consumers = new Consumers({ set: this.#set, consumers, applied, log });
    this.#loads = new LoadSampler({
      runtime,
      askTask: async (container, url) => {
        const host = taskAddressOf(container.config.network, hasAddress);
        return fetchNumber({ ...url, host, localAddress: config.network.linkLocalGateway });
      },
      publish: (report) => this.#session.publishReport(loadReportKind, report),
      nowMs: () => performance.now(),
      log,
    });
    this.#stats = new StatsSampler({
      runtime,
      publish: (report) => this.#session.publishStats(report),
      log,
    });
  }

  /**
   * While disconnected, alternates between the node's current and next WireGuard keys. An outage that lasts longer than
   * a failover may mean that the managers already expect the next key.
   */
  #tryKeys(connected: boolean): void {
    clearInterval(this.#keysTimer);
    if (connected) return;
    this.#keysTimer = setInterval(() => {
      this.#options.network.turnToOtherKey().catch((error: unknown) => this.#keyFailed(error));
    }, otherKeyAfterMs).unref();
  }

  start(): void {
    const { cluster, images, events, gateway, network } = this.#options;
    cluster.session = this.#session;
    this.#volumes.start();
    cluster.builtImages = this.#keeper;
    cluster.runs = this.#worker;
    this.#worker.start();
    this.#stops = [
      gateway.watch({
        statusChanged: () => this.#session.descriptionChanged(),
        busyTasksChanged: () => this.#session.busyTasksChanged(),
      }),
      this.#options.hungHelpers.watch(() => this.#session.descriptionChanged()),
      network.watchCalls((report) => this.#session.publishReport(callReportKind, report)),
      images.watch(() => this.#session.imagesChanged()),
      events.watch((event) => this.#session.publishEvent(event)),
    ];
    this.#stats.start();
    this.#plugins.start();
    this.#session.start();
  }

  /** Called when this node's certificate or trusted root changes. */
  tlsChanged(): void {
    this.#session.tlsChanged();
    // The WireGuard key is renewed together with the certificate.
    this.#options.network.links.renew().then(
      () => this.#session.linkKeyChanged(),
      (error: unknown) => this.#keyFailed(error),
    );
  }

  #keyFailed(error: unknown): void {
    this.#options.log('warn', 'cannot rotate the WireGuard key; keeping the current key', { error });
  }

  /** Why this node cannot start containers now. */
  get startFault(): string | undefined {
    return this.#options.leases.diskFault ?? this.#starts.fault;
  }

  /** Why the managers currently reject this node. */
  get refusal(): EnxameError | undefined {
    return this.#session.refusal;
  }

  /** The machine is shutting down. Resolves when no task runs here. */
  evacuate(reason: MachineStop): Promise<void> {
    const { network, log } = this.#options;
    return evacuate({
      requestDrain: () => this.#session.announceStop(reason),
      hasLeader: () => this.#session.connected,
      countServing: () => this.#worker.countServing(),
      withdrawEndpoints: () => network.announceStopping(),
      stopTasks: () => this.#worker.evictAll(),
      sleep,
      log,
    });
  }

  /** Asks the leader to drain this node before it leaves the cluster, as for a poweroff. False cancels the drain. */
  setLeaving(isLeaving: boolean): void {
    if (isLeaving !== this.#isLeaving) this.#session.announceStop(isLeaving ? 'poweroff' : undefined);
    this.#isLeaving = isLeaving;
  }

  /**
   * Tells the leader that this node is leaving the cluster or shutting down. The leader replaces its tasks at once, so
   * those that write data are stopped first.
   */
  async farewell(): Promise<void> {
    await this.#worker.stopWriters();
    this.setLeaving(false);
    await this.#session.farewell();
  }

  /** Disconnects from the cluster. Containers and the kernel's network configuration are left as they are. */
  stop(): void {
    const { cluster } = this.#options;
    if (cluster.session === this.#session) cluster.session = cluster.builtImages = cluster.runs = undefined;
    this.#keeper.stop();
    for (const stop of this.#stops.splice(0)) stop();
    this.#stats.stop();
    this.#loads.stop();
    this.#starts.stop();
    this.#plugins.stop();
    this.#session.stop();
    clearInterval(this.#keysTimer);
    this.#worker.close();
    this.#volumes.stop();
    this.#consumers.close();
  }
}
