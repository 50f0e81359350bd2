/** State of a member, and the transitions that all roles share. */
import { Durability } from './durability.js';
import { CoreLog } from './log.js';
import { emptyMembership, isVoter } from './membership/membership.js';
import type { Rules } from './rules.js';
import type { Progress } from './tracker/progress.js';
import { WaitingBytes } from './tracker/waiting-bytes.js';
import type {
  Command,
  CoreConfig,
  Entry,
  MemberId,
  Membership,
  Message,
  Recovered,
  Refusal,
  Role,
  SnapshotMeta,
} from './types.js';

/** Who requested a read: this member's driver, or a follower. The response to a follower repeats its `context`. */
export type ReadOrigin =
  | { kind: 'local'; refs: readonly number[] }
  | { kind: 'remote'; from: MemberId; context: number };

export interface PendingRead {
  origin: ReadOrigin;
  index: number;
  /** The round of heartbeats that a quorum must answer. */
  round: number;
}

export interface Transfer {
  ref: number;
  to: MemberId;
  ticks: number;
}

/** Volatile state on leaders (Figure 2), reinitialized after election. */
export class Leadership {
  readonly progress = new Map<MemberId, Progress>();
  /** The size of this term's entries that are not committed yet, or not on the leader's disk yet. */
  readonly uncommitted = new WaitingBytes();
  transfer: Transfer | undefined;
  /** True once a `timeout-now` has been sent. For the rest of the term, another member may be elected at any moment. */
  hasAskedForTakeover = false;

  /** Number of the newest round of heartbeats. */
  round = 0;
  /** The newest round that was started by the heartbeat timer rather than by a read. */
  timedRound = 0;
  /** The newest round that a quorum has answered. */
  confirmedRound = 0;
  /** The newest round that each member has answered. */
  readonly answeredRound = new Map<MemberId, number>();
  /** The unconfirmed rounds in order, each with the tick at which it was sent. */
  readonly sentRounds: { round: number; tick: number }[] = [];
  /** The tick at which the newest confirmed round was sent. */
  leaseFrom = Number.NEGATIVE_INFINITY;

  /** In order of their rounds. */
  pendingReads: PendingRead[] = [];
  /** Reads that came before an entry of the leader's own term was committed. */
  earlyReads: ReadOrigin[] = [];
}

export class CoreState {
  role: Role = 'follower';
  term: number;
  votedFor: MemberId | undefined;
  leader: MemberId | undefined;
  readonly log: CoreLog;
  readonly disk: Durability;
  commit: number;
  /** Last index handed to the state machine. */
  applying: number;
  /** The last index that the state machine has reported as applied. */
  applied: number;
  /** The size of the entries that were passed to the state machine and are not applied yet. */
  applyingBytes = new WaitingBytes();
  /** Members for which entries are being read from the disk. */
  readonly loading = new Set<MemberId>();
  snapshot: SnapshotMeta | undefined;
  /** The membership as of `applying`. */
  membership: Membership;

  ticks = 0;
  /** Ticks towards the election timeout. On a leader, ticks since the last quorum check. */
  ticksSinceContact = 0;
  ticksSinceHeartbeat = 0;
  /**
   * Ticks since the last message from the leader. While this is below `electionTicks`, the member does not help to
   * depose the leader.
   */
  ticksSinceLeader: number;
  electionTimeout = 0;
  votes = new Map<MemberId, boolean>();
  /** The last term in which the leader asked this member to take over. Kept because the takeover may have to wait. */
  takeoverTerm = 0;
  /** Set while the role is leader, and only then. */
  leadership: Leadership | undefined;

  /** The current minimum election timeout. Never below `config.electionTicks`. */
  electionTicks: number;

  nextReadContext: number;
  /** Reads that were forwarded to the leader, by context. */
  forwardedReads = new Map<number, readonly number[]>();

  /** The commands of the current step. */
  commands: Command[] = [];

  constructor(
    readonly config: CoreConfig,
    readonly rules: Rules,
    recovered: Recovered,
  ) {
    const { hardState, snapshot } = recovered;
    const base = snapshot?.index ?? 0;
    this.term = hardState.term;
    this.votedFor = hardState.votedFor;
    this.log = new CoreLog(snapshot, recovered.entries, recovered.outline);
    this.disk = new Durability(this.log, rules, hardState);
    this.commit = Math.max(base, Math.min(hardState.commit, this.log.lastIndex));
    this.applying = base;
    this.applied = base;
    this.snapshot = snapshot;
    this.membership = snapshot?.membership ?? emptyMembership;
    // A restarted member may have granted the leader a lease just before it crashed.
    const mayHavePromised = config.readLease !== undefined && this.term > 0 && rules.remembersPromise();
    this.ticksSinceLeader = mayHavePromised ? 0 : Number.POSITIVE_INFINITY;
    this.nextReadContext = rules.firstReadContext(config.random);
    this.electionTicks = config.electionTicks;
    this.resetElectionTimeout();
  }

