/**
 * The objects of a cluster, as the replicated store holds them. The comment on a top-level field names its writer. Most
 * fields have only one, which lets each writer patch its own fields without locks.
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
import type { Release, Rollout, RolloutProgress, Waited } from './rollout.js';
import type { DesiredState, TaskState } from './task-state.js';

/** Written by the store when it applies a log entry. */
export interface ObjectMeta {
  /** Raft index of the entry that last changed the object: Docker's `Version.Index`. */
  version: number;
  /** The index of the entry that last changed `spec`. Absent while that is `version`, and in objects without a spec. */
  specVersion?: number;
  createdAtMs: number;
  updatedAtMs: number;
}

/** A root CA, PEM. */
export interface CaCertificate {
  certificatePem: string;
  /** Empty if only external CAs have the key. */
  keyPem: string;
  /**
   * The same key, certified by the previous root, so that nodes that trust only the previous root accept this root's
   * certificates.
   */
  crossSignedPem?: string;
}

/** The root that one end of a connection trusts, and the issuer of its certificate: Docker's `TLSInfo`. */
export interface HeldTls {
  /** The trusted root certificate, as PEM. */
  trustRootPem: string;
  /** The subject and public key of the certificate's issuer, as DER in base64. */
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
   * Writer: the user starts a rotation, and membership completes it. The next root, which already signs certificates.
   * It replaces `rootCa` once every node and manager holds a certificate from it.
   */
  rootRotation?: Required<CaCertificate>;
  /** Writer: user. `SWMKEY-1-...` while autolock is on, and empty or absent otherwise. */
  unlockKey?: string;
  /** Set at init. CIDR pools that networks are allocated from. */
  addressPools: string[];
  /** Set at init. The prefix length of the subnets that are allocated from the pools. */
  subnetSize: number;
  /** Set at init. UDP port of the VXLAN overlay. */
  dataPathPort: number;
  /** Set by a restore. Absent: the cluster was never restored from a backup. */
  restored?: ClusterHistory;
  /** Set by a restore: the writers of the clusters that this one descends from, nearest first. */
  ancestors?: string[];
  /** Set by `enxame restore --rehearse`. The cluster writes nothing to its backup target, and orders no certificates. */
  rehearsal?: { allowsOutside: boolean };
  /** The number of times that `--force-new-cluster` was used. Absent if never. */
  timesForced?: number;
  /**
   * Writer: the leader. When each node was last demoted. Its manager certificates from before that time are revoked.
   */
  demotedAtMs?: Record<string, number>;
  /** Writer: `enxame backup`, and the leader, which repeats the backup. Absent if no backup has been made. */
  backup?: BackupPlan;
  /** Writer: the feature gate. Features that have ever written to this cluster, each with the first version that has it. */
  features?: Record<string, string>;
}

export interface BackupPlan {
  /** A directory, or ssh://user@host/path. */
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
 * Distinguishes a restored cluster from the original, which has the same ID. Nodes and managers stay with the cluster
 * that they know as long as it is running.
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
  /** `volumePlugins` is absent until the node has reported its plugins. */
  engine: { version: string; labels: Record<string, string>; volumePlugins?: string[] };
  /** Names from `features.ts`. May be absent until the node has connected. */
  features?: string[];
  /** The ports that the node's HTTP gateway listens on, and what keeps it from working. Absent: it is off. */
  gateway?: { ports: number[]; errors?: string[] };
  /** When the running agent last replaced each helper process because it hung, in RFC 3339 format. */
  hungHelpers?: Record<string, string>;
}

export interface Node extends ObjectMeta {
  id: NodeId;
  /** Writer: user. */
  spec: NodeSpec;
  /**
   * Writer: membership, once, at join. A small unique number (1..65534) that identifies the node in packet marks and
   * device addresses.
   */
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
    /** WireGuard's public key. Absent if the node cannot join encrypted networks. */
    linkKey?: string;
    /** For `PeerItem.linksNodes`. */
    linksNodes?: true;
    /** The node's IPv4 address, if its overlay traffic uses IPv6. */
    ipv4Address?: string;
    /**
     * The public address of the node's NAT router: the address that a manager saw it connect from, if that is not the
     * node's own.
     */
    site?: string;
  };
  /**
   * Writer: membership. Set on members of the Raft group. `address` is host:port of the manager's gRPC port;
   * `reachability` is how the leader sees it.
   */
  manager?: { raftId: string; address: string; reachability?: Reachability };
  /** Writer: sessions. The agent's TLS state, as the agent reports it. */
  tls?: HeldTls;
  /** Writer: the node's manager, which is a separate process with its own certificate. */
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
  /** Why a rollback began. Set if its final message should repeat the reason. */
  reason?: string;
}

/** A change of an autoscaled service's replica count. */
export interface ScaleDecision {
  atMs: number;
  from: number;
  to: number;
  reason: string;
  /** Absent if it followed the load. */
  cause?: 'user' | 'range';
}

