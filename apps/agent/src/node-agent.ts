/**
 * Assembles a node's agent: the engine that serves the Docker API, and the cluster member while the node is in a
 * cluster. Construct, then `start()`, then `stop()`.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { engineVersion, routedAddress } from '#libs/configuration';
import type { Route } from '#libs/docker-api';
import type { ProcessFaults } from '#libs/faults';
import type { ImageStore } from '#libs/images';
import { longLeaseMs } from '#libs/leases';
import type { Log } from '#libs/log';
import {
  joinHostPort,
  sharedBy,
  stackDeployReportKind,
  trafficReportKind,
  type MachineStop,
  type NodeConfig,
  type SwarmCounts,
} from '#libs/model';
import type { NodeNetwork } from '#libs/network';
import {
  nameDeviceDirectories,
  nameRuntimes,
  type ContainerRuntime,
  type NodePlugins,
  type VolumeStore,
} from '#libs/runtime';
import type { Telemetry } from '#libs/telemetry';
import { channelRoute, wakeRoute } from './commands/command-routes.js';
import { RunningCommands } from './commands/running-commands.js';
import { createEngine, type Engine } from './engine/engine.js';
import { existingContainer } from './engine/events/container-lookup.js';
import { NodeEvents } from './engine/events/node-events.js';
import { createFrontDoor, socketOfContainers, type FrontDoor } from './engine/front-door/index.js';
import { attachmentRoutes } from './engine/networks/attachment-routes.js';
import { predefinedNetworkIds } from './engine/networks/network-ids.js';
import { networkRoutes } from './engine/networks/network-routes.js';
import { LeaseKeeper } from './engine/standbys/lease-keeper.js';
import { handOverBeforeLeaving } from './engine/standbys/leave-handover.js';
import { runDirectoryWarnings } from './engine/standbys/node-faults.js';
import { engineIdOf } from './engine/system/engine-id.js';
import type { GatewayFolder } from './gateway/gateway-folder.js';
import { Gateway } from './gateway/gateway.js';
import type { DatagramRelay } from './log-drivers/datagram-relay.js';
import { EngineMetrics, GatewayMetrics, MetricsServer, renderMetrics } from './metrics/index.js';
import { ClusterAccess } from './node/cluster-access.js';
import { ContainerHealth } from './node/container-health.js';
import { LinkCheck } from './node/link-check.js';
import type { ManagerProcess } from './node/manager-process.js';
import { callManager } from './node/manager-socket.js';
import { hasAddress, ownInterfaces } from './node/own-interfaces.js';
import { relayRoute } from './node/relay.js';
import { followChanges } from './node/reload.js';
import { shutdownRoute, stopAllContainers, stopPlainUsersOf } from './node/shutdown.js';
import { selfTestRoutes } from './self-test/self-test-routes.js';
import { SelfTest } from './self-test/self-test.js';
import { FollowedCluster } from './session/followed-cluster.js';
import { KnownManagers } from './session/known-managers.js';
import { leaderRoute } from './session/leader-route.js';
import { ClusterMember } from './swarm/cluster-member.js';
import { ManagerApi } from './swarm/manager-api.js';
import { memberConfig, type SwarmState } from './swarm/swarm-file.js';
import { Swarm } from './swarm/swarm.js';
import { clearWorkload, idleProgram } from './swarm/workload.js';
import { TaskRecords } from './tasks/task-records.js';
import { TrafficCounter } from './traffic/traffic-counter.js';
import { watchDevices } from './node/description.js';
import { type HungHelpers } from './node/hung-helpers.js';

export interface NodeAgentOptions {
  config: NodeConfig;
  /** The path of `enxame-probe`, for the self-test. */
  probePath: string;
  portsPath: string;
  runtime: ContainerRuntime;
  plugins: NodePlugins;
  images: ImageStore;
  network: NodeNetwork;
  gatewayFolder: GatewayFolder;
  hungHelpers: HungHelpers;
  volumes: VolumeStore;
  datagrams: DatagramRelay;
  /** This node's own events, in process. */
  telemetry: Telemetry;
  /** The node's manager process, which is started only if the node's role is manager. */
  manager: ManagerProcess;
  nowMs(): number;
  /** A random number in [0, 1). */
  fraction(): number;
  log: Log;
  faults: ProcessFaults;
  /** Exits the process, after everything has stopped or after a fatal error. */
  exit(code: number): void;
}

