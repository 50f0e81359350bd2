/**
 * Inputs and commands of the Raft core. The core is a deterministic state machine: it receives only `Input`s, and acts
 * only by returning `Command`s.
 *
 * Tests that need a buggy core give `RaftCore` other rules: `new RaftCore(config, recovered,
 * faultyRules('count-votes-twice'))`. See `testing/faults.ts` for the names. Production code never uses them.
 */
export type MemberId = string;

export interface Entry {
  index: number;
  term: number;
  /**
   * A new leader's first entry is a `noop`; it commits what earlier terms left behind (Raft paper, 5.4.2 and 8).
   * A `membership` entry's data is read by `decodeMembershipEntry`; the core acts on it by itself, so the state machine
   * only has to advance.
   */
  kind: 'noop' | 'data' | 'membership';
  data: Uint8Array;
}

/** Persistent state beside the log (Figure 2). */
export interface HardState {
  term: number;
  votedFor?: MemberId;
  /**
   * May lag behind the commit index in memory, but is always saved together with new entries. If a member's log shows
   * that a membership change was committed, the member must still know that after a restart.
   */
  commit: number;
}

/**
 * The members of the group. While `outgoing` is not empty, the membership is joint: elections and commits need a
 * majority of `voters` and a majority of `outgoing` (Ongaro's thesis, 4.3). Every list is sorted and has no duplicates.
 */
export interface Membership {
  voters: readonly MemberId[];
  /** Voters of the old configuration, while joint. */
  outgoing: readonly MemberId[];
  /** Members that get the log but have no vote. */
  learners: readonly MemberId[];
  /** Voters in `outgoing` that become learners when the joint phase ends. */
  learnersNext: readonly MemberId[];
  /** The leader ends the joint phase by itself, as soon as it is committed. */
  autoLeave: boolean;
}

export type MembershipChange =
  /** Adds a voter, or promotes a learner. Has no effect on a member that is already a voter. */
  | { kind: 'add-voter'; id: MemberId }
  /** Also demotes a voter. */
  | { kind: 'add-learner'; id: MemberId }
  | { kind: 'remove'; id: MemberId };

/**
 * How several changes are made at once. `auto`: one step when at most one voter changes, else through a joint phase
 * that ends by itself. `joint`: always through such a phase. `joint-until-left`: the phase lasts until `leave-joint`.
 */
export type MembershipTransition = 'auto' | 'joint' | 'joint-until-left';

/** The last entry that a snapshot covers, and the membership at that point. */
export interface SnapshotMeta {
  index: number;
  term: number;
  membership: Membership;
}

interface VoteRequest {
  term: number;
  lastIndex: number;
  lastTerm: number;
  committed?: KnownCommit;
}

interface VoteResponse {
  term: number;
  granted: boolean;
  committed?: KnownCommit;
}

/**
 * The last entry that the sender knows to be committed. A receiver that has the same entry learns that it is committed.
 * Without this, an election could hang forever on a membership change that only one side knows to be committed.
 */
interface KnownCommit {
  index: number;
  term: number;
}

export type Message =
  /** Asks whether an election at `term` could be won, without raising anybody's term (Ongaro's thesis, 9.6). */
  | ({ kind: 'pre-vote-request' } & VoteRequest)
  /** If granted, `term` is the requested term. Otherwise it is the responder's own term. */
  | ({ kind: 'pre-vote-response' } & VoteResponse)
  /**
   * `force` means that the leader requested this election, so members vote even though the leader is live (thesis,
   * 4.2.3).
   */
  | ({ kind: 'vote-request'; force: boolean } & VoteRequest)
  | ({ kind: 'vote-response' } & VoteResponse)
  | {
      kind: 'append-request';
      term: number;
      prevIndex: number;
      prevTerm: number;
      entries: readonly Entry[];
      commit: number;
    }
  | { kind: 'append-response'; term: number; result: AppendResult }
  | { kind: 'heartbeat'; term: number; commit: number; readSequence: number }
  | { kind: 'heartbeat-response'; term: number; readSequence: number }
  /**
   * Describes a snapshot. The driver streams the state separately, in resumable chunks, and passes this message to the
   * receiving core once the whole state has arrived. The driver may stream a newer snapshot instead, and then changes
   * the message to match. The sending driver reports the outcome to its core with `snapshot-status`.
   */
  | { kind: 'snapshot'; term: number; snapshot: SnapshotMeta }
  /** The receiver should start an election at once (thesis, 3.10). */
  | { kind: 'timeout-now'; term: number }
  /** A follower asks for a read index. Each request has a new `context`, which the response repeats. */
  | { kind: 'read-request'; term: number; context: number }
  | { kind: 'read-response'; term: number; context: number; index: number };

