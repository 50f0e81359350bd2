/**
 * The nouns of a cluster as the replicated store holds them. Every top-level field below `spec` has exactly one
 * writer, named beside it; that is what lets writers send patches of their own fields without locks.
 */
import type {
  NetworkSpec,
  NodeSpec,
  PayloadSpec,
  PortConfig,
  ServiceSpec,
  SwarmSpec,
  TaskSpec,
} from './docker-spec.js';
import type { GenericResources } from './generic-resources.js';
import type {
  AttachmentId,
  ClusterId,
  ConfigId,
  ContainerId,
  NetworkId,
  NodeId,
  RevisionId,
  SecretId,
  ServiceId,
  TaskId,
} from './ids.js';
import type { TaskFailure } from './task-failure.js';
import type { VolumeFault } from './node-volumes.js';
import type { Release, Rollout, RolloutProgress } from './rollout.js';
import type { DesiredState, TaskState } from './task-state.js';

/** Written by the store when it applies a log entry. */
export interface ObjectMeta {
  /** Raft index of the entry that last changed the object: Docker's `Version.Index`. */
  version: number;
  /** The same for its `spec` alone; absent until anything else of it was changed. */
  specVersion?: number;
  createdAtMs: number;
  updatedAtMs: number;
}

/** A root CA, PEM. */
export interface CaCertificate {
  certificatePem: string;
  /** Empty where external CAs alone have it. */
  keyPem: string;
  /** The same key certified by the previous root: nodes that trust only that one accept certificates of this one. */
  crossSignedPem?: string;
}

/** Trust and issuer of one end of a connection: Docker's `TLSInfo`. */
export interface HeldTls {
  /** PEM of the root that it trusts. */
  trustRootPem: string;
  /** DER in base64, of the issuer of its certificate: subject and public key. */
  issuerSubject: string;
  issuerPublicKey: string;
}

export interface Cluster extends ObjectMeta {
  id: ClusterId;
  /** Writer: user. */
  spec: SwarmSpec;
  /** Writer: membership. Full tokens, `SWMTKN-1-...`. */
  joinTokens: { worker: string; manager: string };
  /** Writer: membership. Trusted by every node. */
  rootCa: CaCertificate;
  /**
   * Writer: user, who begins it; membership, which ends it. The next root, which signs already; it takes the place of
   * `rootCa` when every node and manager holds a certificate of it.
   */
  rootRotation?: Required<CaCertificate>;
  /** Writer: user. `SWMKEY-1-...` while managers lock themselves when they stop; empty or absent otherwise. */
  unlockKey?: string;
  /** Set at init. CIDR pools that networks are cut from. */
  addressPools: string[];
  /** Set at init. Prefix length of a network cut from the pools. */
  subnetSize: number;
  /** Set at init. UDP port of the VXLAN overlay. */
  dataPathPort: number;
  /** Set by a restore. Absent: the cluster was never restored from a backup. */
  restored?: ClusterHistory;
  /** Set by a restore: the writers of the clusters that this one descends from, nearest first. */
  ancestors?: string[];
  /** Set by `enxame restore --rehearse`. The cluster writes nothing to its backup target, and orders no certificates. */
  rehearsal?: { allowsOutside: boolean };
  /** How often a manager went on without the others (`--force-new-cluster`). Absent: never. */
  timesForced?: number;
  /** Writer: the leader. When each node last stopped being a manager: its manager certificates from before are revoked. */
  demotedAtMs?: Record<string, number>;
  /** Writer: `enxame backup`, and the leader that repeats it. Absent: nobody has made one. */
  backup?: BackupPlan;
  /** Writer: the feature gate. Features that have ever written to this cluster, each with the first version that has it. */
  features?: Record<string, string>;
}

export interface BackupPlan {
  /** A folder, or ssh://user@host/path. */
  to: string;
  /** How many to keep there. */
  keep: number;
  /** The leader makes another one every day. */
  daily: boolean;
  lastAtMs?: number;
  lastBytes?: number;
  /** Absent: the last backup succeeded. */
  lastError?: string;
}

/**
 * Tells a restored cluster from the one that its backup was made of: both have the same id. Nodes and managers stay with
 * the one they know while that lives.
 */
export interface ClusterHistory {
  /** Time of the restore; 0: never restored. */
  atMs: number;
  /** The operator wants the restored cluster to replace one that still runs. */
  takesOver: boolean;
}

