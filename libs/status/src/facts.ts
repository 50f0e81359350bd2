/** Facts that `enxame status` judges. */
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
  /** What the manager failed to list, such as `services`. The absence of those facts proves nothing. */
  unread?: string[];
  /** Absent if the manager runs an earlier version. */
  volumeLocations?: VolumeLocations['locations'];
  volumeHomes?: VolumeHomes['homes'];
  /** The routes that have errors. Absent if the manager runs an earlier version. */
  routes?: Routes;
  /** Why nothing can be changed now; the nodes' states are those of before. */
  leaderFault?: string;
  certificateLifeMs: number;
  rootEndsAtMs: number;
  backup?: BackupPlan;
  targetBackup?: TargetBackupHealth;
  /** Why the leader's Redis is not storing events and stats. */
  redisProblem?: string;
  /** What only the leader knows, such as failing requests. Absent if it runs an earlier version. */
  observed?: Identified[];
  blocked: BlockedWay[];
  /** Of traffic between the nodes. */
  encryption: TrafficEncryption;
  /** Warnings of the node that was asked, as `docker info` shows them. */
  warnings: string[];
}

export interface NodeFacts {
  name: string;
  /** Set if another node has the same name, so that commands need the ID. */
  id?: string;
  isRebooting?: true;
  /** Set if it is not ready, which has been so since this time or longer. */
  updatedAtMs?: number;
  address: string;
  role: 'leader' | 'manager' | 'worker';
  /** Docker's words: ready, down, unknown, disconnected. */
  state: string;
  message?: string;
  availability: string;
  version: string;
  /** Managers: the others reach it. */
  isReachable?: boolean;
  /** Other nodes send to a public address. */
  isPublic?: true;
  /** The node's kernel has no WireGuard, so its links are not encrypted. */
  lacksWireGuard?: true;
  silence?: NonNullable<GatheredHealth['silence']>;
  /** Absent: it did not answer. */
  health?: NodeHealth & { clockAheadMs: number };
}

/** Packets of one node do not get into another. */
export interface BlockedWay {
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
  ports?: PortConfig[];
  /** The temporary job of `enxame run`, whose user sees the result. */
  isCommandRun?: true;
  /** Absent if the manager runs an earlier version. */
  health?: ServiceHealth;
}

/** A node as it sees itself: a worker, one that is in no cluster, or one that waits for its cluster. */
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

/** No node answers, or not to this user. */
export interface NoNodeFacts {
  kind: 'none';
  socket: string;
  reason: 'silent' | 'forbidden' | 'other-engine';
  hasService: boolean;
  /** Sockets of local clusters that run here. */
  localClusters: string[];
}

export type Facts = ClusterFacts | NodeAloneFacts | NoNodeFacts;
