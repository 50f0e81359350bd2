/** Collects the facts about a cluster from a manager's API. The caller supplies the connection. */
import type { DockerNode } from '#libs/api-client';
import {
  clusterHealth,
  isCommandRun,
  isPublicAddress,
  ownerStackOf,
  type ClusterHealth,
  type GatheredHealth,
  type PortConfig,
  type ServiceHealth,
} from '#libs/model';
import { blockedPaths } from './blocked-paths.js';
import type {
  BlockedPath,
  ClusterFacts,
  NodeFacts,
  Observations,
  Routes,
  ServiceFacts,
  VolumeHomes,
  VolumeLocations,
} from './facts.js';
import { hasNoOwnCheck } from './findings/local-node.js';
import { fromObservation, observationsPath } from './observations.js';

/** Answered by the leader, which is the manager that writes to Redis. */
const statsPath = '/enxame/v1/stats?of=nodes&limit=1';
const nodeCertificateLifeMs = 90 * 24 * 3_600_000;

export interface Info {
  Name: string;
  SystemTime: string;
  Warnings: string[] | null;
  Swarm: {
    LocalNodeState: 'inactive' | 'pending' | 'active' | 'error' | 'locked';
    ControlAvailable: boolean;
    Error: string;
    RemoteManagers: { Addr: string }[] | null;
    Cluster?: { Spec: { CAConfig?: { NodeCertExpiry?: number } } };
  };
}

interface ShownService {
  Spec: {
    TaskTemplate?: { RestartPolicy?: { Condition?: string } };
    Name: string;
    Mode?: object;
    EndpointSpec?: { Ports?: PortConfig[] };
    Labels?: Record<string, string>;
  };
  ServiceStatus: { RunningTasks: number; DesiredTasks: number };
  UpdateStatus?: { State: string; Message?: string };
}

/** Sends GET to a node. Undefined if it cannot answer now, and null if the caller skips the path. */
export type Ask = <T>(path: string) => Promise<T | undefined | null>;

/** Paths that `clusterIn` asks for. */
export const clusterPaths = ['/info', `${clusterHealth}?check=1`, '/nodes', '/services?status=true'] as const;

/**
 * Reads the cluster's facts from a manager, and tests all paths between the nodes now. Returns undefined if no manager
 * responds.
 */
export async function clusterIn(ask: Ask): Promise<ClusterFacts | undefined> {
  const [info, health] = [await ask<Info>(clusterPaths[0]), await ask<ClusterHealth>(clusterPaths[1])];
  // Drop the warnings. A new version may warn of more, which an upgrade would take for new problems.
  for (const node of health?.nodes ?? []) delete node.health?.warnings;
  if (!info || !health) return undefined;
  const askSome: Ask = async (path) => (clusterPaths.some((each) => each === path) ? ask(path) : null);
  return readCluster(askSome, info, health, true);
}

/** `isCheck`: the paths between nodes were tested for `gathered`. */
export async function readCluster(
  ask: Ask,
  info: Info,
  gathered: ClusterHealth,
  isCheck: boolean,
): Promise<ClusterFacts> {
  const { Error: leaderFault, Cluster } = info.Swarm;
  const hasLeader = leaderFault === '';
  const nodes = hasLeader ? ((await ask<DockerNode[]>('/nodes')) ?? undefined) : undefined;
  const unread: string[] = [];
  async function list<T>(what: string, path: string): Promise<T | undefined> {
    const answer = nodes === undefined ? null : await ask<T>(path);
    if (answer === undefined) unread.push(what);
    return answer ?? undefined;
  }
  const services = await list<ShownService[]>('services', '/services?status=true');
  const volumes = await list<VolumeLocations>('locations of volumes', '/enxame/v1/volume-locations');
  const homes = await list<VolumeHomes>('homes of volumes', '/enxame/v1/volume-homes');
  const routes = await list<Routes>('routes', '/enxame/v1/routes?failing=true');
  const stats = await list<{ redisProblem?: string }>('stats', statsPath);
  const observations = await list<Observations>('failing requests and crashes', observationsPath);
  let blocked = blockedAmong(nodes, gathered);
  // Test blocked paths again. Nodes test their links only periodically, so a closed port may have been opened since.
  if (blocked.length > 0 && !isCheck)
    blocked = blockedAmong(nodes, (await ask<ClusterHealth>(`${clusterHealth}?check=1`)) ?? gathered);
  const byName = new Map(gathered.services?.map((service) => [service.name, service]));
  return {
    ...machineFacts(nodes, gathered, Cluster?.Spec),
    nowMs: Date.parse(info.SystemTime),
    services: (services ?? []).map((service) => serviceFacts(service, byName.get(service.Spec.Name))),
    ...(nodes === undefined ? { leaderFault: leaderFault || 'the last known leader is not responding' } : {}),
    ...(unread.length > 0 && { unread }),
    ...(volumes && { volumeLocations: volumes.locations }),
    ...(homes && { volumeHomes: homes.homes }),
    ...(routes && { routes }),
    ...(observations && { observed: observations.findings.map(fromObservation) }),
    ...(stats?.redisProblem === undefined ? {} : { redisProblem: stats.redisProblem }),
    blocked,
    warnings: (info.Warnings ?? []).filter(hasNoOwnCheck),
  };
}

