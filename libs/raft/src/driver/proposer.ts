/**
 * Tracks this member's pending proposals. Each has this process's session id and its own sequence number. It is passed
 * to the local core or forwarded to the leader, and completes when this member applies it. If it may have been lost
 * (the leader changed, or no response came), it is proposed again. The session table ensures that it is applied only
 * once.
 */
import { EnxameError } from '#libs/model';
import type { Input, MemberId, Refusal } from '../core/types.js';
import type { PeerMessage, RaftLimits } from '../contract.js';
import { envelopeBytes, type SessionHeader, unwrapProposal, wrapProposal } from './sessions/envelope.js';
import type { SessionTable, Verdict } from './sessions/session-table.js';

export interface ProposalResult {
  index: number;
  result: unknown;
}

interface Pending {
  /** The data, wrapped in its envelope. */
  entry: Uint8Array;
  resolve: (value: ProposalResult) => void;
  reject: (error: EnxameError) => void;
  attempts: number;
  /** The tick at which the proposal is retried if the leader has not responded. */
  retryAtTick: number;
  expiresAtTick: number;
}

export interface ProposerDependencies {
  limits: RaftLimits;
  random(): number;
  soon(callback: () => void): void;
  step(input: Input): void;
  send(to: MemberId, message: PeerMessage): void;
  appliedIndex(): number;
  failure(): EnxameError | undefined;
}

/**
 * Limits the range of unsettled sequence numbers, which the session table must track, to this many times
 * `pendingProposalsMax`.
 */
const windowFactor = 8;
/** A large proposal takes longer to arrive, so its retry is delayed by one tick per this many bytes. */
const transferBytesPerTick = 256 * 1024;

const transferTicks = ({ entry }: Pending): number => Math.floor(entry.length / transferBytesPerTick);
const keyOf = ({ session, bornAt, sequence }: SessionHeader): string => `${session} ${bornAt} ${sequence}`;

export class Proposer {
  /** By sequence number, oldest first. */
  readonly #pending = new Map<number, Pending>();
  #bytes = 0;
  #session: { session: number; bornAt: number } | undefined;
  #nextSequence = 1;
  /** The sequence numbers of the proposals to submit at the end of this turn. */
  #fresh: number[] = [];
  #isFlushScheduled = false;
  #leader: MemberId | 'self' | undefined;
  #tickCount = 0;
  /** Proposals from other members that the core has not appended yet, by their negative ref. */
  readonly #foreign = new Map<number, { from: MemberId; header: SessionHeader }>();
  /**
   * Forwarded proposals that this leader has appended but not applied yet. Retries of them are dropped, because
   * appending copies would only add delay.
   */
  readonly #inLog = new Set<string>();
  #nextForeign = -1;
  readonly #dependencies: ProposerDependencies;

  constructor(dependencies: ProposerDependencies) {
    this.#dependencies = dependencies;
  }

