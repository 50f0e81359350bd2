/**
 * The node-local part of the Docker API: containers, images and volumes. It provides HTTP routes, and methods for the
 * rest of the agent.
 */
import { join } from 'node:path';
import type { Route } from '#libs/docker-api';
import type { ImageStore, ImageUse } from '#libs/images';
import type { LeaseTerms } from '#libs/leases';
import type { Log } from '#libs/log';
import { defaultBuildCacheLimits, type FaultDomains, type ImageId, type NodeConfig } from '#libs/model';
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
import { logDriverOf } from './containers/request/log-attributes.js';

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
  const { runtime, plugins, images, volumes, nowMs, log } = options;
  const networks = new LocalNetworks(options.networkDir);
  const configs = new NetworkConfigs(options.networkDir);
  const logWarning = (error: unknown, what: string): void => log('warn', what, { error });
  const clusterNetworks = new ClusterNetworks({
    ...options,
    inTurn: (id, change) => containerNetworks.inTurn(id, change),
    log: logWarning,
  });
  const maker = new NetworkMaker({
    ...options,
    networks,
    configs,
    driverOptions: options.node.network.own?.driverOptions,
    apply: () => containerNetworks.apply(),
    log: logWarning,
  });
  const containerNetworks: ContainerNetworks = new ContainerNetworks({
    ...options,
    hasNoBridge: options.node.network.own?.hasNoBridge === true,
    networks,
    cluster: clusterNetworks,
    maker,
    log: logWarning,
  });
  const logs = new LogForwarder(options);
  const standbys = new StandbyStore(options);
  const containers = createContainerEngine({
    ...options,
    standbys,
    logSent: (id) => logs.sent(id),
    networks: containerNetworks,
    log: (error, what) => log('error', what, { error }),
  });
  const removeContainer = containers.remove;
  const isLoggedBy = (name: string, config: ContainerConfig): boolean => {
    const driver = logDriverOf(config);
    return driver !== '' && plugins.managed.nameOf(driver) === name;
  };
  const managed = new Plugins({
    ...options,
    found: plugins.managed,
    isUsed: (name) =>
      volumes.list().some(({ driver }) => driver === name) ||
      networks.list().some(({ plugin }) => plugin?.driver === name || plugin?.pool?.driver === name) ||
      runtime.list().some(({ phase, config }) => phase === 'running' && isLoggedBy(name, config)),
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
    ...options,
    inUse,
    caches,
    limits: options.node.buildCache ?? defaultBuildCacheLimits,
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
    ...options,
    inUse,
    removed: () => cacheLimits.start(),
    nowMs: () => performance.now(),
  });
  const imageCleanup = new ImageCleanup({
    ...options,
    inUse,
    threshold,
    removeOldBuilds: (disk) => oldBuilds.remove(disk),
    trimLogs: () => history.compressAndTrim(),
    usedPercent: () => usedPercentOf(options.node.stateDir),
  });
  const building = {
    ...options,
    cgroup: new BuildCgroup(options.node.cgroupParent),
    createContainer: (body: unknown, how: { withoutVolumes: boolean }) =>
      containers.create(body, { ...how, ...newStepContainer(), isBuildStep: true }),
    removeContainer,
    inUse,
    caches,
    hostGateway: () => options.network.nameservers()[0] ?? '',
    building: () => cacheLimits.building(),
    built: (hasFailed: boolean) => {
      cacheLimits.built();
      options.built(hasFailed);
    },
  };
  const staging = new VolumeStaging(volumes);
  const standbySource = new StandbySource({ volumes, runtime });
  const buildkit = buildkitRoutes(building);
  const builds = new RunningBuilds();
  return {
    routes: [
      ...containers.routes,
      loginRoute(images),
      dfRoute({ ...options, inUse, caches }),
      ...imageRoutes({
        ...options,
        inUse,
        imagesOfContainers: () => runtime.list().map(({ config }) => config.image.id as ImageId),
      }),
      ...buildRoutes(building, buildkit.build, builds),
      ...buildkit.routes,
      ...pluginRoutes(managed),
    ],
    peerRoutes: [
      logSearchRoute(history),
      ...distributionRoutes(options),
      ...liveMoveRoutes({ ...options, staging }),
      ...archiveRoutes({ ...options, staging, snapshots }),
      ...transferRoutes({ volumes, staging, runtime, log }),
      ...cloneRoutes({ volumes, staging, snapshots, nowMs }),
      ...replicaRoutes({ volumes, staging, runtime }),
      ...standbyRoutes({
        ...options,
        source: standbySource,
        store: standbys,
        adoptLease: async (lease) => (await options.adoptLease?.(lease)) === true,
        whyNotMounted: mountCheck(volumes),
        whyNothingStarts: startCheck(options.node.stateDir, () => runtime.probeStart()),
      }),
      ...singleBackupRoutes(),
      removalRoute({ ...options, removeContainer }),
      previewRemovalRoute({ ...options, staging, builds, history, inUse, removeContainer }),
      ...undoRoutes({ volumes, staging, runtime, log }),
      ...backupRoutes({
        ...options,
        lowerWeight: (pid) =>
          void joinBackupCgroup(options.node.cgroupParent, pid).catch((error: unknown) =>
            log('warn', 'cannot lower the CPU and I/O weight of a backup', { error }),
          ),
        staging,
        snapshots,
        drills,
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
      void removeInterruptedSteps({ runtime, remove: removeContainer, log: logWarning });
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

/** Returns the names by which a container refers to the image, for its root and for image mounts. */
function referencesTo(id: ImageId, { image, mounts }: ContainerConfig): string[] {
  return [
    ...(image.id === id ? [image.reference] : []),
    ...mounts.flatMap((mount) => (mount.type === 'image' && mount.imageId === id ? [mount.reference] : [])),
  ];
}
