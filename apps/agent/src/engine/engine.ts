/**
 * The node-local part of the Docker API: containers, images and volumes. It provides HTTP routes, and methods for the
 * rest of the agent.
 */
import { join } from 'node:path';
import type { Route } from '#libs/docker-api';
import type { ImageStore, ImageUse } from '#libs/images';
import type { LeaseTerms } from '#libs/leases';
import type { Log } from '#libs/log';
import {
  defaultBuildCacheLimits,
  type ContainerId,
  type FaultDomains,
  type ImageId,
  type NodeConfig,
} from '#libs/model';
import type { NodeNetwork } from '#libs/network';
import {
  BuildCgroup,
  joinBackupCgroup,
  type ContainerConfig,
  type ContainerRuntime,
  type NodePlugins,
  type VolumeStore,
} from '#libs/runtime';
import type { DatagramRelay } from '../log-drivers/datagram-relay.js';
import { LogForwarder } from '../log-drivers/log-forwarder.js';
import { LogHistory } from '../log-history/log-history.js';
import { logSearchRoute } from '../log-history/search-route.js';
import type { ClusterAccess } from '../node/cluster-access.js';
import type { NodeCounts } from '../node/node-status.js';
import { Drills } from '../tasks/drills.js';
import {
  buildRoutes,
  CacheFolders,
  CacheLimits,
  newStepContainer,
  removeInterruptedSteps,
} from './build/index.js';
import { buildkitRoutes } from './buildkit/index.js';
import { createContainerEngine, type ContainerEngine } from './containers/index.js';
import type { EnginePlaces } from './containers/request/docker-paths.js';
import type { NodeDefaults } from './containers/request/node-defaults.js';
import type { Notify } from './events/notices.js';
import type { LocalContainers } from './front-door/cluster-forward.js';
import { bytesOverThreshold, defaultThreshold, ImageCleanup, usedPercentOf } from './images/image-cleanup.js';
import { distributionRoutes, imageRoutes, loginRoute } from './images/index.js';
import { OldBuilds } from './images/old-builds.js';
import { ClusterNetworks } from './networks/cluster-networks.js';
import { ContainerNetworks } from './networks/container-networks.js';
import { LocalNetworks } from './networks/local-networks.js';
import { NetworkConfigs } from './networks/network-configs.js';
import { watchNetworkUse, type PredefinedIds } from './networks/network-events.js';
import { NetworkMaker } from './networks/network-maker.js';
import { pluginRoutes, Plugins, ServicePlugins } from './plugins/index.js';
import { mountCheck } from './standbys/mount-check.js';
import { startCheck } from './standbys/node-faults.js';
import { replicaRoutes } from './standbys/replica-routes.js';
import { standbyRoutes } from './standbys/standby-routes.js';
import { StandbySource } from './standbys/standby-source.js';
import { StandbyStore } from './standbys/standby-store.js';
import { dfRoute } from './usage/df-route.js';
import { backupRoutes } from './volume-backups/backup-routes.js';
import { singleBackupRoutes } from './volume-backups/single-backup-routes.js';
import { archiveRoutes } from './volumes/archive-routes.js';
import { cloneRoutes } from './volumes/clone-routes.js';
import { liveMoveRoutes } from './volumes/live-move-routes.js';
import { Snapshots } from './volumes/snapshots.js';
import { transferRoutes } from './volumes/transfer-routes.js';
import { undoRoutes } from './volumes/undo-routes.js';
import { removalRoute } from './volumes/volume-routes.js';
import { VolumeStaging } from './volumes/volume-staging.js';
import { RunningBuilds } from './build/running-builds.js';
import { previewRemovalRoute } from './preview-removal.js';

export interface EngineOptions extends EnginePlaces {
  node: NodeDefaults &
    Pick<NodeConfig, 'buildCache' | 'cgroupParent' | 'network' | 'stateDir' | 'imageCleanupThreshold'>;
  runtime: ContainerRuntime;
  plugins: NodePlugins;
  images: ImageStore;
  volumes: VolumeStore;
  network: NodeNetwork;
  predefined: PredefinedIds;
  datagrams: DatagramRelay;
  /** The directory of the node's network state. */
  networkDir: string;
  cluster: ClusterAccess;
  adoptLease?(lease: LeaseTerms): Promise<boolean>;
  notify: Notify;
  /** Called at the end of each build. */
  built(hasFailed: boolean): void;
  nowMs(): number;
  log: Log;
  faults: FaultDomains;
}

export interface Engine {
  routes: Route[];
  /** Additional routes that only other nodes can call. */
  peerRoutes: Route[];
  local: LocalContainers;
  counts(): NodeCounts;
  /** Containers of the tasks that the cluster runs here. */
  containers: Pick<ContainerEngine, 'check' | 'create' | 'remove'>;
  networks: {
    list: LocalNetworks;
    configs: NetworkConfigs;
    maker: NetworkMaker;
    containers: ContainerNetworks;
    ofCluster: ClusterNetworks;
  };
  /**
   * Call it after the runtime has started, but before the image store and the node's network start, so that the first
   * network program includes the containers' ports and names.
   */
  startNetworks(): void;
  plugins: Pick<Plugins, 'start' | 'stopAll' | 'namesFor'>;
  servicePlugins: ServicePlugins;
  snapshots: Pick<Snapshots, 'withSnapshot' | 'withView'>;
  drills: Pick<Drills, 'run'>;
  standbys: Pick<StandbyStore, 'beforeShutdown'>;
  /** To be called once the runtime has started and before the routes are served. */
  start(): void;
  stop(): void;
}

