/** Contract of a Raft node: its dependencies, settings and methods. */
import type { EnxameError } from '#libs/model';
import type { RaftCore } from './core/raft-core.js';
import type {
  CoreConfig,
  CoreStatus,
  Input,
  MemberId,
  MembershipChange,
  Message,
  Recovered,
} from './core/types.js';
import type { StorageKey } from './wal/file-cipher.js';
import type { OpenStorage } from './wal/storage.js';

export type { MembershipChange } from './core/types.js';

/** Receives committed entries in order, each exactly once between `restore` and the end of the process. */
export interface StateMachine {
  /** Must be deterministic. The result is returned to the proposer. A throw is a bug, and stops the node. */
  apply(entry: { index: number; term: number; data: Uint8Array }): unknown;
  /** Called when the log advances to `index` through entries that have no data for the state machine. */
  advance(index: number): void;
  /** Captures the current state. The chunks are read later, while further entries are being applied. */
  snapshot(): Iterable<Uint8Array>;
  /**
   * Replaces the whole state, in steps. At startup all steps run at once. When the leader sends a snapshot to a lagging
   * member, one step runs in each turn of the event loop. The visible state must not change until the last step, and
   * each step should read only a few chunks.
   */
  restore(chunks: Iterable<Uint8Array>, index: number): Iterable<unknown>;
}

/** A request to another member's driver. The response, if one arrives, has the same `ref`. */
export type PeerCall =
  | { kind: 'change-membership'; changes: readonly MembershipChange[] }
  | { kind: 'transfer-leadership'; to?: MemberId };

/** All messages between the drivers of two members. */
export type PeerMessage =
  | Message
  /**
   * Proposals that a follower forwards to the leader, each with its session header. There is no response: the follower
   * learns the outcome when it applies the entry.
   */
  | { kind: 'forward'; proposals: readonly Uint8Array[] }
  /** Tells a follower that the proposals it forwarded with these sequence numbers were refused, and had no effect. */
  | { kind: 'forward-refused'; sequences: readonly number[]; reason: 'not-leader' | 'overloaded' }
  | { kind: 'call'; ref: number; call: PeerCall }
  | { kind: 'answer'; ref: number; error?: { code: EnxameError['code']; message: string } }
  /** The receiver is not a member any more. */
  | { kind: 'removed' };

/** A snapshot being sent: the core's message that describes it, and the state in chunks. */
export interface OutgoingSnapshot {
  message: Extract<Message, { kind: 'snapshot' }>;
  /** The same id always means the same chunks, so a receiver that has some of them can resume. */
  id: string;
  /** Returns the chunk with this zero-based number, or undefined after the last chunk. */
  read(number: number): Promise<Uint8Array | undefined>;
}

/** Receives an incoming snapshot. A rejection ends the stream, and its message is sent to the sender. */
export interface SnapshotIntake {
  /** Resolves with the number of the first missing chunk: 0, or the point where an earlier stream broke. */
  begin(from: MemberId, snapshot: Pick<OutgoingSnapshot, 'message' | 'id'>): Promise<number>;
  /** Resolves with the number of the next chunk, once the receiver is ready for it. */
  chunk(from: MemberId, number: number, chunk: Uint8Array): Promise<number>;
  /** Called after the last chunk. Resolves when the snapshot is complete, durable and has been passed to the core. */
  end(from: MemberId): Promise<void>;
}

export interface TransportReceiver {
  message(from: MemberId, message: PeerMessage): void;
  /** The stream to this member broke, or messages to it were dropped because its queue was full. */
  unreachable(peer: MemberId): void;
  /** True for a former member. Its messages are ignored, except that it is told that it was removed. */
  isRemoved?(member: MemberId): boolean;
  snapshots: SnapshotIntake;
}

/**
 * Carries messages between members. Messages may be lost, duplicated and reordered, and a failed send reports nothing.
 * The transport must authenticate each peer, by its certificate, as a manager of this cluster.
 */
export interface RaftTransport {
  send(to: MemberId, message: PeerMessage): void;
  /** Uses a separate stream. Resolves when the receiver has the snapshot on disk, and rejects if the stream breaks. */
  sendSnapshot(to: MemberId, snapshot: OutgoingSnapshot): Promise<void>;
  /** True if a stream to this member is open and responding. */
  isReachable(peer: MemberId): boolean;
  /** Delivers incoming messages to `receiver` until the returned function is called. */
  listen(receiver: TransportReceiver): () => void;
}

/** A transport that needs the members' addresses. The manager updates them from its replicated store. */
export interface AddressedTransport extends RaftTransport {
  /** Sets the host and port of every other member. Closes the streams to members that are no longer in the map. */
  setPeers(addresses: ReadonlyMap<MemberId, string>): void;
}