export type AppendResult =
  /** The member has the leader's entries through `match` on disk. */
  | { accepted: true; match: number }
  /**
   * The member's log does not match at `rejectedPrev`. The last index at which it may match is `hintIndex`, where the
   * member has an entry of term `hintTerm`.
   */
  | { accepted: false; rejectedPrev: number; hintIndex: number; hintTerm: number };

/**
 * `ref` identifies a request in the commands that answer it. A proposal and a read may have the same ref: if one is
 * refused, the driver also retries the other, which is safe.
 */
export type Input =
  | { kind: 'start' }
  /**
   * With `readLease`, the driver must deliver all ticks that are due by its monotonic clock before it delivers a
   * `read`. Otherwise a process that was paused could rely on an expired lease.
   */
  | { kind: 'tick' }
  | { kind: 'message'; from: MemberId; message: Message }
  /**
   * Each proposal becomes an entry, all in one write and one message per member. Answered by `proposed` or `refused`.
   */
  | { kind: 'propose'; proposals: readonly { ref: number; data: Uint8Array }[] }
  /** Answered like a proposal. The new membership takes effect when its entry is applied. */
  | {
      kind: 'propose-membership';
      ref: number;
      changes: readonly MembershipChange[];
      transition: MembershipTransition;
    }
  /** Ends a joint phase that does not end by itself. Answered like a proposal. */
  | { kind: 'leave-joint'; ref: number }
  /** Hands the leadership to another voter. Answered by `refused` or `transfer-ended`. */
  | { kind: 'transfer'; ref: number; to: MemberId }
  /** Every persist command up to this sequence is on disk. */
  | { kind: 'persisted'; sequence: number }
  /** The state machine has applied every entry through `index`. */
  | { kind: 'applied'; index: number }
  /**
   * Works on any member: a follower asks the leader. Each ref is answered by `read-ready` or `refused`, unless a
   * message is lost. In that case the driver drops the ref with `forget-reads`, and asks again with a new one.
   */
  | { kind: 'read'; refs: readonly number[] }
  | { kind: 'forget-reads'; refs: readonly number[] }
  /** Every `load` must be answered with this. It contains at least the first requested entry, as stored on disk. */
  | { kind: 'loaded'; reader: MemberId; entries: readonly Entry[] }
  /** The driver has a durable snapshot, so entries through `compactThrough` can be dropped. */
  | { kind: 'snapshot-taken'; snapshot: SnapshotMeta; compactThrough: number }
  /** How the streaming of a `snapshot` message ended. Each such message must get one of these. */
  | { kind: 'snapshot-status'; peer: MemberId; outcome: 'delivered' | 'failed' }
  /**
   * The connection to the peer broke, or messages to it were dropped. A leader resumes from what the peer is known to
   * have. If the peer is this member's leader and `readLease` is off, the next election starts after a few heartbeats
   * instead of a whole timeout.
   */
  | { kind: 'unreachable'; peer: MemberId }
  /** Starts an election now instead of after a timeout. Does nothing on a leader or where it would be unsafe. */
  | { kind: 'campaign' }
  /** The leader is known to be dead, so this member may vote at once. Ignored with `readLease`. */
  | { kind: 'forget-leader' }
  /**
   * Overrides the configured `electionTicks`, but never with a lower value, because leases rely on the configured one.
   */
  | { kind: 'election-ticks'; ticks: number };

export type Refusal =
  /** This member is not the leader. The `leader` field names the leader, if it is known. */
  | 'not-leader'
  /** The leadership changed while a read was waiting, on the leader or on a follower. A read can be retried. */
  | 'lost-leadership'
  /** Leadership is being handed over. */
  | 'transferring'
  /** The limit on bytes that are uncommitted, or not yet on this member's disk, has been reached. */
  | 'uncommitted-full'
  /** Another change of membership is not applied yet, or the leader has not committed an entry of its term yet. */
  | 'membership-pending'
  /** The change is not valid for the current membership. `detail` says why. */
  | 'membership-invalid'
  /** The target must be a voter other than the current leader. */
  | 'transfer-target-invalid';

/**
 * `afterPersist` orders a command relative to disk writes: the command must not run until every persist command up to
 * that sequence is durable. Otherwise a crash could undo a vote or an acknowledgement that was already sent. A leader's
 * append requests may overtake its own disk (thesis, 10.2.1), so they have 0.
 */