export function createEngine(options: EngineOptions): Engine {
  const { runtime, plugins, images, volumes, log } = options;
  const nowMs = (): number => options.nowMs();
  const networks = new LocalNetworks(options.networkDir);
  const configs = new NetworkConfigs(options.networkDir);
  const logWarning = (error: unknown, what: string): void => log('warn', what, { error });
  const clusterNetworks = new ClusterNetworks({
    runtime,
    network: options.network,
    cluster: options.cluster,
    inTurn: (id, change) => containerNetworks.inTurn(id, change),
    log: logWarning,
  });
  const maker = new NetworkMaker({
    network: options.network,
    networks,
    configs,
    driverOptions: options.node.network.own?.driverOptions,
    runtime,
    plugins,
    apply: () => containerNetworks.apply(),
    notify: (notice) => options.notify(notice),
    nowMs,
    log: logWarning,
  });
  const containerNetworks: ContainerNetworks = new ContainerNetworks({
    predefined: options.predefined,
    hasNoBridge: options.node.network.own?.hasNoBridge === true,
    runtime,
    network: options.network,
    networks,
    plugins,
    cluster: clusterNetworks,
    maker,
    log: logWarning,
  });
  const logs = new LogForwarder(options);
  const standbys = new StandbyStore({ stateDir: options.stateDir, volumes, runtime });
  const containers = createContainerEngine({
    standbys,
    logSent: (id) => logs.sent(id),
    runtime,
    images,
    volumes,
    plugins,
    networks: containerNetworks,
    cluster: options.cluster,
    stateDir: options.stateDir,
    node: options.node,
    ...(options.api === undefined ? {} : { api: options.api }),
    notify: (notice) => options.notify(notice),
    nowMs,
    log: (error, what) => log('error', what, { error }),
  });
  const isLoggedBy = (name: string, config: ContainerConfig): boolean => {
    const driver = logDriverOf(config);
    return driver !== '' && plugins.managed.nameOf(driver) === name;
  };
  const managed = new Plugins({
    runtime,
    found: plugins.managed,
    images,
    stateDir: options.stateDir,
    isUsed: (name) =>
      volumes.list().some(({ driver }) => driver === name) ||
      networks.list().some(({ plugin }) => plugin?.driver === name || plugin?.pool?.driver === name) ||
      runtime.list().some(({ phase, config }) => phase === 'running' && isLoggedBy(name, config)),
    notify: (notice) => options.notify(notice),
    nowMs,
    log: logWarning,
  });
  const snapshots = new Snapshots({ runtime, volumes, nowMs, log });
  const drills = new Drills({ runtime, volumes, images, containers, cluster: options.cluster, log });
  const stopEvents: (() => void)[] = [];
  const caches = new CacheFolders(join(options.stateDir, 'build-cache'));
  const inUse = (id: ImageId): ImageUse | undefined => {
    const users = runtime
      .list()
      .map((state) => ({ ...state, references: referencesTo(id, state.config) }))
      .filter(({ references }) => references.length > 0);
    const user = users.find(({ phase }) => phase === 'running') ?? users[0];
    if (user === undefined) return undefined;
    const references = users.flatMap((each) => each.references);
    return { container: user.config.id, running: user.phase === 'running', references };
  };
  const cacheLimits = new CacheLimits({
    images,
    inUse,
    caches,
    cluster: options.cluster,
    limits: options.node.buildCache ?? defaultBuildCacheLimits,
    nowMs,
    log: logWarning,
  });
  const threshold = options.node.imageCleanupThreshold ?? defaultThreshold;
  const history = new LogHistory({
    root: join(options.stateDir, 'log-history'),
    runtime,
    // Cap the threshold at 95 %, so that old logs are removed even on a node where image cleanup is off.
    bytesToFree: () => bytesOverThreshold(options.stateDir, Math.min(threshold, 95)),
    nowMs,
    log,
  });
  const oldBuilds = new OldBuilds({
    images,
    inUse,
    cluster: options.cluster,
    removed: () => cacheLimits.start(),
    nowMs: () => performance.now(),
    log,
  });
  const imageCleanup = new ImageCleanup({
    images,
    inUse,
    cluster: options.cluster,
    threshold,
    removeOldBuilds: (disk) => oldBuilds.remove(disk),
    trimLogs: () => history.compressAndTrim(),
    usedPercent: () => usedPercentOf(options.node.stateDir),
    log,
  });
  const building = {
    images,
    runtime,
    cgroup: new BuildCgroup(options.node.cgroupParent),
    createContainer: (body: unknown, how: { withoutVolumes: boolean }) =>
      containers.create(body, { ...how, ...newStepContainer(), isBuildStep: true }),
    removeContainer: (id: ContainerId) => containers.remove(id),
    inUse,
    cluster: options.cluster,
    caches,
    faults: options.faults,
    hostGateway: () => options.network.nameservers()[0] ?? '',
    building: () => cacheLimits.building(),
    built: (hasFailed: boolean) => {
      cacheLimits.built();
      options.built(hasFailed);
    },
    nowMs,
  };
  const staging = new VolumeStaging(volumes);
  const standbySource = new StandbySource({ volumes, runtime });
  const buildkit = buildkitRoutes(building);
  const builds = new RunningBuilds();
  return {
    routes: [
      ...containers.routes,
      loginRoute(images),
      dfRoute({ runtime, images, inUse, cluster: options.cluster, volumes, caches, nowMs }),
      ...imageRoutes({
        images,
        inUse,
        imagesOfContainers: () => runtime.list().map(({ config }) => config.image.id as ImageId),
        cluster: options.cluster,
        nowMs,
      }),
      ...buildRoutes(building, buildkit.build, builds),
      ...buildkit.routes,
      ...pluginRoutes(managed),
    ],
    peerRoutes: [
      logSearchRoute(history),
      ...distributionRoutes({ images, cluster: options.cluster }),
      ...liveMoveRoutes({ ...options, staging }),
      ...archiveRoutes({ ...options, staging, snapshots }),
      ...transferRoutes({ volumes, staging, runtime, log }),
      ...cloneRoutes({ volumes, staging, snapshots, nowMs }),
      ...replicaRoutes({ volumes, staging, runtime }),
      ...standbyRoutes({
        source: standbySource,
        store: standbys,
        adoptLease: async (lease) => (await options.adoptLease?.(lease)) === true,
        cluster: options.cluster,
        whyNotMounted: mountCheck(volumes),
        whyNothingStarts: startCheck(options.node.stateDir, () => runtime.probeStart()),
        network: options.network,
      }),
      ...singleBackupRoutes(),
      removalRoute({
        volumes,
        runtime,
        notify: (notice) => options.notify(notice),
        removeContainer: (id) => containers.remove(id),
      }),
      previewRemovalRoute({
        runtime,
        volumes,
        staging,
        images,
        builds,
        history,
        inUse,
        removeContainer: (id) => containers.remove(id),
      }),
      ...undoRoutes({ volumes, staging, runtime, log }),
      ...backupRoutes({
        lowerWeight: (pid) =>
          void joinBackupCgroup(options.node.cgroupParent, pid).catch((error: unknown) =>
            log('warn', 'cannot lower the CPU and I/O weight of a backup', { error }),
          ),
        volumes,
        staging,
        snapshots,
        drills,
        images,
        runtime,
        stateDir: options.stateDir,
        nowMs,
      }),
    ],
    local: containers.local,
    networks: { list: networks, configs, maker, containers: containerNetworks, ofCluster: clusterNetworks },
    plugins: managed,
    servicePlugins: new ServicePlugins(managed),
    snapshots,
    drills,
    startNetworks() {
      managed.load();
      networks.load(options.log);
      configs.load(options.log);
      containerNetworks.start();
      maker.start();
      clusterNetworks.start();
      // Docker emits network events before a container's `start` event and after its `die` event, so the order of
      // registration matters.
      stopEvents.push(watchNetworkUse('start', runtime, options.predefined, options.notify));
    },
    start() {
      stopEvents.push(watchNetworkUse('die', runtime, options.predefined, options.notify));
      logs.start();
      history.start();
      containers.start();
      snapshots.start();
      drills.start();
      void removeInterruptedSteps({ runtime, remove: building.removeContainer, log: logWarning });
      imageCleanup.start();
      cacheLimits.start();
    },
    standbys,
    stop() {
      managed.close();
      logs.stop();
      history.stop();
      void snapshots.stop();
      standbySource.stop();
      buildkit.close();
      cacheLimits.stop();
      imageCleanup.stop();
      maker.stop();
      containerNetworks.stop();
      clusterNetworks.stop();
      for (const stop of stopEvents.splice(0)) stop();
      containers.stop();
    },
    counts: () => {
      const all = runtime.list();
      const paused = all.filter((state) => state.paused).length;
      const running = all.filter(({ phase }) => phase === 'running').length - paused;
      return {
        containers: all.length,
        running,
        paused,
        stopped: all.length - running - paused,
        images: images.list().length,
      };
    },
    containers,
  };
}

function logDriverOf({ inspect }: ContainerConfig): string {
  const { LogConfig } = (inspect?.hostConfig ?? {}) as { LogConfig?: { Type?: string } | null };
  return LogConfig?.Type ?? '';
}

/** Returns the names by which a container refers to the image, for its root and for image mounts. */
function referencesTo(id: ImageId, { image, mounts }: ContainerConfig): string[] {
  return [
    ...(image.id === id ? [image.reference] : []),
    ...mounts.flatMap((mount) => (mount.type === 'image' && mount.imageId === id ? [mount.reference] : [])),
  ];
}
