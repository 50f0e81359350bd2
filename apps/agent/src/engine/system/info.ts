/** Docker's `GET /info`: describes this node, and the cluster as this node's manager reports it. */
import { proxySettings, withoutCredentials } from '#libs/http';
import { insecureEntry, loopbackRanges } from '#libs/images';
import {
  drivers,
  parseGenericResources,
  shownGenericResources,
  warningEndings,
  type NodeConfig,
} from '#libs/model';
import {
  deviceDirectories,
  externalRuntimes,
  hasAppArmor,
  memoryControllerAdvice,
  readNodeDevices,
} from '#libs/runtime';
import { fileSystemOf, type Machine } from './machine.js';
import type { NodeCounts, NodeStatus } from '../../node/node-status.js';
import { dockerVersion } from '#libs/configuration';

/** The manager's answer at `/_enxame/info`. */
export interface ClusterInfo {
  nodes: number;
  managers: number;
  /** Docker's ClusterInfo, as in `GET /swarm` without the join tokens. */
  cluster: Record<string, unknown>;
  remoteManagers: { nodeId: string; address: string }[];
  /** Set if the figures may be stale because the cluster has no leader. */
  error?: string;
}

export interface NodeFacts {
  config: NodeConfig;
  status(): NodeStatus;
  counts(): NodeCounts;
  /** Warnings of `docker info`, a line each. */
  warnings(): string[];
  /** Describes which traffic with other nodes is encrypted. Undefined if none is. */
  encrypted(): string | undefined;

  /** Names of enabled plugins that the node runs, by capability. */
  pluginsFor(capability: string): string[];
  nowMs(): number;
}

export interface InfoSource extends NodeFacts {
  engineId: string;
  machine: Machine;
  cluster: ClusterInfo | undefined;
}

/** Starts with Docker's message. */
const noMemoryLimits = `WARNING: No memory limit support. Until you ${memoryControllerAdvice}, ${warningEndings.noMemoryLimits}`;

export function presentInfo(source: InfoSource): Record<string, unknown> {
  const { config, machine } = source;
  const counts = source.counts();
  const warnings = [...source.warnings(), ...(machine.hasMemoryController ? [] : [noMemoryLimits])];
  const encrypted = source.encrypted();
  const proxies = proxySettings(config.proxies, process.env);
  const security = (config.containerDefaults?.['SecurityOpt'] as string[] | undefined) ?? [];
  const { devices, faults } = readNodeDevices();
  const allWarnings = [...warnings, ...faults.map((fault) => `WARNING: ${fault}`)];
  return {
    ID: source.engineId,
    Containers: counts.containers,
    ContainersRunning: counts.running,
    ContainersPaused: counts.paused,
    ContainersStopped: counts.stopped,
    Images: counts.images,
    Driver: 'overlay2',
    DriverStatus: [
      ['Backing Filesystem', fileSystemOf(config.stateDir)],
      ['Supports d_type', 'true'],
      ['Using metacopy', 'false'],
      ['Native Overlay Diff', 'true'],
      ['userxattr', 'false'],
    ],
    Plugins: {
      Log: [...drivers.Log, ...source.pluginsFor('logdriver')],
      Network: [...drivers.Network, ...source.pluginsFor('networkdriver')],
      Volume: [...drivers.Volume, ...source.pluginsFor('volumedriver')],
      Authorization: null,
    },
    MemoryLimit: machine.hasMemoryController,
    SwapLimit: machine.hasMemoryController,
    CpuCfsPeriod: true,
    CpuCfsQuota: true,
    CPUShares: true,
    CPUSet: true,
    PidsLimit: true,
    IPv4Forwarding: true,
    OomKillDisable: machine.cgroupVersion === '1',
    KernelMemory: false,
    KernelMemoryTCP: false,
    BridgeNfIptables: false,
    BridgeNfIp6tables: false,
    Debug: config.logLevel === 'debug',
    NFd: -1,
    NGoroutines: -1,
    SystemTime: new Date(source.nowMs()).toISOString(),
    LoggingDriver: logDriverOf(config),
    CgroupDriver: 'cgroupfs',
    CgroupVersion: machine.cgroupVersion,
    NEventsListener: 0,
    KernelVersion: machine.kernelVersion,
    OperatingSystem: machine.operatingSystem,
    OSVersion: machine.operatingSystemVersion,
    OSType: 'linux',
    Architecture: machine.architecture,
    IndexServerAddress: 'https://index.docker.io/v1/',
    RegistryConfig: presentRegistries(config),
    NCPU: machine.cpus,
    MemTotal: machine.memoryBytes,
    GenericResources: config.genericResources
      ? shownGenericResources(parseGenericResources(config.genericResources) ?? {})
      : null,
    DockerRootDir: config.stateDir,
    HttpProxy: withoutCredentials(proxies.httpProxy),
    HttpsProxy: withoutCredentials(proxies.httpsProxy),
    NoProxy: proxies.noProxy,
    Name: config.nodeName,
    Labels: config.labels ?? [],
    ExperimentalBuild: false,
    ServerVersion: dockerVersion,
    Runtimes: {
      enxame: { path: 'enxame-launcher' },
      ...Object.fromEntries([...externalRuntimes()].map(([name, path]) => [name, { path }])),
    },
    DefaultRuntime: config.containerDefaults?.['Runtime'] ?? 'enxame',
    Swarm: presentSwarm(source),
    LiveRestoreEnabled: true,
    Isolation: '',
    InitBinary: '',
    ContainerdCommit: { ID: '' },
    RuncCommit: { ID: '' },
    InitCommit: { ID: '' },
    SecurityOptions: [
      ...(hasAppArmor() ? ['name=apparmor'] : []),
      `name=seccomp,profile=${seccompProfileOf(security)}`,
      ...(config.usernsRemap === undefined ? [] : ['name=userns']),
      ...(config.containerDefaults?.['CgroupnsMode'] === 'host' ? [] : ['name=cgroupns']),
      ...(security.includes('no-new-privileges') ? ['name=no-new-privileges'] : []),
      // Put the details in the name, because `docker info` prints no other field except `profile`.
      ...(encrypted === undefined ? [] : [`name=wireguard (${encrypted})`]),
    ],
    DefaultAddressPools: (config.network.own?.addressPools ?? []).map(({ base, size }) => ({
      Base: base,
      Size: size,
    })),
    CDISpecDirs: deviceDirectories(),
    DiscoveredDevices: [...devices.keys()].map((ID) => ({ Source: 'cdi', ID })),
    FirewallBackend: { Driver: 'nftables' },
    Warnings: allWarnings.length === 0 ? null : allWarnings,
  };
}