export type Command =
  | {
      kind: 'persist';
      sequence: number;
      hardState: HardState;
      /** An entry at an index that is already in use replaces that entry and all later ones. */
      entries: readonly Entry[];
      /** Set when a leader's snapshot replaces the whole log. */
      snapshot?: SnapshotMeta;
    }
  | { kind: 'send'; to: MemberId; message: Message; afterPersist: number }
  /**
   * Reads the entries `from..through` from disk, or only their first `bytesMax` bytes. A later write may replace them
   * meanwhile, which the core detects.
   */
  | {
      kind: 'load';
      /** The member that needs the entries; this one's id for its own state machine. */
      reader: MemberId;
      from: number;
      through: number;
      bytesMax: number;
      afterPersist: 0;
    }
  /** The entries are committed, and durable on this member. Each command continues where the previous one ended. */
  | { kind: 'apply'; entries: readonly Entry[]; afterPersist: 0 }
  /**
   * The membership takes effect at `index`. This command directly follows the `apply` that ends with that entry, or
   * `install-snapshot`. So a driver that runs commands in order always knows the membership at its applied index, which
   * its snapshots need.
   */
  | { kind: 'membership-changed'; index: number; membership: Membership; afterPersist: number }
  /** Replace the state machine's state by the snapshot that came with the message. */
  | { kind: 'install-snapshot'; snapshot: SnapshotMeta; afterPersist: number }
  | { kind: 'proposed'; ref: number; index: number; term: number; afterPersist: 0 }
  | { kind: 'refused'; ref: number; reason: Refusal; leader?: MemberId; detail?: string; afterPersist: 0 }
  /**
   * Once the state machine has applied `index`, it reflects every write that was acknowledged before the read was
   * requested.
   */
  | { kind: 'read-ready'; refs: readonly number[]; index: number; afterPersist: 0 }
  /**
   * `stepped-down`: this member no longer leads. `aborted`: the target did not take over within an election timeout,
   * stopped being a voter, or was replaced by a newer transfer.
   */
  | { kind: 'transfer-ended'; ref: number; outcome: 'stepped-down' | 'aborted'; afterPersist: 0 }
  | { kind: 'role-changed'; role: Role; term: number; leader?: MemberId; afterPersist: 0 };

export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

export interface CoreConfig {
  id: MemberId;
  /**
   * The initial membership of a new group. Every founder gets the same one, and writes it as entry 1 of term 1 if its
   * disk is empty. A member that joins later omits it, and learns the membership from the leader.
   */
  bootstrap?: Membership;
  /** A follower campaigns after a random time without a leader, between this many ticks and twice as many. */
  electionTicks: number;
  heartbeatTicks: number;
  /** Limits for one append request. A single larger entry is still sent. */
  appendEntriesMax: number;
  appendBytesMax: number;
  /** Limits on the unacknowledged append requests to one member: their number, and the bytes of their entries. */
  inflightAppendsMax: number;
  inflightBytesMax: number;
  /**
   * The limit on entries that are uncommitted or not yet on the leader's disk. A single larger entry is still accepted.
   */
  uncommittedBytesMax: number;
  /**
   * The limit on entries that were passed to the state machine and are not applied yet. A single larger entry is still
   * passed.
   */
  applyingBytesMax: number;
  /** Limit on entries in memory. Older ones are read back from the disk when a member needs them. */
  heldBytesMax: number;
  /**
   * Enables read leases: reads need no round of messages while a majority has promised not to elect another leader.
   * `clockDriftMax` is the most by which the members' clock rates may differ, as a fraction in [0, 0.5).
   */
  readLease?: { clockDriftMax: number };
  /** Returns a random number in [0, 1). Tests pass a seeded generator. */
  random: () => number;
}

/** The persistent state that was read from disk at startup. */
export interface Recovered {
  hardState: HardState;
  snapshot?: SnapshotMeta;
  /** Describes the log before `entries`, if the log is too long for memory. That part stays on disk. */
  outline?: LogOutline;
  /** All entries after the snapshot, or after `outline`, in order. */
  entries: readonly Entry[];
}

/**
 * The indexes and terms of a log, without its data. That is enough to compare logs, but not to send or apply entries.
 */
export interface LogOutline {
  first: number;
  last: number;
  /** Where each term begins. */
  terms: { from: number; term: number }[];
  /** The indexes of membership changes. */
  memberships: number[];
}

/** The leader's replication state for one member. */
export type ProgressState =
  /** `next` is a guess, so one request is sent at a time until a response confirms it. */
  | 'probe'
  /** The logs agree: requests go out without waiting for answers. */
  | 'replicate'
  /** The member needs entries that are no longer in the log; a snapshot is on its way. */
  | 'snapshot';

export interface CoreStatus {
  role: Role;
  term: number;
  leader?: MemberId;
  commit: number;
  applied: number;
  firstIndex: number;
  lastIndex: number;
  durableIndex: number;
  snapshotIndex: number;
  /** The membership as of the last entry that was passed to the state machine. */
  membership: Membership;
  transferringTo?: MemberId;
}

/** Progress of another member, as the leader sees it. */
export interface PeerProgress {
  id: MemberId;
  isLearner: boolean;
  state: ProgressState;
  match: number;
  next: number;
  pendingSnapshot: number;
  /** True if the member has responded since the leader's last quorum check. */
  isActive: boolean;
  /** No append request is sent to the member until it responds. */
  isPaused: boolean;
  inflightAppends: number;
  inflightBytes: number;
}
