/** Injection tokens for the controllers' dependencies. Interfaces do not exist at run time, so each needs a token. */
import type { ReconcilerReport } from '#libs/concurrency';
import type { Log } from '#libs/log';
import type {
  ClusterStore,
  FaultDomains,
  IdSource,
  Node,
  NodeId,
  TaskId,
  NodeConfig,
  SwarmCounts,
} from '#libs/model';
import type { Lease } from '#libs/orchestrator';
import type { Telemetry } from '#libs/telemetry';
import type { Clock } from '../../timing/clock.js';
import type { EventHistory } from '../../problems/events/event-history.js';
import type { Duty } from '../../cluster/leader-duties.js';
import type { NodeReports } from '../../cluster/sessions/node-reports.js';
import type { StatsCollector } from '../../inspection/stats/stats-collector.js';
import type { TrafficFeed } from '../../inspection/stats/traffic-feed.js';

export const storeToken = Symbol('ClusterStore');
/** The store for leader loops: it refuses a write that would commit after this manager's term as leader. */
export const leaderStoreToken = Symbol('LeaderStore');
export const configToken = Symbol('NodeConfig');
export const clockToken = Symbol('Clock');
export const idSourceToken = Symbol('IdSource');
export const randomToken = Symbol('RandomBytes');
export const leadershipToken = Symbol('Leadership');
export const telemetryToken = Symbol('Telemetry');
/** The `TrafficFeed`, which has reports only on the leader. */
export const trafficToken = Symbol('TrafficFeed');
export const logToken = Symbol('Log');
export const historyToken = Symbol('EventHistory');
export const statsToken = Symbol('LiveStats');
export const reportsToken = Symbol('NodeReports');
export const enginesToken = Symbol('EngineDirectory');
export const faultsToken = Symbol('FaultDomains');
export const latenciesToken = Symbol('Latencies');
export const loopsToken = Symbol('LoopReports');
export const leavingToken = Symbol('IsLeaving');
export const leaseWaitToken = Symbol('LeaseWait');
export const snapshotToken = Symbol('TakeSnapshot');

export type RandomBytes = (length: number) => Uint8Array;
export type LiveStats = Pick<StatsCollector, 'current' | 'watch' | 'serviceTraffic' | 'clusterTraffic'>;
/** How long the manager's work took. */
export type Latencies = SwarmCounts['latencies'];
/** Returns the last run of each of the leader's loops. */
export type LoopReports = () => ReconcilerReport[];
/** On the leader: true while a node may still send connections to this task, which is no longer wanted. */
export type IsLeaving = (taskId: TaskId) => boolean;
/** On the leader: how long the lease may still last by the grants of all leaders, in milliseconds. */
export type LeaseWait = (lease: Readonly<Lease>) => number;
/** Returns the whole store at this moment, for a backup. */
export type TakeSnapshot = () => {
  nodeId: NodeId;
  index: number;
  term: number;
  chunks: Iterable<Uint8Array>;
};

export interface Leadership {
  /** The Raft ID of the current leader, as far as this manager knows. */
  leaderId(): string | undefined;
  leaderNode(): Readonly<Node> | undefined;
  /** True once this manager leads and its loops run. */
  readonly leading: boolean;
  /**
   * Resolves once the store contains every write acknowledged before the call. Rejects with `not-manager` if there is
   * no leader.
   */
  current(waitMs?: number): Promise<void>;
}

/** Addresses of the nodes' engine ports, and the client certificate for them. */
export interface EngineDirectory {
  /** Undefined when the node is not connected. */
  engineAddress(nodeId: NodeId): { host: string; port: number } | undefined;
  tls(): { keyPem: string; certificatePem: string; rootCertificatePem: string };
}

/** All that the API needs from the rest of the manager. `CoreModule` gives each part but `addDuties` its own token. */
export interface ApiDependencies {
  store: ClusterStore;
  leaderStore: ClusterStore;
  config: NodeConfig;
  clock: Clock;
  newId: IdSource;
  randomBytes: RandomBytes;
  leadership: Leadership;
  telemetry: Telemetry;
  history: EventHistory;
  stats: LiveStats;
  reports: NodeReports;
  traffic: TrafficFeed;
  engines: EngineDirectory;
  log: Log;
  latencies: Latencies;
  loops: LoopReports;
  isLeaving: IsLeaving;
  leaseWait: LeaseWait;
  /** Runs the modules' leader loops whenever this manager leads. */
  addDuties(duties: readonly Duty[]): void;
  snapshot: TakeSnapshot;
  /** Runs each request in its own fault domain. By default, a fault exits the process. */
  faults?: FaultDomains;
}