/** The configuration holds a profile's content rather than its path, so the profile is shown as `custom`. */
function seccompProfileOf(security: readonly string[]): string {
  const profile = security.find((option) => option.startsWith('seccomp='));
  if (profile === undefined) return 'builtin';
  return profile === 'seccomp=unconfined' ? 'unconfined' : 'custom';
}

function presentRegistries(config: NodeConfig): Record<string, unknown> {
  const entries = config.insecureRegistries.map(insecureEntry);
  const mirrors = (config.registryMirrors ?? []).map((url) => url.replace(/\/*$/, '/'));
  const hosts = entries.filter((entry) => !entry.includes('/'));
  return {
    InsecureRegistryCIDRs: [...loopbackRanges, ...entries.filter((entry) => entry.includes('/'))],
    IndexConfigs: {
      ...Object.fromEntries(
        hosts.map((Name) => [Name, { Name, Mirrors: [], Secure: false, Official: false }]),
      ),
      'docker.io': { Name: 'docker.io', Mirrors: mirrors, Secure: true, Official: true },
    },
    Mirrors: mirrors.length === 0 ? null : mirrors,
  };
}

function logDriverOf({ containerDefaults }: NodeConfig): unknown {
  return (containerDefaults?.['LogConfig'] as { Type?: string } | undefined)?.Type ?? 'json-file';
}

/** Docker's message, including its line breaks. */
const twoManagers = `WARNING: Running Swarm in a two-manager configuration. This configuration provides
         no fault tolerance, and poses a high risk to lose control over the cluster.
         Refer to https://docs.docker.com/engine/swarm/admin_guide/ to configure the
         Swarm for fault-tolerance.`;

function presentSwarm(source: InfoSource): Record<string, unknown> {
  const status = source.status();
  const { cluster } = source;
  const managers = cluster?.remoteManagers ?? status.managers;
  return {
    NodeID: status.nodeId ?? '',
    NodeAddr: status.address ?? '',
    LocalNodeState: status.state,
    ControlAvailable: status.state === 'active' && status.role === 'manager',
    Error: status.error ?? cluster?.error ?? '',
    RemoteManagers:
      managers.length === 0
        ? null
        : managers.map(({ nodeId, address }) => ({ NodeID: nodeId, Addr: address })),
    ...(cluster === undefined
      ? {}
      : {
          Nodes: cluster.nodes,
          Managers: cluster.managers,
          Cluster: cluster.cluster,
          ...(cluster.managers === 2 ? { Warnings: [twoManagers] } : {}),
        }),
  };
}