export function historyOf(cluster: Pick<Cluster, 'restored'> | undefined): ClusterHistory {
  return cluster?.restored ?? { atMs: 0, takesOver: false };
}

export const nodeStates = ['unknown', 'down', 'ready', 'disconnected'] as const;
export type NodeState = (typeof nodeStates)[number];

/** Why a machine is going down. */
export type MachineStop = 'reboot' | 'poweroff';

export type Reachability = 'unknown' | 'unreachable' | 'reachable';

export interface NodeDescription {
  hostname: string;
  platform: { os: string; architecture: string };
  resources: { nanoCpus: number; memoryBytes: number; generic?: GenericResources };
  /** `volumePlugins` absent: the node has not said yet which it has. */
  engine: { version: string; labels: Record<string, string>; volumePlugins?: string[] };
  /** Names from `features.ts`. Absent: the node supports none, or it reported to a leader too old to record them. */
  features?: string[];
  /** The ports that the node's HTTP gateway listens on, and what keeps it from working. Absent: it is off. */
  gateway?: { ports: number[]; errors?: string[] };
}

export interface Node extends ObjectMeta {
  id: NodeId;
  /** Writer: user. */
  spec: NodeSpec;
  /** Writer: membership, once, at join. Small and unique: names the node in marks and device addresses (1..65534). */
  index: number;
  /** Writer: sessions. */
  description: NodeDescription;
  /** Writer: sessions. `address` is where the other nodes reach this one (underlay). */
  status: {
    state: NodeState;
    message: string;
    /** The node is ready but cannot start containers; `message` says why. */
    startFault?: boolean;
    /** The machine is shutting down, so the node is drained. `reboot` stays while the node is down and expected back. */
    stopping?: MachineStop;
    address: string;
    enginePort?: number;
    /** Destination of overlay traffic to the node; absent: `address`. */
    dataPathAddress?: string;
    /** MTU of the device that has that address, as the node reports it. */
    dataPathMtu?: number;
    /** WireGuard's public key. Absent: it cannot be on encrypted networks. */
    linkKey?: string;
    /** Absent: it encrypts whole networks alone, as earlier versions do. */
    linksNodes?: true;
    /** Its IPv4 address, if overlay traffic goes by IPv6. */
    ipv4Address?: string;
    /** Public address by which it came to a manager, where that is not its own: of the router before it. */
    site?: string;
  };
  /**
   * Writer: membership. Set on members of the Raft group. `address` is host:port of the manager's gRPC port;
   * `reachability` is how the leader sees it.
   */
  manager?: { raftId: string; address: string; reachability?: Reachability };
  /** Writer: sessions. As the agent reports it. */
  tls?: HeldTls;
  /** Writer: the node's own manager, a process with a certificate of its own. */
  managerTls?: HeldTls;
}

export interface VirtualIp {
  networkId: NetworkId;
  /** IPv4 address without prefix. */
  address: string;
}

export interface ServiceEndpoint {
  mode: 'vip' | 'dnsrr';
  virtualIps: VirtualIp[];
  /** The spec's ports with every dynamic port filled in. */
  ports: Required<Omit<PortConfig, 'Name'>>[];
}

export type UpdateState =
  | 'updating'
  | 'paused'
  | 'completed'
  | 'rollback_started'
  | 'rollback_paused'
  | 'rollback_completed';

export interface UpdateStatus {
  state: UpdateState;
  startedAtMs: number;
  completedAtMs?: number;
  message: string;
  /** Why a rollback began, where its final message is to repeat that. */
  reason?: string;
}

/** A change of an autoscaled service's replica count. */
export interface ScaleDecision {
  atMs: number;
  from: number;
  to: number;
  reason: string;
}

