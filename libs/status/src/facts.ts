/** The facts that `enxame status` evaluates. */
import type { Operations } from '#libs/api-client';
import type {
  BackupPlan,
  TargetBackupHealth,
  GatheredHealth,
  LinkFault,
  NodeHealth,
  PortConfig,
  ServiceHealth,
  TrafficEncryption,
} from '#libs/model';
import type { Identified } from './findings/finding.js';

export type VolumeHomes = Operations['listVolumeHomes']['response'];
export type VolumeLocations = Operations['listVolumeLocations']['response'];
export type Observations = Operations['getObservations']['response'];
export type Routes = Operations['listRoutes']['response'];

export interface ClusterFacts {
  kind: 'cluster';
  nowMs: number;
  nodes: NodeFacts[];
  services: ServiceFacts[];
  /** The lists that the manager failed to return, such as `services`. The absence of those facts proves nothing. */
  unread?: string[];
  /** Absent without a leader, or if the list was not read. */
  volumeLocations?: VolumeLocations['locations'];
  volumeHomes?: VolumeHomes['homes'];
  /** The routes that have errors. Absent in the same cases as `volumeLocations`. */
  routes?: Routes;
  /** Why the cluster cannot be changed now. While this is set, the nodes' states may be stale. */
  leaderFault?: string;
  certificateLifeMs: number;
  rootEndsAtMs: number;
  backup?: BackupPlan;
  targetBackup?: TargetBackupHealth;
  /** Why the leader's Redis is not storing events and stats. */
  redisProblem?: string;
  /** Findings that only the leader has, such as failing requests. Absent in the same cases as `volumeLocations`. */
  observed?: Identified[];
  blocked: BlockedPath[];
  /** The setting for encrypting traffic between nodes. */
  encryption: TrafficEncryption;
  /** Warnings of the node that was asked, as `docker info` shows them, except those that have their own check. */
  warnings: string[];
}

export interface NodeFacts {
  name: string;
  /** Set if another node has the same name, so that commands need the ID. */
  id?: string;
  isRebooting?: true;
  awaitedJobs?: string[];
  /** Set if the node is not ready. It has been in that state since this time or earlier. */
  updatedAtMs?: number;
  address: string;
  role: 'leader' | 'manager' | 'worker';
  /** Docker's words: ready, down, unknown, disconnected. Without a leader: reachable or unreachable. */
  state: string;
  message?: string;
  availability: string;
  version: string;
  /** For a manager: whether the other managers can reach it. */
  isReachable?: boolean;
  /** Other nodes reach this node at a public address. */
  isPublic?: true;
  /** The node's kernel has no WireGuard, so its links are not encrypted. */
  lacksWireGuard?: true;
  silence?: NonNullable<GatheredHealth['silence']>;
  /** Undefined if the node did not respond. */
  health?: NodeHealth & { clockAheadMs: number };
}

/** A path on which packets from one node do not reach another. */
export interface BlockedPath {
  from: string;
  into: { name: string; address: string };
  port: string;
  how: LinkFault['how'];
  packetBytes?: number;
}

export interface ServiceFacts {
  name: string;
  stack?: string;
  running: number;
  wanted: number;
  updateState?: string;
  updateMessage?: string;
  isJob?: true;
  isGlobal?: true;
  /** Its restart policy lets it end, as that of a migration does. */
  mayRunOnce?: true;
  ports?: PortConfig[];
  /** The temporary job of `enxame run`, whose user sees the result. */
  isCommandRun?: true;
  health?: ServiceHealth;
}

/**
 * A node's own view of itself, for a worker, a node that is in no cluster, or a node that is waiting for its cluster.
 */
export interface NodeAloneFacts {
  kind: 'node';
  nowMs: number;
  name: string;
  version: string;
  /** The SSH host through which the user reached it. Absent on the node itself. */
  sshHost?: string;
  /** Docker's LocalNodeState. */
  state: 'inactive' | 'pending' | 'active' | 'error' | 'locked';
  error?: string;
  /** host:port of the cluster's managers, as far as they are known. */
  managers: string[];
  health?: NodeHealth;
  warnings: string[];
}

/** No Enxame node responds on the socket, or the user may not access it. */
export interface NoNodeFacts {
  kind: 'none';
  socket: string;
  reason: 'silent' | 'forbidden' | 'other-engine';
  hasService: boolean;
  /** Sockets of local clusters that run here. */
  localClusters: string[];
}

export type Facts = ClusterFacts | NodeAloneFacts | NoNodeFacts;