const countsWaitMs = 2_000;

export class NodeAgent {
  readonly #options: NodeAgentOptions;
  readonly #cluster = new ClusterAccess();
  readonly #events: NodeEvents;
  readonly #engine: Engine;
  readonly #leases: LeaseKeeper;
  readonly #frontDoor: FrontDoor;
  readonly #selfTest: SelfTest;
  readonly #links: LinkCheck;
  readonly #metrics = new EngineMetrics();
  readonly #gatewayMetrics = new GatewayMetrics();
  readonly #traffic: TrafficCounter;
  readonly #gateway: Gateway;
  readonly #metricsServer: MetricsServer | undefined;
  readonly #swarm: Swarm;
  readonly #commands: RunningCommands;
  #ending: Promise<void> | undefined;

  constructor(options: NodeAgentOptions) {
    this.#options = options;
    const { config, runtime, images, network, manager, telemetry, log, faults } = options;
    this.#commands = new RunningCommands(config.runDir);
    this.#events = new NodeEvents({
      nodeId: () => this.#swarm.member?.nodeId,
      runtime,
      images,
      telemetry,
      nowMs: () => options.nowMs(),
    });
    this.#cluster.fellowManagers = () => {
      const { managers, nodeId } = this.#swarm.status();
      const others = managers.filter((each) => each.nodeId !== nodeId);
      return others.length < managers.length ? others : [];
    };
    this.#cluster.isAlone = () => this.#swarm.status().state === 'inactive';
    this.#engine = createEngine({
      ...options,
      node: config,
      stateDir: config.stateDir,
      api: {
        socket: config.apiSocket,
        otherSockets: config.apiListeners?.flatMap((one) => (one.kind === 'unix' ? [one.path] : [])),
        socketOfContainers: socketOfContainers(config),
      },
      networkDir: join(config.stateDir, 'network'),
      predefined: predefinedNetworkIds(config),
      notify: (notice) => this.#events.notice(notice),
      cluster: this.#cluster,
      adoptLease: (lease) => this.#leases.adopt(lease),
      built: (hasFailed) => this.#metrics.countBuild(hasFailed),
    });
    this.#leases = new LeaseKeeper({
      stateDir: config.stateDir,
      fences: runtime.fences,
      cluster: this.#cluster,
      freeze: (names, work) =>
        runtime.freezeWriters(
          { directories: names.map((name) => options.volumes.sourceOf(name)), maxPauseMs: 2 * longLeaseMs },
          work,
        ),
      managers: () => {
        const { managers, nodeId } = this.#swarm.status();
        return managers.flatMap((each) => (each.nodeId === nodeId ? [] : each.address));
      },
      reportDisk: (hasFailed) => this.#gateway.setAway(hasFailed),
      log,
    });
    this.#links = new LinkCheck({
      links: () => network.peerLinks(),
      managers: () => this.#swarm.status().managers,
      enginePort: config.enginePort,
      portsPath: options.portsPath,
    });
    this.#cluster.suspectLinks = () => this.#links.suspect();
    this.#traffic = new TrafficCounter({
      publish: (report) => this.#cluster.session?.publishReport(trafficReportKind, report),
      observer: config.metricsAddress === undefined ? undefined : this.#gatewayMetrics,
      nowMs: () => performance.now(),
      log,
    });
    const gateway = new Gateway({ ...options, folder: options.gatewayFolder, traffic: this.#traffic });
    this.#gateway = sharedBy(faults, gateway);
    this.#selfTest = new SelfTest(options);
    const privateRoutes: Route[] = [
      shutdownRoute((how) => (how.stopContainers ? this.#end(how) : this.stop())),
      wakeRoute(this.#cluster),
    ];
    this.#frontDoor = createFrontDoor({
      config,
      routes: [...this.#engine.routes, ...privateRoutes],
      timing: (routes) => this.#metrics.timing(routes),
      peerRoutes: [
        ...this.#engine.peerRoutes,
        channelRoute({
          runtime,
          cluster: this.#cluster,
          commands: this.#commands,
          linkLocalGateway: config.network.linkLocalGateway,
        }),
        leaderRoute((address, history) => this.#cluster.session?.leaderIs(address, history)),
        relayRoute(() => this.#swarm.status().managers),
      ],
      local: this.#engine.local,
      swarm: {
        init: (request) => this.#swarm.init(request),
        join: (request) => this.#swarm.join(request),
        leave: (force) => this.#swarm.leave(force),
      },
      status: () => this.#swarm.status(),
      managers: () => ({
        roster: this.#swarm.member?.roster ?? { managerIds: [], demotedAtMs: {} },
        isUpToDate: this.#cluster.session?.connected === true,
      }),
      links: this.#links,
      containerHealth: new ContainerHealth(runtime, () => options.nowMs(), config.network.linkLocalGateway),
      portConflicts: () => network.portConflicts(),
      managerCrashes: () => options.manager.crashCount,
      probeStart: () => options.runtime.probeStart(),
      reportStackDeploy: (report) => this.#cluster.session?.publishReport(stackDeployReportKind, report),
      counts: () => this.#engine.counts(),
      warnings: () => {
        const { role } = this.#swarm.status();
        const closed = network.firewallWarnings([
          ...(role === 'manager' ? [config.clusterPort] : []),
          config.enginePort,
        ]);
        return [
          ...closed,
          ...(this.#cluster.session?.warnings ?? []),
          ...runDirectoryWarnings(config.runDir),
          ...network.subnetWarnings(),
          ...network.links.traffic().warnings,
          ...this.#links.warnings(),
        ];
      },
      encrypted: () => network.links.traffic().what,
      pluginsFor: (capability) => this.#engine.plugins.namesFor(capability),
      networkRoutes: (forward) => [
        ...selfTestRoutes(this.#selfTest, forward),
        ...attachmentRoutes({
          containers: this.#engine.networks.containers,
          predefined: predefinedNetworkIds(config),
          findContainer: (reference) => existingContainer(runtime, reference),
          notify: (notice) => this.#events.notice(notice),
        }),
        ...networkRoutes({
          config,
          startedAtMs: options.nowMs(),
          forward,
          runtime,
          network,
          networks: this.#engine.networks.list,
          configs: this.#engine.networks.configs,
          maker: this.#engine.networks.maker,
          containers: this.#engine.networks.containers,
          cluster: this.#cluster,
          plugins: options.plugins,
          nowMs: () => options.nowMs(),
        }),
      ],
      telemetry,
      nowMs: () => options.nowMs(),
      log: (error, what) => log('error', what, { error }),
      faults,
    });
    this.#swarm = new Swarm({
      config,
      manager,
      managerApi: new ManagerApi(config.managerSocket),
      member: (state, how) => this.#member(state, how),
      interfaces: ownInterfaces,
      hasAddress,
      machineAddress: (before) => (config.followsMachine ? routedAddress(before) : config.address),
      findAddressPool: () => network.findAddressPool(),
      useAddress: (address, advertised) => network.useAddress(address, advertised),
      hasWireGuard: () => network.links.publicKey !== undefined,
      closeEnginePort: () => this.#frontDoor.closeEnginePort(),
      handOverVolumes: (force) => this.#handOverVolumes(force),
      leavingVolumes: () => this.#leases.leavingVolumes,
      clearWorkload: () =>
        clearWorkload({
          gateway: this.#gateway,
          runtime,
          network,
          containers: this.#engine.networks.containers,
          plugins: this.#engine.servicePlugins,
          log,
        }).then(() => this.#leases.clear()),
      log,
      faults,
    });
    this.#metricsServer = this.#createMetricsServer();
  }

  #createMetricsServer(): MetricsServer | undefined {
    const { config, runtime, log, faults } = this.#options;
    if (config.metricsAddress === undefined) return undefined;
    runtime.watch((event) => this.#metrics.count(event));
    const render = (): Promise<Buffer> =>
      renderMetrics({
        ...this.#options,
        engine: this.#metrics,
        gateway: this.#gatewayMetrics,
        stateDir: config.stateDir,
        hostname: config.nodeName,
        version: engineVersion,
        status: () => this.#swarm.status(),
        counts: () => this.#engine.counts(),
        faults: () => this.#options.faults.counts,
        clusterCounts: () => this.#clusterCounts(),
      });
    return new MetricsServer({ address: config.metricsAddress, render, log, faults });
  }

  async #clusterCounts(): Promise<SwarmCounts | undefined> {
    if (this.#swarm.status().role !== 'manager') return undefined;
    const call = { method: 'GET', path: '/_enxame/counts?gauges=1', waitMs: countsWaitMs } as const;
    try {
      const { status, body } = await callManager(this.#options.config.managerSocket, call);
      return status === 200 ? (body as SwarmCounts) : undefined;
    } catch {
      // The node's own metrics are still served while its manager is down.
      return undefined;
    }
  }

  /**
   * Call it after the runtime has started. Resolves when the node's API is serving. The node connects to its cluster
   * afterwards.
   */
  async start(): Promise<void> {
    const { config, network, images, volumes, telemetry, log } = this.#options;
    this.#leases.start();
    this.#engine.startNetworks();
    await Promise.all([images.start(), volumes.start(), telemetry.start(), network.start()]);
    await this.#engine.plugins.start();
    this.#events.start();
    this.#engine.start();
    this.#gateway.start();
    this.#swarm.start();
    // Without a cluster, no leader sends a network program, but containers still need the node's own network.
    if (this.#swarm.status().state === 'inactive')
      await Promise.all([network.apply(idleProgram()), this.#gateway.apply(undefined)]);
    await this.#commands.endLeftovers();
    await this.#frontDoor.start();
    void this.#selfTest.removeLeftovers();
    this.#metricsServer?.start();
    this.#links.start();
    watchDevices(() => this.#swarm.rejoin());
    log('info', 'agent started', { socket: config.apiSocket });
  }

  /** Applies a reloaded configuration. */
  follow(next: NodeConfig): void {
    const { config, log } = this.#options;
    const changed = followChanges(config, next);
    log('info', 'configuration reloaded', { changed });
    // Reconnect, because labels and generic resources are read for the leader only when the node connects.
    if (changed.includes('labels') || changed.includes('genericResources')) this.#swarm.rejoin();
    if (changed.includes('runtimes')) nameRuntimes(config.runtimes);
    nameDeviceDirectories(config.deviceDirectories);
    this.#events.notice({
      type: 'daemon',
      action: 'reload',
      id: engineIdOf(config.stateDir),
      attributes: { name: config.nodeName },
    });
  }

  /**
   * Stops the agent and the manager. Containers and HAProxy keep running, and the kernel keeps balancing traffic.
   * `onStopping` is called after the wait for longer leases, which has its own limit.
   */
  async stop(onStopping?: () => void): Promise<void> {
    // Extend the leases before anything stops, because this node's manager may be the leader or needed for the quorum.
    if (this.#ending === undefined)
      await this.#leases
        .beforeRestart()
        .catch((error: unknown) => this.#options.log('error', 'extending the leases failed', { error }));
    onStopping?.();
    await this.#end({ stopContainers: false });
  }

  /**
   * Called when the machine shuts down. Drains the node and stops every container while the network and the disks are
   * still available.
   */
  async shutDownWithMachine(reason: MachineStop): Promise<void> {
    const { runtime, log } = this.#options;
    log('info', 'the machine is shutting down; stopping all containers', { reason });
    this.#leases.announceStop(reason);
    const heard = this.#engine.standbys.beforeShutdown();
    await this.#leases.untilOffered();
    const { member } = this.#swarm;
    // Stop the containers without waiting for the load balancer. A cloud may cut the power soon, and their data matters
    // more.
    const announced = this.#gateway.announceShutdown();
    const unmounted = stopPlainUsersOf(this.#leases.leavingVolumes, runtime, log);
    await member?.connection
      ?.evacuate(reason)
      .catch((error: unknown) => log('error', 'cannot drain this node', { error }));
    await unmounted;
    await this.#stopContainers(Infinity);
    await this.#leases.untilHandedOver();
    await Promise.all([announced, heard]);
    // Tell the leader, so that it marks the node down at once instead of waiting for missed heartbeats.
    await member?.leave();
    await this.#end({ stopContainers: true });
  }

  async #handOverVolumes(force: boolean): Promise<void> {
    const { member } = this.#swarm;
    const { runtime, log } = this.#options;
    if (member === undefined) return;
    await handOverBeforeLeaving(
      {
        leases: this.#leases,
        hasLeader: () => this.#cluster.session?.connected === true,
        setLeaving: (isLeaving) => member.connection?.setLeaving(isLeaving),
        stopPlainUsersOf: async (volumes) =>
          (await stopPlainUsersOf(volumes, runtime, log)).map(({ config }) => config.name),
        sleep,
      },
      force,
    );
  }

  async #stopContainers(graceMsMax: number | undefined): Promise<void> {
    const { config, runtime, log, nowMs } = this.#options;
    const stopped = await stopAllContainers(runtime, log, graceMsMax);
    new TaskRecords({ stateDir: config.stateDir, log }).markShutDown(stopped, nowMs());
  }

  #member(state: SwarmState, how: { joinWaitMsMax?: number }): ClusterMember {
    const { config, fraction } = this.#options;
    const own = { nodeId: '', address: joinHostPort(state.address, state.clusterPort) };
    return new ClusterMember({
      ...this.#options,
      ...how,
      config: memberConfig(config, state),
      managers: new KnownManagers(
        state.managers.length > 0 ? state.managers : [own],
        fraction(),
        state.roster,
      ),
      followed: new FollowedCluster({
        restoredAtMs: state.restoredAtMs ?? 0,
        keep: (restoredAtMs) => this.#swarm.follow(restoredAtMs),
      }),
      cluster: this.#cluster,
      events: this.#events,
      traffic: this.#traffic,
      leases: this.#leases,
      gateway: this.#gateway,
      containers: this.#engine.containers,
      servicePlugins: this.#engine.servicePlugins,
      attachments: this.#engine.networks.ofCluster,
      useIdentity: (identity) => {
        this.#cluster.identity = identity;
        return this.#frontDoor.useIdentity(identity);
      },
      expired: () => this.#swarm.rejoin(),
      keepManagers: (peers, roster) => {
        this.#frontDoor.closeFormerManagers();
        this.#swarm.keepManagers([...peers], roster);
      },
    });
  }

  /** Shuts down once. A second call waits for the first. */
  #end(how: { stopContainers: boolean }): Promise<void> {
    this.#ending ??= this.#endOnce(how);
    return this.#ending;
  }

  async #endOnce(how: { stopContainers: boolean }): Promise<void> {
    const { config, runtime, network, manager, telemetry, log, exit } = this.#options;
    log('info', 'stopping', how);
    this.#metricsServer?.stop();
    this.#links.stop();
    const attempt = async (what: string, action: () => Promise<unknown>): Promise<void> => {
      try {
        await action();
      } catch (error) {
        log('error', `${what} failed`, { error });
      }
    };
    this.#leases.stop();
    if (!how.stopContainers)
      await attempt("notifying the leader of the agent's restart", async () =>
        this.#cluster.session?.restarting(),
      );
    this.#swarm.stop();
    this.#events.stop();
    this.#engine.stop();
    if (how.stopContainers) await this.#gateway.apply(undefined);
    await attempt('stopping the gateway', () => this.#gateway.stop());
    await attempt('stopping the manager', () => manager.stop());
    if (how.stopContainers) {
      await attempt('stopping containers', () => this.#stopContainers(config.shutdownTimeoutMs));
      await attempt('stopping plugins', () => this.#engine.plugins.stopAll());
      await attempt("removing this node's container networking", () => network.destroy());
      await attempt('stopping the container launcher', () => runtime.shutDown());
    } else {
      await attempt('closing the network', () => network.close());
      await attempt('closing the container runtime', () => runtime.close());
    }
    await attempt('closing telemetry', () => telemetry.close());
    // Let the shutdown request get its response before the process exits.
    setImmediate(() => {
      this.#frontDoor.close().then(
        () => exit(0),
        () => exit(1),
      );
    });
  }
}