export interface Service extends ObjectMeta {
  id: ServiceId;
  /** Writer: user, and the updater when it rolls back. Both go through `writeSpec`, guarded by the version they read. */
  spec: ServiceSpec;
  /** Where a rollback goes: the stable version while `spec` is not proven, and otherwise the spec that was replaced. */
  previousSpec?: ServiceSpec;
  /** The revision that holds `spec.TaskTemplate`; written together with `spec`. */
  revisionId: RevisionId;
  previousRevisionId?: RevisionId;
  /**
   * Writer: autoscaler, and the user who sets a count (both guarded by the version they read). The last few, oldest first. The newest
   * holds the replica count: see `wantedReplicas`.
   */
  scaleDecisions?: ScaleDecision[];
  /** Writer: user, together with `spec`. When updates added routes, by a digest of each: the earlier claim to a name wins. */
  routeClaims?: Record<string, number>;
  /** Writer: allocator. Absent until allocated; its ports follow the spec. */
  endpoint?: ServiceEndpoint;
  /** Writer: user and updater. The latest few, oldest first. Older versions leave them out of date, so read them with `latestRollout`. */
  rollouts?: Rollout[];
  /** Writer: updater. The last version that was proven. Read it with `stableVersion`. */
  stableRevisionId?: RevisionId;
  /** Derived from the latest rollout and written with it, for Docker's clients and for managers before 0.7.0. */
  updateStatus?: UpdateStatus;
  /** Writer: updater. While set, the tasks of this revision get this share of the traffic (0 to 100), and all other tasks the rest. */
  traffic?: { revisionId: RevisionId; percent: number };
  /** Writer: updater, and the user who promotes it. Present during a canary or blue-green rollout. */
  rollout?: RolloutProgress;
  /** The history entry of `spec`; written together with it. Absent if a manager was too old to keep a history. */
  release?: Release;
}

/** Registry credentials, in the fields of Docker's `X-Registry-Auth`. */
export interface RegistryAuth {
  username?: string;
  password?: string;
  identitytoken?: string;
  /** Bearer token that is sent as it is, without asking a token service. */
  registrytoken?: string;
}

/** An immutable copy of a service's task template. Tasks refer to it by id. */
export interface Revision extends ObjectMeta {
  id: RevisionId;
  serviceId: ServiceId;
  serviceName: string;
  serviceLabels: Record<string, string>;
  taskTemplate: TaskSpec;
  /** Run of a job, from 0 up, which begins with this revision; absent for other services. */
  jobIteration?: number;
  /**
   * Writer: user. From `--with-registry-auth`, for the nodes that pull; the API never shows it. New ones may come with a
   * template that stays the same.
   */
  registryAuth?: RegistryAuth;
}

export interface TaskStatus {
  state: TaskState;
  atMs: number;
  message: string;
  error?: string;
  /** How long the task has been `running`, by its node's clock. Reported at the task's `reportAfterMs`, and when it ends. */
  upMs?: number;
  /** Read it with `failureOf`, because not every failed task has it. */
  failure?: TaskFailure;
  /** Set while the task waits in the state `preparing` for a pinned volume. */
  volumeFault?: VolumeFault;
  container?: {
    id: ContainerId;
    pid: number;
    exitCode?: number;
    oomKilled?: boolean;
    /** Its volumes that are not on the node's own disk. Only the node knows that of a volume that was created beforehand. */
    sharedVolumes?: string[];
    /** Includes the `VOLUME` directories of its image. */
    hasAnonymousVolumes?: true;
    /** The first few TCP ports that its image exposes. The gateway uses the only one. */
    exposedPorts?: number[];
  };
}

export interface TaskNetwork {
  networkId: NetworkId;
  /** IPv4 address without prefix. */
  address: string;
}

export interface Task extends ObjectMeta {
  id: TaskId;
  serviceId: ServiceId;
  revisionId: RevisionId;
  /** 1-based for replicated services, 0-based for replicated jobs; 0 for global ones, whose slot is the node. */
  slot: number;
  /** Writer: scheduler, once; the orchestrator at creation for global services. */
  nodeId?: NodeId;
  /** Writer: scheduler, in the transaction that sets the node. Empty until then. */
  networks: TaskNetwork[];
  /** Writer: scheduler, in the same transaction. What it has of the node's; absent: it asked for none. */
  genericResources?: GenericResources;
  /** Writer: orchestrator. Forward only. */
  desiredState: DesiredState;
  /**
   * Writer: orchestrator, at creation. A task with desired state `ready` becomes `running` when both gates are open:
   * the time has come, and the named task has stopped. A task with a writable mount also waits for earlier writers.
   */
  startGate?: { notBeforeMs?: number; afterTask?: TaskId };
  /** Writer: orchestrator. Explains a wait for a dependency, or for an earlier writer that is taking unusually long. */
  waitsFor?: string | undefined;
  /**
   * Writer: orchestrator, at creation. Why the task exists: restart attempts count only
   * restarts. `drain` is any move off a node that cannot keep its task: drained, lost or no longer fit.
   */
  cause: 'create' | 'scale' | 'restart' | 'update' | 'drain' | 'rebalance';
  /** With the cause `rebalance`: the task of its slot that stops once this one runs. */
  replaces?: TaskId;
  /** Writer: orchestrator, at creation. The number of the scheduled service's run that it belongs to. */
  run?: number;
  /** Writer: orchestrator. The rollout that this task counts for. */
  rolloutId?: string;
  /** Writer: orchestrator. Its node reports `status.upMs` when the task has run for each of these times. */
  reportAfterMs?: number[];
  /** Writer: orchestrator. When the leader first saw the task running. Only for tasks whose node does not report `status.upMs`. */
  runningAtMs?: number;
  /** Writer: each state's owner, see `taskStateOwner`. Forward only. */
  status: TaskStatus;
}