/** The facts that are not about services. `nodes` is undefined without a leader. */
export function machineFacts(
  nodes: readonly DockerNode[] | undefined,
  gathered: ClusterHealth,
  spec: { CAConfig?: { NodeCertExpiry?: number } } | undefined,
): Omit<ClusterFacts, 'nowMs' | 'services'> {
  const { backup, targetBackup, rootEndsAtMs, encryption = 'off' } = gathered;
  return {
    kind: 'cluster',
    nodes: (nodes === undefined
      ? gathered.nodes.map(withoutLeader)
      : allNodeFacts(nodes, gathered.nodes)
    ).sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true })),
    certificateLifeMs: (spec?.CAConfig?.NodeCertExpiry ?? 0) / 1e6 || nodeCertificateLifeMs,
    rootEndsAtMs,
    ...(backup === undefined ? {} : { backup }),
    ...(targetBackup && { targetBackup }),
    blocked: blockedAmong(nodes, gathered),
    encryption,
    warnings: [],
  };
}

function blockedAmong(nodes: readonly DockerNode[] | undefined, health: ClusterHealth): BlockedPath[] {
  const isUp = new Set(nodes?.flatMap(({ ID, Status }) => (Status.State === 'ready' ? [ID] : [])));
  return blockedPaths(health.nodes.filter(({ id }) => nodes === undefined || isUp.has(id)));
}

function allNodeFacts(nodes: readonly DockerNode[], gathered: readonly GatheredHealth[]): NodeFacts[] {
  const byId = new Map(gathered.map((node) => [node.id as string, node]));
  const counts = new Map<string, number>();
  for (const { Description } of nodes)
    counts.set(Description.Hostname, (counts.get(Description.Hostname) ?? 0) + 1);
  return nodes.map((node) => ({
    ...nodeFacts(node, byId.get(node.ID)),
    ...(counts.get(node.Description.Hostname) !== 1 && { id: node.ID }),
  }));
}

function nodeFacts(node: DockerNode, gathered: GatheredHealth | undefined): NodeFacts {
  const { Spec, Description, Status, ManagerStatus } = node;
  return {
    name: Description.Hostname,
    address: Status.Addr,
    role: ManagerStatus === undefined ? 'worker' : ManagerStatus.Leader ? 'leader' : 'manager',
    state: Status.State,
    ...(Status.Message === undefined ? {} : { message: Status.Message }),
    availability: Spec.Availability,
    version: productVersionIn(Description.Engine.EngineVersion),
    ...(ManagerStatus === undefined ? {} : { isReachable: ManagerStatus.Reachability !== 'unreachable' }),
    ...(Status.State !== 'ready' && { updatedAtMs: Date.parse(node.UpdatedAt) }),
    ...linkFacts(gathered),
    ...(gathered?.isRebooting && { isRebooting: true }),
    ...(gathered?.awaitedJobs && { awaitedJobs: gathered.awaitedJobs }),
    ...(gathered?.health === undefined ? {} : { health: gathered.health }),
  };
}

function linkFacts(
  node: GatheredHealth | undefined,
): Pick<NodeFacts, 'isPublic' | 'lacksWireGuard' | 'silence'> {
  return {
    ...(isPublicAddress(node?.overlayAddress ?? '') ? { isPublic: true } : {}),
    ...(node?.hasWireGuard === false ? { lacksWireGuard: true } : {}),
    ...(node?.silence === undefined ? {} : { silence: node.silence }),
  };
}

/** Returns a node's facts for when the cluster has no leader. */
function withoutLeader(node: GatheredHealth): NodeFacts {
  const { hostname, address, isManager, health } = node;
  return {
    name: hostname,
    address,
    role: isManager ? 'manager' : 'worker',
    state: health === undefined ? 'unreachable' : 'reachable',
    availability: 'active',
    version: '-',
    ...linkFacts(node),
    ...(health === undefined ? {} : { health }),
  };
}

/**
 * An engine version such as `29.0.0+enxame.1.2.3` is the compatible Docker version followed by Enxame's own version.
 */
export function productVersionIn(engineVersion: string): string {
  return engineVersion.split('+enxame.')[1] ?? engineVersion;
}

export function serviceFacts(
  { Spec, ServiceStatus, UpdateStatus }: ShownService,
  health: ServiceHealth | undefined,
): ServiceFacts {
  const { Mode: mode = {} } = Spec;
  const stack = ownerStackOf(Spec.Labels);
  return {
    name: Spec.Name,
    ...(stack && { stack }),
    ...('ReplicatedJob' in mode || 'GlobalJob' in mode || health?.isScheduled ? { isJob: true } : {}),
    ...(isCommandRun(Spec) && { isCommandRun: true }),
    ...(Spec.EndpointSpec?.Ports && { ports: Spec.EndpointSpec.Ports }),
    ...('Global' in mode ? { isGlobal: true } : {}),
    ...((Spec.TaskTemplate?.RestartPolicy?.Condition || 'any') !== 'any' && { mayRunOnce: true }),
    ...(health === undefined ? {} : { health }),
    running: ServiceStatus.RunningTasks,
    wanted: ServiceStatus.DesiredTasks,
    ...(UpdateStatus === undefined ? {} : { updateState: UpdateStatus.State }),
    ...(UpdateStatus?.Message ? { updateMessage: UpdateStatus.Message } : {}),
  };
}
