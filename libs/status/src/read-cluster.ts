/** Collects the facts about a cluster from a manager's API. The caller supplies the connection. */
import type { DockerNode } from '#libs/api-client';
import {
  clusterHealth,
  isPublicAddress,
  warningEndings,
  type ClusterHealth,
  type GatheredHealth,
  type ServiceHealth,
} from '#libs/model';
import { blockedWays } from './blocked-ways.js';
import type {
  BlockedWay,
  ClusterFacts,
  NodeFacts,
  Routes,
  ServiceFacts,
  VolumeHomes,
  VolumeLocations,
} from './facts.js';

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
  Spec: { Name: string; Mode?: Record<string, unknown> };
  ServiceStatus: { RunningTasks: number; DesiredTasks: number };
  UpdateStatus?: { State: string; Message?: string };
}

/** Sends GET to a node. Undefined where it cannot answer now. */
export type Ask = <T>(path: string) => Promise<T | undefined>;

/** Paths that `clusterIn` asks for. */
export const clusterPaths = ['/info', `${clusterHealth}?check=1`, '/nodes', '/services?status=true'] as const;

/** The cluster as a manager sees it, with all ways between the nodes tried now. Undefined where no manager answers. */
export async function clusterIn(ask: Ask): Promise<ClusterFacts | undefined> {
  const [info, health] = [await ask<Info>(clusterPaths[0]), await ask<ClusterHealth>(clusterPaths[1])];
  return info === undefined || health === undefined ? undefined : readCluster(ask, info, health, true);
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
  const nodes = hasLeader ? await ask<DockerNode[]>('/nodes') : undefined;
  const services = hasLeader ? await ask<ShownService[]>('/services?status=true') : undefined;
  const volumes = hasLeader ? await ask<VolumeLocations>('/enxame/v1/volume-locations') : undefined;
  const homes = hasLeader ? await ask<VolumeHomes>('/enxame/v1/volume-homes') : undefined;
  const routes = hasLeader ? await ask<Routes>('/enxame/v1/routes?failing=true') : undefined;
  const stats = hasLeader ? await ask<{ redisProblem?: string }>(statsPath) : undefined;
  const isUp = new Set((nodes ?? []).flatMap(({ ID, Status }) => (Status.State === 'ready' ? [ID] : [])));
  const blockedIn = (health: ClusterHealth): BlockedWay[] =>
    blockedWays(health.nodes.filter(({ id }) => nodes === undefined || isUp.has(id)));
  let blocked = blockedIn(gathered);
  // Nodes try their ways now and then alone: what was closed may be open since.
  if (blocked.length > 0 && !isCheck)
    blocked = blockedIn((await ask<ClusterHealth>(`${clusterHealth}?check=1`)) ?? gathered);
  const { backup, rootEndsAtMs, encryption = 'off' } = gathered;
  const byId = new Map(gathered.nodes.map((node) => [node.id as string, node]));
  const byName = new Map(gathered.services?.map((service) => [service.name, service]));
  return {
    kind: 'cluster',
    nowMs: Date.parse(info.SystemTime),
    nodes: (
      nodes?.map((node) => nodeFacts(node, byId.get(node.ID))) ?? gathered.nodes.map(withoutLeader)
    ).sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true })),
    services: (services ?? []).map((service) => serviceFacts(service, byName.get(service.Spec.Name))),
    ...(nodes === undefined ? { leaderFault: leaderFault || 'the last known leader is not responding' } : {}),
    ...(volumes && { volumeLocations: volumes.locations }),
    ...(homes && { volumeHomes: homes.homes }),
    ...(routes && { routes }),
    certificateLifeMs: (Cluster?.Spec.CAConfig?.NodeCertExpiry ?? 0) / 1e6 || nodeCertificateLifeMs,
    rootEndsAtMs,
    ...(backup === undefined ? {} : { backup }),
    ...(stats?.redisProblem === undefined ? {} : { redisProblem: stats.redisProblem }),
    blocked,
    encryption,
    warnings: (info.Warnings ?? []).filter(
      // Warnings that `enxame status` already shows as findings of its own.
      (words) => !Object.values(warningEndings).some((ending) => words.endsWith(ending)),
    ),
  };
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
    ...linkFacts(gathered),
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

/** Facts about a node while no manager may answer for the cluster. */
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

/** `28.2.2+enxame.0.2.0` is the engine whose API this is, and the product. */
export function productVersionIn(engineVersion: string): string {
  return engineVersion.split('+enxame.')[1] ?? engineVersion;
}

function serviceFacts(
  { Spec, ServiceStatus, UpdateStatus }: ShownService,
  health: ServiceHealth | undefined,
): ServiceFacts {
  const { Mode: mode = {} } = Spec;
  return {
    name: Spec.Name,
    ...('ReplicatedJob' in mode || 'GlobalJob' in mode || health?.isScheduled ? { isJob: true } : {}),
    ...('Global' in mode ? { isGlobal: true } : {}),
    ...(health === undefined ? {} : { health }),
    running: ServiceStatus.RunningTasks,
    wanted: ServiceStatus.DesiredTasks,
    ...(UpdateStatus === undefined ? {} : { updateState: UpdateStatus.State }),
    ...(UpdateStatus?.Message ? { updateMessage: UpdateStatus.Message } : {}),
  };
}