  propose(data: Uint8Array): Promise<ProposalResult> {
    const refusal = this.#refusalOf(data);
    if (refusal !== undefined) return Promise.reject(refusal);
    const sequence = this.#nextSequence++;
    return new Promise((resolve, reject) => {
      this.#pending.set(sequence, {
        entry: wrapProposal(this.#headerOf(sequence), data),
        resolve,
        reject,
        attempts: 0,
        retryAtTick: Number.POSITIVE_INFINITY,
        expiresAtTick: this.#tickCount + this.#dependencies.limits.proposalTimeoutTicks,
      });
      this.#bytes += envelopeBytes + data.length;
      this.#schedule(sequence);
    });
  }

  #refusalOf(data: Uint8Array): EnxameError | undefined {
    const { proposalBytesMax, pendingProposalsMax, pendingBytesMax } = this.#dependencies.limits;
    const failure = this.#dependencies.failure();
    if (failure !== undefined) return failure;
    if (data.length > proposalBytesMax) {
      return new EnxameError(
        'invalid-argument',
        `raft: the change is too large: ${data.length} bytes (the limit is ${proposalBytesMax})`,
      );
    }
    const isFull =
      this.#pending.size >= pendingProposalsMax ||
      (this.#bytes + data.length > pendingBytesMax && this.#pending.size > 0) ||
      this.#nextSequence - this.#settled() > windowFactor * pendingProposalsMax;
    if (!isFull) return undefined;
    return new EnxameError(
      'resource-exhausted',
      `raft: too many changes are waiting to be committed (${this.#pending.size} changes, ${this.#bytes} bytes), try again`,
    );
  }

  /** Returns the sequence number up to which all proposals have completed. */
  #settled(): number {
    const oldest = this.#pending.keys().next();
    return (oldest.done === true ? this.#nextSequence : oldest.value) - 1;
  }

  #headerOf(sequence: number): SessionHeader {
    this.#session ??= {
      session: Math.floor(this.#dependencies.random() * 2 ** 48),
      bornAt: this.#dependencies.appliedIndex(),
    };
    return { ...this.#session, sequence, settled: Math.min(this.#settled(), sequence - 1) };
  }

  #schedule(sequence: number): void {
    this.#fresh.push(sequence);
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    this.#dependencies.soon(() => {
      this.#isFlushScheduled = false;
      const sequences = this.#fresh;
      this.#fresh = [];
      this.#handOn(sequences);
    });
  }

  #handOn(sequences: readonly number[]): void {
    const leader = this.#leader;
    if (leader === undefined) return;
    const proposals: { ref: number; data: Uint8Array }[] = [];
    for (const sequence of sequences) {
      const pending = this.#pending.get(sequence);
      if (pending === undefined) continue;
      pending.attempts++;
      pending.retryAtTick =
        leader === 'self'
          ? Number.POSITIVE_INFINITY
          : this.#retryTick(pending.attempts) + transferTicks(pending);
      proposals.push({ ref: sequence, data: pending.entry });
    }
    if (proposals.length === 0) return;
    if (leader === 'self') this.#dependencies.step({ kind: 'propose', proposals });
    else this.#forward(leader, proposals);
  }

  #retryTick(attempts: number): number {
    return this.#tickCount + this.#dependencies.limits.proposalRetryTicks * 2 ** Math.min(attempts - 1, 4);
  }

  #forward(leader: MemberId, proposals: readonly { data: Uint8Array }[]): void {
    let batch: Uint8Array[] = [];
    let bytes = 0;
    for (const { data } of proposals) {
      batch.push(data);
      bytes += data.length;
      if (bytes < this.#dependencies.limits.appendBytesMax) continue;
      this.#dependencies.send(leader, { kind: 'forward', proposals: batch });
      batch = [];
      bytes = 0;
    }
    if (batch.length > 0) this.#dependencies.send(leader, { kind: 'forward', proposals: batch });
  }

  /** Proposes everything again: proposals on their way to the old leader may never arrive. */
  leaderChanged(leader: MemberId | 'self' | undefined): void {
    if (leader === this.#leader) return;
    this.#leader = leader;
    this.#foreign.clear();
    this.#inLog.clear();
    this.#handOn([...this.#pending.keys()]);
  }

  tick(): void {
    this.#tickCount++;
    const late: number[] = [];
    for (const [sequence, pending] of this.#pending) {
      if (pending.expiresAtTick <= this.#tickCount) {
        this.#take(sequence)?.reject(
          new EnxameError(
            'unavailable',
            this.#leader === undefined
              ? 'raft: the cluster currently has no leader'
              : 'raft: the change timed out and may or may not have been applied',
          ),
        );
      } else if (pending.retryAtTick <= this.#tickCount) late.push(sequence);
    }
    this.#handOn(late);
  }

  /** Called when this member applies an entry with this header. */
  applied(header: SessionHeader, verdict: Verdict, outcome: ProposalResult): void {
    if (this.#inLog.size > 0) this.#inLog.delete(keyOf(header));
    const session = this.#session;
    if (header.session !== session?.session || header.bornAt !== session.bornAt) return;
    if (verdict === 'expired') {
      this.#renewSession();
      return;
    }
    this.#take(header.sequence)?.resolve(outcome);
  }

  /**
   * Starts a new session after the table has evicted the old one. The pending proposals were not applied, or this
   * member would have seen them.
   */
  #renewSession(): void {
    this.#session = undefined;
    for (const [sequence, pending] of this.#pending) {
      pending.entry = wrapProposal(this.#headerOf(sequence), pending.entry.subarray(envelopeBytes));
    }
    this.#handOn([...this.#pending.keys()]);
  }

  /** Called when a snapshot has replaced entries that this member never saw. */
  restored(sessions: SessionTable): void {
    for (const sequence of this.#pending.keys()) {
      const outcome = this.#session && sessions.outcomeOf({ ...this.#session, sequence });
      if (outcome === undefined || outcome === 'open') continue;
      this.#take(sequence)?.reject(
        outcome === 'applied'
          ? new EnxameError(
              'conflict',
              'raft: the cluster processed the change, but the result is unknown: this manager fell behind, and the snapshot it caught up from does not include the result',
            )
          : new EnxameError(
              'unavailable',
              'raft: the change may or may not have been applied: this manager fell behind, and the snapshot it caught up from does not include the result',
            ),
      );
    }
  }

  placed(ref: number): void {
    const origin = this.#foreign.get(ref);
    if (origin === undefined) return;
    this.#foreign.delete(ref);
    this.#inLog.add(keyOf(origin.header));
  }

  refused(ref: number, reason: Refusal): void {
    if (ref < 0) return this.#refuseForeign(ref, reason);
    const pending = this.#pending.get(ref);
    if (pending === undefined) return;
    if (reason === 'uncommitted-full' && pending.attempts === 1) {
      this.#take(ref)?.reject(
        new EnxameError(
          'resource-exhausted',
          'raft: too many changes are waiting to be committed, try again',
        ),
      );
      return;
    }
    // Retry on the next tick, or sooner if the leader changes.
    pending.retryAtTick = this.#tickCount + 1;
  }

  /** Handles proposals that another member forwarded to this leader. */
  forwarded(from: MemberId, entries: readonly Uint8Array[]): void {
    const proposals: { ref: number; data: Uint8Array }[] = [];
    for (const data of entries) {
      const header = unwrapProposal(data)?.header;
      if (header === undefined || this.#inLog.has(keyOf(header))) continue;
      const ref = this.#nextForeign--;
      this.#foreign.set(ref, { from, header });
      proposals.push({ ref, data });
    }
    this.#dependencies.step({ kind: 'propose', proposals });
  }

  #refuseForeign(ref: number, refusal: Refusal): void {
    const origin = this.#foreign.get(ref);
    if (origin === undefined) return;
    this.#foreign.delete(ref);
    const reason = refusal === 'uncommitted-full' ? 'overloaded' : 'not-leader';
    this.#dependencies.send(origin.from, {
      kind: 'forward-refused',
      sequences: [origin.header.sequence],
      reason,
    });
  }

  forwardRefused(sequences: readonly number[]): void {
    // Retry these proposals instead of rejecting them, because an earlier copy may still be in flight and be applied.
    for (const sequence of sequences) {
      const pending = this.#pending.get(sequence);
      if (pending !== undefined) pending.retryAtTick = this.#tickCount + 1 + transferTicks(pending);
    }
  }

  rejectAll(error: EnxameError): void {
    for (const sequence of this.#pending.keys()) this.#take(sequence)?.reject(error);
    this.#foreign.clear();
  }

  #take(sequence: number): Pending | undefined {
    const pending = this.#pending.get(sequence);
    if (pending === undefined) return undefined;
    this.#pending.delete(sequence);
    this.#bytes -= pending.entry.length;
    return pending;
  }
}