export interface RaftClock {
  /** Calls `callback` every `ms`. Returns a function that stops the calls. */
  every(ms: number, callback: () => void): () => void;
  /**
   * Calls `callback` once this turn of the event loop has handled its other messages. Defaults to `queueMicrotask`,
   * which does not wait for them.
   */
  soon?(callback: () => void): void;
}

export interface RaftLimits {
  tickMs: number;
  electionTicks: number;
  heartbeatTicks: number;
  segmentBytesMax: number;
  proposalBytesMax: number;
  /**
   * A proposal is sent again if the leader has not responded in this time. The time doubles with each retry, up to 16
   * times this value.
   */
  proposalRetryTicks: number;
  proposalTimeoutTicks: number;
  /** The most read rounds in flight at once. Further reads are batched for the next round. */
  readRoundsMax: number;
  readRetryTicks: number;
  readTimeoutTicks: number;
  pendingReadsMax: number;
  /** A leader whose disk has completed no write for this long transfers leadership to another voter. */
  stalledDiskTicks: number;
  /** Retry delay and timeout of the membership changes and leadership transfers that a member asks the leader for. */
  callRetryTicks: number;
  callTimeoutTicks: number;
  /** The most entries, and bytes of entries, that are applied before yielding to the event loop. */
  applySliceEntries: number;
  applySliceBytes: number;
  /**
   * Limits on proposals that are not yet applied or refused. Further proposals are refused with `resource-exhausted`.
   */
  pendingProposalsMax: number;
  pendingBytesMax: number;
  /**
   * A snapshot is taken after this many entries or this many bytes of entries, whichever comes first. It is delayed
   * until the new entries are at least as large as the last snapshot.
   */
  snapshotEntries: number;
  snapshotBytes: number;
  /** The number of entries before a snapshot that are kept for members that lag slightly. */
  keptEntries: number;
  /** If a responsive member lags by more than `keptEntries`, up to this many bytes of entries are kept for it. */
  keptBytes: number;
  /** The number of snapshots kept in addition to the newest. */
  keptSnapshots: number;
  appendEntriesMax: number;
  appendBytesMax: number;
  inflightAppendsMax: number;
  inflightBytesMax: number;
  uncommittedBytesMax: number;
  applyingBytesMax: number;
  /**
   * The most bytes of log entries kept in memory. Older entries are read from disk when a lagging member needs them.
   */
  heldBytesMax: number;
}

export const defaultLimits: RaftLimits = {
  tickMs: 100,
  electionTicks: 10,
  heartbeatTicks: 1,
  segmentBytesMax: 16 * 1024 * 1024,
  proposalBytesMax: 32 * 1024 * 1024,
  proposalRetryTicks: 10,
  proposalTimeoutTicks: 100,
  readRoundsMax: 4,
  readRetryTicks: 5,
  readTimeoutTicks: 100,
  pendingReadsMax: 65_536,
  stalledDiskTicks: 20,
  callRetryTicks: 50,
  callTimeoutTicks: 200,
  applySliceEntries: 512,
  applySliceBytes: 1024 * 1024,
  pendingProposalsMax: 8192,
  pendingBytesMax: 64 * 1024 * 1024,
  snapshotEntries: 50_000,
  snapshotBytes: 32 * 1024 * 1024,
  keptEntries: 5_000,
  keptBytes: 64 * 1024 * 1024,
  keptSnapshots: 0,
  appendEntriesMax: 1024,
  appendBytesMax: 1024 * 1024,
  inflightAppendsMax: 64,
  inflightBytesMax: 16 * 1024 * 1024,
  uncommittedBytesMax: 64 * 1024 * 1024,
  applyingBytesMax: 64 * 1024 * 1024,
  heldBytesMax: 32 * 1024 * 1024,
};

export interface RaftMember {
  id: MemberId;
  kind: 'voter' | 'learner';
}

/** How a member with an empty data directory starts. Ignored if the directory holds a log. */
export type Origin =
  /** Starts a new cluster, usually with one member. If there are several, each must be given the same list. */
  | { kind: 'bootstrap'; members: readonly MemberId[] }
  /** Waits to be contacted by the leader of a cluster that has added this member. */
  | { kind: 'join' };

/** Creates the core. `step` gives the core an input and executes its commands, as the driver does. */
export type MakeCore = (config: CoreConfig, recovered: Recovered, step: (input: Input) => void) => RaftCore;

