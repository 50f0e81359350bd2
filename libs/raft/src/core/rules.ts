/**
 * The decisions that safety depends on, each as one small function. Each can be compared with the sentence that it
 * implements, and can be broken on purpose by a test: see `testing/faults.ts`. "Figure 2" refers to the Raft paper, and
 * "thesis" to Ongaro's.
 */
import type { CoreLog } from './log.js';
import { quorumIndex, quorumVote } from './quorum/joint.js';
import type { VoteResult } from './quorum/majority.js';
import type { Entry, HardState, MemberId, Membership } from './types.js';

export interface Rules {
  /** Elections: "if votes received from majority of servers: become leader" (Figure 2). */
  countVotes(membership: Membership, votes: ReadonlyMap<MemberId, boolean>): VoteResult;
  /** The highest index that a quorum has acknowledged. Used for commits and for read rounds. */
  quorumIndex(membership: Membership, ackOf: (member: MemberId) => number): number;
  /** "If votedFor is null or candidateId" (Figure 2). A member that knows this term's leader has no vote left. */
  isVoteFree(vote: {
    votedFor: MemberId | undefined;
    leader: MemberId | undefined;
    candidate: MemberId;
  }): boolean;
  /** "And candidate's log is at least as up-to-date as receiver's log" (Figure 2, 5.4.1). */
  isUpToDate(log: CoreLog, lastIndex: number, lastTerm: number): boolean;
  /** Members refuse their vote while a majority may still hear the leader (thesis, 4.2.3 and 6.4.1). */
  protectsLeader(ticksSinceLeader: number, electionTicks: number): boolean;
  /**
   * Whether a restarted member assumes that it granted the leader a lease just before it stopped. Safety requires it.
   */
  remembersPromise(): boolean;
  /** "Reply false if log doesn't contain an entry at prevLogIndex whose term matches prevLogTerm" (Figure 2). */
  logMatches(log: CoreLog, prevIndex: number, prevTerm: number): boolean;
  /**
   * "If an existing entry conflicts with a new one, delete the existing entry". Returns the position in `entries` of
   * the first entry that the log lacks, or -1.
   */
  firstNew(log: CoreLog, entries: readonly Entry[]): number;
  /** Only an entry of the leader's own term is committed by counting replicas (5.4.2, Figure 8). */
  commitsByCounting(entryTerm: number | undefined, term: number): boolean;
  /**
   * The hard state that must be on disk before a vote or an acknowledgement is sent (Figure 2: "before responding to
   * RPCs").
   */
  durableHardState(hardState: HardState): HardState;
  /** Returns the sequence number of the write that must complete before a vote or an acknowledgement is sent. */
  promiseAfter(persistSequence: number): number;
  /** Returns the last index that still counts as durable after the log is truncated to end at `keptThrough`. */
  durableAfterCut(durableIndex: number, keptThrough: number): number;
  /** A member must apply every committed change of membership that it knows of before it asks for votes. */
  mayCampaign(hasUnappliedMembership: boolean): boolean;
  /** Only one change at a time, because two could allow majorities that do not overlap (thesis, 4.1). */
  mayChangeMembership(state: { isPending: boolean; hasCommittedInTerm: boolean }): boolean;
  /**
   * Until it commits an entry of its own term, a leader knows only a lower bound of the commit index (thesis, 6.4, step
   * 1).
   */
  mayServeReads(hasCommittedInTerm: boolean): boolean;
  /** A read waits for a heartbeat round that was sent after the read was requested (thesis, 6.4, step 3). */
  isReadConfirmed(roundOfRead: number, confirmedRound: number): boolean;
  /** A leader gives up its lease when it asks another member to take over (thesis, 6.4.1). */
  keepsLease(hasAskedForTakeover: boolean): boolean;
  /** The length of a lease in the leader's ticks, allowing for followers whose clocks run faster. */
  leaseTicks(electionTicks: number, clockDriftMax: number): number;
  /**
   * Picks the first id for forwarded reads. It is random, so that a response from before a restart matches no later
   * read.
   */
  firstReadContext(random: () => number): number;
}

export const soundRules: Rules = Object.freeze({
  countVotes: quorumVote,
  quorumIndex,
  isVoteFree({ votedFor, leader, candidate }) {
    return votedFor === undefined ? leader === undefined : votedFor === candidate;
  },
  isUpToDate(log, lastIndex, lastTerm) {
    return lastTerm > log.lastTerm || (lastTerm === log.lastTerm && lastIndex >= log.lastIndex);
  },
  protectsLeader(ticksSinceLeader, electionTicks) {
    return ticksSinceLeader < electionTicks;
  },
  remembersPromise() {
    return true;
  },
  logMatches(log, prevIndex, prevTerm) {
    return log.term(prevIndex) === prevTerm;
  },
  firstNew(log, entries) {
    return entries.findIndex((entry) => log.term(entry.index) !== entry.term);
  },
  commitsByCounting(entryTerm, term) {
    return entryTerm === term;
  },
  durableHardState(hardState) {
    return hardState;
  },
  promiseAfter(persistSequence) {
    return persistSequence;
  },
  durableAfterCut(durableIndex, keptThrough) {
    return Math.min(durableIndex, keptThrough);
  },
  mayCampaign(hasUnappliedMembership) {
    return !hasUnappliedMembership;
  },
  mayChangeMembership({ isPending, hasCommittedInTerm }) {
    return !isPending && hasCommittedInTerm;
  },
  mayServeReads(hasCommittedInTerm) {
    return hasCommittedInTerm;
  },
  isReadConfirmed(roundOfRead, confirmedRound) {
    return roundOfRead <= confirmedRound;
  },
  keepsLease(hasAskedForTakeover) {
    return !hasAskedForTakeover;
  },
  leaseTicks(electionTicks, clockDriftMax) {
    // A follower's first tick may come right after the leader's message, so only `electionTicks - 1` ticks are
    // guaranteed.
    return Math.floor(((electionTicks - 1) * (1 - clockDriftMax)) / (1 + clockDriftMax));
  },
  firstReadContext(random) {
    return Math.floor(random() * 2 ** 48);
  },
} satisfies Rules);