export interface Network extends ObjectMeta {
  id: NetworkId;
  /** Writer: user. */
  spec: NetworkSpec;
  /** Writer: allocator. Subnet in CIDR form; VXLAN network identifier from 4096 up. */
  subnet?: string;
  vni?: number;
  /**
   * Writer: allocator. Blocks of the subnet (CIDR) that each node hands to its tasks. Networks whose subnet is too
   * small for blocks leave this empty; their tasks' addresses travel one by one.
   */
  blocks: Record<NodeId, string[]>;
}

/** Data that services give their tasks as a file. The data never changes: new content of a stack's object is a new object. */
export interface Secret extends ObjectMeta {
  id: SecretId;
  /** Writer: user. */
  spec: PayloadSpec;
}

export interface Config extends ObjectMeta {
  id: ConfigId;
  /** Writer: user. */
  spec: PayloadSpec;
}

/** A node's request to put one of its running containers outside services on a network of the cluster. */
export interface AttachmentClaim {
  /** New for every start of the container. */
  id: AttachmentId;
  networkId: NetworkId;
  containerId: ContainerId;
  /** DNS names of the container on the network. */
  names: string[];
  /** `isRequired`: this address or none. Otherwise the address of the last run, kept while it is free. */
  wanted?: { address: string; isRequired: boolean };
}

/** A container outside services on a network of the cluster, for as long as it runs. */
export interface Attachment extends ObjectMeta, AttachmentClaim {
  /** Writer of this and of the claim: sessions. */
  nodeId: NodeId;
  /** Writer: allocator. IPv4 address without prefix. Absent until allocated. */
  address?: string;
  /** Writer: allocator. Why it has no address. */
  error?: string;
}

/** What `FeatureTable` computes from a row and stores with it, so that no manager needs the table's declaration. */
export interface DerivedFields {
  uniqueKeys?: Record<string, string>;
  indexKeys?: Record<string, string>;
  /** Absent: changes of the row are no events. */
  shownAs?: { type: string; attributes: Record<string, string>; isHistory?: true };
}

/** A row of a feature's table, as far as the store understands it. It keeps all other fields as they are. */
export interface FeatureRow extends ObjectMeta, DerivedFields {
  id: string;
}

export type FeatureTableName = `${string}/${string}`;

/** Swarm's own tables, which every version has. */
export interface CoreTables {
  clusters: Cluster;
  nodes: Node;
  services: Service;
  revisions: Revision;
  tasks: Task;
  networks: Network;
  secrets: Secret;
  configs: Config;
  attachments: Attachment;
}

/** The replicated tables, by name. */
export interface Tables extends CoreTables {
  [table: FeatureTableName]: FeatureRow;
}

export type TableName = keyof Tables;
export type CoreTableName = keyof CoreTables;
export const coreTableNames = [
  'clusters',
  'nodes',
  'services',
  'revisions',
  'tasks',
  'networks',
  'secrets',
  'configs',
  'attachments',
] as const satisfies readonly CoreTableName[];

const coreTables = new Set<string>(coreTableNames);

export function isCoreTable(table: string): table is CoreTableName {
  return coreTables.has(table);
}

/** True if a status says something new about the task's volumes. That can happen without a change of state. */
export function hasVolumeNews(before: Readonly<TaskStatus>, after: Readonly<TaskStatus>): boolean {
  return (
    before.volumeFault?.volume !== after.volumeFault?.volume ||
    before.volumeFault?.movedTo !== after.volumeFault?.movedTo ||
    (after.container?.hasAnonymousVolumes === true && before.container?.hasAnonymousVolumes !== true)
  );
}