export interface Service extends ObjectMeta {
  id: ServiceId;
  /** Writer: user, and the updater when it rolls back. Both go through `writeSpec`, guarded by the version they read. */
  spec: ServiceSpec;
  /**
   * The target of a rollback. Until `spec` is proven to work, this is the last version that was. After that, it is the
   * spec that `spec` replaced.
   */
  previousSpec?: ServiceSpec;
  /** The revision that holds `spec.TaskTemplate`; written together with `spec`. */
  revisionId: RevisionId;
  previousRevisionId?: RevisionId;
  /**
   * Writer: autoscaler, and the user who sets a count (both guarded by the version they read). The last few decisions,
   * oldest first. The newest holds the replica count: see `wantedReplicas`.
   */
  scaleDecisions?: ScaleDecision[];
  /**
   * Writer: user, together with `spec`. The time at which an update added each route, keyed by the route's digest. The
   * earlier claim to a name wins. A new service has these only if the clock was behind the stored claims.
   */
  routeClaims?: Record<string, number>;
  /** Writer: allocator. Absent until allocated; its ports follow the spec. */
  endpoint?: ServiceEndpoint;
  /** Writer: user and updater. The latest few, oldest first. Read them with `latestRollout`. */
  rollouts?: Rollout[];
  /** Writer: updater. The last version that was proven. Read it with `stableVersion`. */
  stableRevisionId?: RevisionId;
  /**
   * Writer: a deployment that abandons the service. No new task starts while this equals `revisionId`. A job's running
   * tasks continue, but those of other services and of cron jobs are stopped. Any update ends the halt.
   */
  haltedRevisionId?: RevisionId;
  /** Derived from the latest rollout and written with it, for Docker's clients. */
  updateStatus?: UpdateStatus;
  /** Writer: updater. While set, the tasks of this revision get this share of the traffic (0 to 100), and all other tasks the rest. */
  traffic?: { revisionId: RevisionId; percent: number };
  /** Writer: updater, and the user who promotes it. Present during a canary or blue-green rollout. */
  rollout?: RolloutProgress;
  /** The history entry of `spec`; written together with it. May be absent. */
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
  /** The number of the job's run that starts with this revision, counted from 0. Absent for other services. */
  jobIteration?: number;
  /**
   * Writer: user. The credentials from `--with-registry-auth`, for the nodes that pull the image. The API never shows
   * them. They can be replaced without a change to the template.
   */
  registryAuth?: RegistryAuth;
}

/** Nodes may know one image by different digests, so compare the IDs. */
export interface TaskImage {
  id: string;
  digest: string;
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
  /** Set while the task is `starting` and waits for its `AwaitedPorts`. Read it with `portWaitOf`. */
  portWait?: {
    /** As `CheckResult.text`, once it listens and has failed its check. */
    checkFault?: string;
  };
  /** The task passed a health check or its `enxame.check` before it began to run. */
  isChecked?: true;
  container?: {
    id: ContainerId;
    pid: number;
    exitCode?: number;
    oomKilled?: boolean;
    /**
     * The volumes that are not on the node's own disk. For a volume that was created beforehand, only the node knows
     * this.
     */
    sharedVolumes?: string[];
    /** Those among `sharedVolumes` that are in fact another directory or disk of the node. */
    hostVolumes?: string[];
    /** Includes the `VOLUME` directories of its image. */
    hasAnonymousVolumes?: true;
    /** Where it mounts them. May be absent even if it has some. */
    anonymousPaths?: string[];
    /** The image that the container runs. Reported only if the spec names it without a digest. */
    image?: TaskImage;
    /** The first few TCP ports that the image exposes. If there is exactly one, the gateway uses it by default. */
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
  /**
   * Writer: scheduler, in the same transaction. The node's generic resources that are assigned to the task. Absent if
   * it requested none.
   */
  genericResources?: GenericResources;
  /** Writer: orchestrator. Forward only. */
  desiredState: DesiredState;
  /**
   * Writer: orchestrator, at creation. A task with desired state `ready` becomes `running` when both gates are open:
   * the time has come, and the named task has stopped. A task with a writable mount also waits for earlier writers.
   */
  startGate?: { notBeforeMs?: number; waited?: Waited; afterTask?: TaskId };
  /** Writer: orchestrator. For a task that never started: how much of the restart delay has passed since it ended. */
  waited?: Waited;
  /**
   * Writer: orchestrator. The task was created before its service was halted. Its slot gets a new task when the halt
   * ends, however this one ended. A promotion sets it too, with the cause `drain`, on the former home's failed tasks.
   */
  isHalted?: true;
  /** Writer: orchestrator. The task must not run twice and was cut short, so its slot stays empty until an update. */
  isFinal?: true;
  /** Writer: orchestrator. Explains a wait for a dependency, or for an earlier writer that is taking unusually long. */
  waitsFor?: string | undefined;
  /**
   * Writer: orchestrator, at creation. Why the task exists. Only `restart` counts as a restart attempt. `drain` is any
   * move off a node that cannot keep its task because it is drained, lost or no longer suitable.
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
   * Writer: allocator. The blocks of the subnet (CIDR) from which each node's tasks get their addresses. Empty if the
   * subnet is too small for blocks. The tasks' addresses are then distributed individually.
   */
  blocks: Record<NodeId, string[]>;
}

/**
 * Data that services give their tasks as a file. The data is immutable: new content for a stack's secret or config
 * creates a new object.
 */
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

/** A node's request to connect one of its running standalone containers to a cluster network. */
export interface AttachmentClaim {
  /** New for every start of the container. */
  id: AttachmentId;
  networkId: NetworkId;
  containerId: ContainerId;
  /** DNS names of the container on the network. */
  names: string[];
  /**
   * With `isRequired`, the container gets this address or none. Otherwise this is the address of its last run, which it
   * keeps if it is free.
   */
  wanted?: { address: string; isRequired: boolean };
}

/** A standalone container's connection to a cluster network. It lasts as long as the container runs. */
export interface Attachment extends ObjectMeta, AttachmentClaim {
  /** Writer: sessions, which also writes the fields of the claim. */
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
  /** If absent, changes to the row produce no events. */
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
    (after.container?.hasAnonymousVolumes === true && before.container?.hasAnonymousVolumes !== true) ||
    (after.container?.anonymousPaths !== undefined && before.container?.anonymousPaths === undefined)
  );
}

/** The status message of a node that went down without announcing a shutdown. */
export const heartbeatFailure = 'heartbeat failure';
export const nodeHasLeft = 'the node has left the cluster';