export interface RaftNodeOptions {
  /** An id is never reused after removal. A member that rejoins gets a new id and an empty directory. */
  id: MemberId;
  origin: Origin;
  /** Created if missing. Only one process may use it at a time. */
  dir: string;
  /** If set, a log that belongs to another cluster is refused. */
  clusterId?: string;
  /** The first key encrypts new data, and the others are only used for reading. Without keys, nothing is encrypted. */
  keys?: readonly StorageKey[];
  /**
   * For recovery after a majority is permanently lost. Removes all other members, and keeps everything in this member's
   * log.
   */
  forceNewCluster?: boolean;
  stateMachine: StateMachine;
  /** Required if the cluster has more than one member. */
  transport?: RaftTransport;
  clock: RaftClock;
  /** Opens the log's storage. Defaults to this machine's disk, accessed from a separate thread. */
  openStorage?: OpenStorage;
  /** For simulations, which inspect the core and inject their own inputs. */
  makeCore?: MakeCore;
  /** Returns a random number in [0, 1). The sequence must differ from one run of the process to the next. */
  random: () => number;
  limits?: Partial<RaftLimits>;
  /**
   * Called once if the node cannot continue, such as after a failed write or a full disk. All pending proposals have
   * been rejected, and everything that was acknowledged is on disk. The process should exit and be restarted.
   */
  onFailure?: (error: EnxameError) => void;
  /** Called when a snapshot cannot be written. The node keeps running and tries again later, while its log grows. */
  onSnapshotFailure?: (cause: unknown) => void;
  /**
   * Called once when this member has been removed from the cluster. The node then rejects requests, and can be stopped.
   */
  onRemoved?: () => void;
}

/** State of another member as this one sees it. */
export interface PeerStatus extends RaftMember {
  /** True if a stream to the member is open. On the leader, the member must also have responded recently. */
  reachable: boolean;
  /** The member's replication progress. Only the leader knows it. */
  progress?: { state: 'probe' | 'replicate' | 'snapshot'; match: number; next: number };
}

export interface RaftStatus extends CoreStatus {
  id: MemberId;
  members: readonly RaftMember[];
  peers: readonly PeerStatus[];
  /** Set once the node has failed. */
  failure?: EnxameError;
  /** An unfinished write that was cut off the log when it was opened. */
  torn?: { file: string; offset: number; bytes: number };
}

/** Settings that may change while a node runs. */
export type RaftSettings = Partial<Pick<RaftLimits, 'snapshotEntries' | 'keptEntries' | 'keptSnapshots'>> &
  Pick<RaftNodeOptions, 'keys'>;

export interface Leadership {
  role: CoreStatus['role'];
  term: number;
  leader?: MemberId;
  isLeader: boolean;
}

export interface RaftNode {
  /**
   * Reads the snapshot and the log, and restores the state machine. Rejects with `data-damaged`, or with `conflict` if
   * the directory is in use. When this resolves, a sole member is the leader and has applied every committed entry. A
   * member of a larger cluster may not know the leader yet.
   */
  start(): Promise<void>;
  /** Rejects pending proposals, and completes the disk writes that have already been issued. */
  stop(): Promise<void>;
  /**
   * Can be called on any member. Resolves with this member's state machine result, once a majority has the data on disk
   * and this member has applied it. The proposal is retried while the leader is unknown or changing, but is applied at
   * most once. Rejects with:
   * - `invalid-argument` if it is larger than `proposalBytesMax`;
   * - `resource-exhausted` if too many proposals are pending (it had no effect);
   * - `unavailable` if no leader confirmed it in time or this member stops (it may or may not be applied);
   * - `conflict` if it was applied, but arrived here as part of a snapshot, so its result is unknown.
   */
  propose(data: Uint8Array): Promise<{ index: number; result: unknown }>;
  /**
   * Can be called on any member. Resolves with an index once this member's state machine has applied it, and so
   * reflects every write that any member acknowledged before the call. Rejects with `unavailable` if no leader confirms
   * the index in time, and with `resource-exhausted` if too many reads are waiting.
   */
  readIndex(): Promise<number>;
  /**
   * Can be called on any member. Makes one change, or several at once by joint consensus. Resolves when the new
   * membership is committed and any joint phase is over. Rejects with `failed-precondition` and the reason if the
   * change is not allowed.
   */
  changeMembership(changes: readonly MembershipChange[]): Promise<void>;
  /**
   * Can be called on any member. `to` defaults to the most up-to-date follower that votes and responds. Resolves when
   * the leadership has moved, or at once if `to` is already the leader.
   */
  transferLeadership(to?: MemberId): Promise<void>;
  /** Returns the membership that this member has applied. */
  members(): readonly RaftMember[];
  status(): RaftStatus;
  /**
   * Changes settings at runtime. A new first key encrypts from the next write on. Earlier keys must still be passed as
   * long as any file needs them.
   */
  adjust(settings: RaftSettings): Promise<void>;
  /** Changes this member's election timeout. A value below `limits.electionTicks` is raised to that limit. */
  setElectionTicks(ticks: number): void;
  /** Ids of the keys that files on the disk are encrypted with. */
  keyIdsInUse(): Promise<readonly string[]>;
  /** Calls `listener` whenever the leadership changes. Returns a function that unsubscribes. */
  watchLeadership(listener: (leadership: Leadership) => void): () => void;
  /**
   * Calls `listener` with the whole list whenever this member applies a change. Returns a function that unsubscribes.
   */
  watchMembership(listener: (members: readonly RaftMember[]) => void): () => void;
}