  get isSoleVoter(): boolean {
    const { voters, outgoing } = this.membership;
    return voters.length > 0 && [...voters, ...outgoing].every((voter) => voter === this.config.id);
  }

  get isVoter(): boolean {
    return isVoter(this.membership, this.config.id);
  }

  /** A leader knows the true commit index only once it has committed an entry of its own term (Raft paper, 8). */
  get hasCommittedInTerm(): boolean {
    return this.log.term(this.commit) === this.term;
  }

  /**
   * True if this member leads, or has heard from a leader within the minimum election timeout. It must then not help
   * other candidates.
   */
  get hasLiveLeader(): boolean {
    if (this.role === 'leader') return true;
    // Without read leases, a member that knows of no leader may vote at once. With them, it must wait until the lease
    // expires.
    if (this.leader === undefined && this.config.readLease === undefined) return false;
    return this.rules.protectsLeader(this.ticksSinceLeader, this.electionTicks);
  }

  emit(command: Command): void {
    this.commands.push(command);
  }

  /** Sends the message only after all earlier writes are on disk. Used for votes and acknowledgements. */
  sendDurably(to: MemberId, message: Message): void {
    const afterPersist = this.rules.promiseAfter(this.disk.sequence);
    this.emit({ kind: 'send', to, message, afterPersist });
  }

  sendNow(to: MemberId, message: Message): void {
    this.emit({ kind: 'send', to, message, afterPersist: 0 });
  }

  /** Appends entries (replacing from the first one's index on) and writes them with the hard state. */
  persist(entries: readonly Entry[]): void {
    const end = this.log.lastIndex;
    const keptThrough = this.log.append(entries);
    if (keptThrough < end) this.disk.cut(keptThrough);
    this.writeHardState(entries);
  }

  replaceLog(snapshot: SnapshotMeta): void {
    this.log.reset(snapshot);
    this.snapshot = snapshot;
    this.disk.cut(0);
    this.writeHardState([], snapshot);
  }

  writeHardState(entries: readonly Entry[] = [], snapshot?: SnapshotMeta): void {
    const { term, votedFor, commit } = this;
    const hardState = votedFor === undefined ? { term, commit } : { term, votedFor, commit };
    this.emit(this.disk.write(hardState, entries, snapshot));
  }

  becomeFollower(term: number, leader: MemberId | undefined): void {
    const changed = this.role !== 'follower' || term !== this.term || leader !== this.leader;
    this.role = 'follower';
    this.leader = leader;
    this.#endLeadership();
    if (changed) this.refuseForwardedReads();
    if (term > this.term) {
      this.term = term;
      this.votedFor = undefined;
      this.writeHardState();
    }
    this.votes.clear();
    this.resetElectionTimeout();
    if (changed) this.announceRole();
  }

  #endLeadership(): void {
    const ended = this.leadership;
    if (ended === undefined) return;
    this.leadership = undefined;
    // A former leader does not need to honor its own lease.
    this.ticksSinceLeader = Number.POSITIVE_INFINITY;
    if (ended.transfer !== undefined) {
      const { ref } = ended.transfer;
      this.emit({ kind: 'transfer-ended', ref, outcome: 'stepped-down', afterPersist: 0 });
    }
    for (const origin of [...ended.pendingReads.map((read) => read.origin), ...ended.earlyReads]) {
      if (origin.kind === 'local') for (const ref of origin.refs) this.refuse(ref, 'lost-leadership');
    }
  }

  refuseForwardedReads(): void {
    for (const refs of this.forwardedReads.values()) {
      for (const ref of refs) this.refuse(ref, 'lost-leadership');
    }
    this.forwardedReads.clear();
  }

  announceRole(): void {
    this.emit({
      kind: 'role-changed',
      role: this.role,
      term: this.term,
      ...(this.leader === undefined ? {} : { leader: this.leader }),
      afterPersist: 0,
    });
  }

  refuse(ref: number, reason: Refusal, detail?: string): void {
    this.emit({
      kind: 'refused',
      ref,
      reason,
      ...(this.leader === undefined ? {} : { leader: this.leader }),
      ...(detail === undefined ? {} : { detail }),
      afterPersist: 0,
    });
  }

  resetElectionTimeout(): void {
    this.ticksSinceContact = 0;
    this.ticksSinceHeartbeat = 0;
    this.#drawElectionTimeout();
  }

  setElectionTicks(ticks: number): void {
    const wanted = Math.max(ticks, this.config.electionTicks);
    if (wanted === this.electionTicks) return;
    this.electionTicks = wanted;
    this.#drawElectionTimeout();
  }

  #drawElectionTimeout(): void {
    this.electionTimeout = this.electionTicks + Math.floor(this.config.random() * this.electionTicks);
  }
}
